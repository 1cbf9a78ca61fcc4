//go:build kubernetes

// Follows releases of the chart through the procedures of docs/KUBERNETES.md.

package kubernetes

import (
	"fmt"
	"os"
	"regexp"
	"strings"
	"testing"
	"time"

	core "k8s.io/api/core/v1"
	meta "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/util/sets"
)

func (c *cluster) await(what string, holds func() bool) {
	c.t.Helper()
	for end, ok := time.Now().Add(2*waitMax), false; !ok; time.Sleep(200 * time.Millisecond) {
		if time.Now().After(end) || c.t.Failed() {
			c.t.Fatal("not reached: ", what)
		}
		ok = holds()
	}
	c.t.Log(what)
}

func (c *cluster) pod(name string) (p pod) {
	c.locked(func() { p = *c.pods[name] })
	return p
}

// settle is `helm --wait`. Like Helm, it ignores a StatefulSet with OnDelete.
func (c *cluster) settle() {
	c.t.Helper()
	c.await("the deployments are ready", func() bool {
		c.Lock()
		defer c.Unlock()
		for _, p := range c.pods {
			if !p.isNode() && (!p.ready || p.leaving) {
				return false
			}
		}
		return true
	})
}

// reports runs a step, and waits until the manager logs the text.
func (c *cluster) reports(text string, step func()) {
	c.t.Helper()
	n := len(c.file("kv-manager-0.log"))
	step()
	c.await("manager: "+text, func() bool { return strings.Contains(string(c.file("kv-manager-0.log")[n:]), text) })
}

func (c *cluster) password() (text string) {
	c.locked(func() { text = string(c.objects["secrets/kv"].(*core.Secret).Data["password"]) })
	return text
}

func (c *cluster) try(pod, line string) (string, error) {
	return run(append([]string{"docker", "exec", c.id(pod), "concordctl"}, strings.Fields(line)...)...)
}

// ctl runs concordctl in the first node, and returns the last group of the pattern.
func (c *cluster) ctl(line, pattern string) string {
	c.t.Helper()
	out, err := c.try("kv-0", "--timeout 60 "+line)
	must(c.t, err)
	found := regexp.MustCompile(pattern).FindStringSubmatch(out)
	if found == nil {
		c.t.Fatalf("%s: %q lacks %s", line, out, pattern)
	}
	return found[len(found)-1]
}

// without keeps pods pending during a step.
func (c *cluster) without(names []string, step func()) {
	for _, name := range names {
		c.locked(func() { c.held[name], c.pods[name].leaving = true, true })
	}
	for _, name := range names {
		c.await(name+" has stopped", func() bool { return !c.pod(name).leaving })
	}
	step()
	c.locked(func() { c.held = map[string]bool{} })
}

func (c *cluster) loseVolumes(names ...string) {
	c.without(names, func() {
		for _, name := range names {
			must(c.t, os.RemoveAll(c.dir+"/volumes/data-"+name))
		}
	})
}

// reinstall is `helm uninstall`, a step, and `helm install`.
func (c *cluster) reinstall(step func(), values ...string) {
	c.without(sets.StringKeySet(c.wanted).List(), func() {
		c.locked(func() {
			for key, object := range c.objects {
				if o := object.(meta.Object); o.GetName() != "" && o.GetAnnotations()["helm.sh/resource-policy"] != "keep" {
					delete(c.objects, key)
				}
			}
		})
		step()
		c.apply(values...)
		c.locked(func() {
			for _, p := range c.pods {
				p.leaving = true
			}
		})
	})
}

func (c *cluster) helmTest() error {
	spec := &core.PodTemplateSpec{Spec: c.objects["pods/kv-test"].(*core.Pod).Spec}
	_, err := run(c.command(&pod{PodTemplateSpec: spec, name: "kv-test"})...)
	return err
}

func TestChartUpgradeLosesNoJob(t *testing.T) {
	c := newCluster(t, ipv4)
	c.apply()
	c.settle()
	must(t, c.helmTest())
	first := c.password()
	c.withSidekiq(func() {
		c.without([]string{"kv-0"}, func() {
			c.reports("the update waits until kv-0", func() { c.apply("config.max-clients=777") })
		})
		c.settle()
		c.ctl("config get max-clients", `all +max-clients +777`)
	}, func() {
		leader := c.ctl("leader", `kv-\d`)
		output(t, "docker", "kill", c.id(leader))
		c.await("the killed leader is back", func() bool { p := c.pod(leader); return p.exits > 0 && p.ready })
	}, func() {
		c.apply("config.max-clients=many")
		c.await("a wrong value stops one node", func() bool { return c.pod("kv-2").exits > 3 })
		c.apply("config.max-clients=777")
		c.settle()
	}, func() {
		c.loseVolumes("kv-1")
		c.await("the empty node runs", func() bool { return c.pod("kv-1").ip != "" })
		c.ctl("member replace 2", "")
	})
	c.ctl("wait-healthy --nodes 3 --same-hash", "")
	if len(first) != 64 || c.password() != first {
		t.Error("the password is weak, or has changed")
	}
	c.ctl("config set sync batch", "")
	if err := c.helmTest(); !strings.Contains(fmt.Sprint(err), "--sync is batch") {
		t.Errorf("helm test misses a finding: %v", err)
	}
}

func TestChartRestores(t *testing.T) {
	const values = withTLS + "," + withBackup + ",gateway.replicaCount=1,auth.existingSecret=own,openshift=true"
	const service = " --direct --endpoints kv.shop.svc:6379"
	c := newCluster(t, ipv4)
	disaster := func(value string, step func()) {
		c.await("helm test passes", func() bool { return c.helmTest() == nil })
		c.ctl("put key "+value+service, "")
		c.without([]string{"kv-backup-0"}, step) // The backup copies the last writes when it stops.
		c.reports("all volumes are empty", func() { c.loseVolumes("kv-0", "kv-1", "kv-2") })
	}
	refusesWrites := func() {
		if _, err := c.try("kv-0", "put early 1 --timeout 5"); err == nil {
			t.Fatal("a cluster without the data has accepted a write")
		}
	}
	c.apply(values)
	c.settle()
	disaster("first", func() { must(t, os.RemoveAll(c.dir+"/volumes/kv-backup")) })
	refusesWrites()
	c.reports("the restore has failed", func() { c.apply(values, "restore.from=offsite:mistyped") })
	c.reports("the restore is incomplete", func() { c.reinstall(func() {}, values) })
	refusesWrites()
	c.apply(values, "restore.from=offsite:kv")
	c.settle()
	c.ctl("get key"+service, "first")

	const fromVolume = "restore.from=/backups/concordkv"
	disaster("second", func() {})
	manual, err := os.ReadFile("../../../docs/KUBERNETES.md")
	must(t, err)
	_, lookup, _ := strings.Cut(string(manual), "from=$(kubectl exec deployment/concordkv-backup -- sh -c '")
	lookup, _, _ = strings.Cut(lookup, "'")
	found := output(t, "docker", "exec", c.id("kv-backup-0"), "sh", "-c", lookup)
	if "restore.from="+strings.TrimSpace(found) != fromVolume {
		t.Fatalf("the manual's command finds %q, not %s", found, fromVolume)
	}
	c.apply(values, fromVolume)
	c.settle()
	c.reports("the restore waits", func() { c.apply(values, "restore.from=offsite:kv") })
	c.ctl("get key"+service, "second")

	c.apply(values)
	c.await("helm test passes", func() bool { return c.helmTest() == nil })
	c.ctl("put key third"+service, "")
	c.ctl("wait-healthy --same-hash", "")
	c.loseVolumes("kv-1", "kv-2")
	c.await("the survivor has no leader", func() bool { return !c.pod("kv-0").ready })
	output(t, "sh", "-c", `docker exec $1 tar -cC /var/lib/concordkv/data . >$0 && docker exec -i $2 sh -c \
		'cd /backups && mkdir survivor && tar -xC survivor && concordctl verify survivor' <$0`,
		c.dir+"/survivor.tar", c.id("kv-0"), c.id("kv-backup-0"))
	c.loseVolumes("kv-0")
	c.apply(values, "restore.from=/backups/survivor")
	c.settle()
	c.reinstall(func() {}, values, "restore.from=/backups/survivor")
	c.settle()
	c.ctl("get key"+service, "third")
	c.reinstall(func() { output(t, "sh", "-c", "rm -r $0/volumes/data-kv-?", c.dir) }, values)
	c.settle()
	c.ctl("exec DBSIZE", `\b0$`)
}

func TestChartGrowsAndAddsTLS(t *testing.T) {
	const values = "fullnameOverride=kv,gateway.replicaCount=0,auth.password=" + password
	c := newCluster(t, ipv4)
	c.apply(values)
	c.settle()
	c.ctl("put key kept", "")
	c.reports("the update waits", func() { c.apply(values, "replicaCount=5") })
	for i := 3; i < 5; i++ {
		c.ctl(fmt.Sprintf("member add kv-%d.kv-nodes.shop.svc:7379", i), "")
		c.ctl(fmt.Sprint("member promote ", i+1), "")
	}
	c.apply(values, "replicaCount=5", withTLS) // during the first update
	sidecar := chartSidecar(t, values+","+withTLS)
	c.locked(func() { c.want("shop", sidecar) })
	c.settle()
	must(t, c.helmTest())
	value, err := c.try("shop", "get key --direct --endpoints redis://:"+password+"@127.0.0.1:6379")
	if value != "kept" {
		t.Errorf("the sidecar answers %q: %v", value, err)
	}
}
