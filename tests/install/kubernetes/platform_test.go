//go:build kubernetes

// What differs between clusters: IPv6, a service mesh, the autoscaler, OpenShift and dead machines.

package kubernetes

import (
	"encoding/json"
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"strings"
	"testing"

	apps "k8s.io/api/apps/v1"
	core "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
)

func render(t *testing.T, values string) objects {
	return parse(t, output(t, template(chart, "fullnameOverride=kv,"+values)...))
}

func (all objects) pod(deployment string) core.PodTemplateSpec {
	return all["deployments/kv-"+deployment].(*apps.Deployment).Spec.Template
}

func TestRenderLetsAutoscalerEvict(t *testing.T) {
	const key = "cluster-autoscaler.kubernetes.io/safe-to-evict"
	blocks := func(pod core.PodTemplateSpec) bool {
		for _, v := range pod.Spec.Volumes {
			if v.EmptyDir != nil {
				return pod.Annotations[key] != "true"
			}
		}
		return false
	}
	all := render(t, withBackup)
	if blocks(all.pod("manager")) || blocks(all.pod("backup")) || blocks(all.pod("gateway")) ||
		blocks(*chartSidecar(t, "tls.enabled=false")) {
		t.Error("a pod blocks the autoscaler")
	}
	if !blocks(render(t, "restore.from=a:b").pod("manager")) {
		t.Error("the autoscaler may interrupt a restore")
	}
	own := output(t, template(chart, withBackup, "--set-json", `podAnnotations={"`+key+`":"false"}`)...)
	if strings.Contains(own, key+`":"true"`) {
		t.Error("the chart overrides the user's annotation")
	}
}

func TestRenderReservesOnlyDuringRestore(t *testing.T) {
	const requests = "restore.requests.memory=2Gi,restore.requests.ephemeral-storage=9Gi"
	for values, wanted := range map[string]string{
		requests: "64Mi 0", "restore.from=a:b,restore.requests=null": "64Mi 0", requests + ",restore.from=a:b": "2Gi 9Gi",
	} {
		got := render(t, values).pod("manager").Spec.Containers[0].Resources.Requests
		if text := fmt.Sprint(got.Memory(), got.StorageEphemeral()); text != wanted {
			t.Errorf("%s requests %s", values, text)
		}
	}
}

func TestRenderLeavesUserToOpenShift(t *testing.T) {
	text := output(t, template(chart, withBackup+",openshift=true")...)
	for _, field := range []string{"runAsUser", "runAsGroup", `fsGroup"`} {
		if strings.Contains(text, field) {
			t.Errorf("a pod sets %s", field)
		}
	}
	if own := chartSidecar(t, "openshift=true").Spec.Containers[0].SecurityContext; own.RunAsUser != nil || !*own.RunAsNonRoot {
		t.Errorf("the sidecar has %v", own)
	}
}

// Kubernetes deletes such a pod at once, even on a dead machine. Recreate waits for any other.
func TestRenderManagerNeedsNoMachineToStop(t *testing.T) {
	if *render(t, "").pod("manager").Spec.TerminationGracePeriodSeconds != 0 {
		t.Error("the manager has a grace period")
	}
}

func TestRenderLetsNodeHealBeforeItStops(t *testing.T) {
	plain, err := decode(text(t))
	must(t, err)
	for _, set := range []*apps.StatefulSet{render(t, "")["statefulsets/kv"].(*apps.StatefulSet), plain.set} {
		pod := set.Spec.Template.Spec
		if s := pod.TerminationGracePeriodSeconds; s == nil || *s < 630 {
			t.Errorf("%s kills a node that heals", set.Name)
		}
		if s := pod.Containers[0].LivenessProbe.TerminationGracePeriodSeconds; s == nil || *s > 30 {
			t.Errorf("%s waits long for a node that hangs", set.Name)
		}
	}
}

func TestRenderDeclaresPortsAsTCP(t *testing.T) {
	plain, err := decode(text(t))
	must(t, err)
	for _, s := range []*core.Service{render(t, "")["services/kv-nodes"].(*core.Service),
		plain.services["concordkv-nodes"], plain.services["concordkv"]} {
		for _, port := range s.Spec.Ports {
			if port.AppProtocol == nil || *port.AppProtocol != "tcp" {
				t.Errorf("a mesh would interpret the port %s of %s", port.Name, s.Name)
			}
		}
	}
}

func TestRenderAlertsOnAbsentPods(t *testing.T) {
	const values = "metrics.podMonitor.enabled=true,metrics.prometheusRule.enabled=true"
	const test = `
rule_files: [rules.json]
tests:
  - interval: 1m
    input_series:
      - {series: 'up{job="concordkv/kv.shop.svc",namespace="shop",instance="kv-0"}', values: 1x20 stale}
      - {series: 'up{job="concordkv-gateway",namespace="shop",instance="kv-gateway-a-b"}', values: 1x10 stale}
      - {series: 'up{job="concordkv-gateway",namespace="other",instance="kv-gateway-a-b"}', values: 1x30}
      - {series: 'up{job="concordkv-gateway",namespace="shop",instance="other-gateway-a-b"}', values: 1x30}
    promql_expr_test:
      - expr: &firing group by (alertname) (ALERTS{alertname=~".*sAbsent",severity="critical",alertstate="firing"})
        eval_time: 10m
      - {expr: *firing, eval_time: 20m, exp_samples: [&gateways {labels: '{alertname="ConcordKVGatewaysAbsent"}', value: 1}]}
      - {expr: *firing, eval_time: 30m, exp_samples: [*gateways, {labels: '{alertname="ConcordKVNodesAbsent"}', value: 1}]}
`
	dir := t.TempDir()
	must(t, os.WriteFile(dir+"/test.yml", []byte(test), 0o644))
	for _, ownOnly := range []bool{false, true} {
		rule := render(t, fmt.Sprint(values, ",metrics.prometheusRule.ownOnly=", ownOnly))["prometheusrules/kv"]
		rules, err := json.Marshal(rule.(*unstructured.Unstructured).Object["spec"])
		must(t, err)
		must(t, os.WriteFile(dir+"/rules.json", rules, 0o644))
		output(t, "promtool", "test", "rules", dir+"/test.yml")
		if strings.Contains(string(rules), "ConcordKVNoLeader") == ownOnly {
			t.Errorf("ownOnly=%t has no effect", ownOnly)
		}
	}
	if strings.Contains(output(t, template(chart, values+",gateway.replicaCount=0")...), "GatewaysAbsent") {
		t.Error("a release without shared gateways misses them")
	}
}

// A mesh's proxy refuses HTTP/1.0, and accepts connections for a node that is down.
func TestManagerReadsStatusThroughProxy(t *testing.T) {
	script, err := os.ReadFile(chart + "/files/manager.sh")
	must(t, err)
	functions, _, _ := strings.Cut(string(script), "\nround() {")
	for _, code := range []int{http.StatusOK, http.StatusServiceUnavailable, 0} {
		proxy := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			if code == 0 {
				panic(http.ErrAbortHandler) // closes the connection
			} else if !r.ProtoAtLeast(1, 1) {
				w.WriteHeader(http.StatusUpgradeRequired)
			} else {
				w.WriteHeader(code)
			}
		}))
		_, port, _ := strings.Cut(proxy.Listener.Addr().String(), ":")
		bash := exec.Command("bash", "-c", strings.ReplaceAll(functions, "8379", port)+"\nstatus 127")
		bash.Env = append(os.Environ(), "NAME=kv", "NAMESPACE=shop", "REPLICAS=3", "DOMAIN=0.0.1")
		if out, err := bash.CombinedOutput(); (err == nil) != (code == http.StatusOK) {
			t.Errorf("after the reply %d: %v %s", code, err, out)
		}
		proxy.Close()
	}
}

func TestChartOnIPv6OutlivesMachine(t *testing.T) {
	const values = "gateway.replicaCount=1"
	c := newCluster(t, ipv6)
	c.apply(values)
	sidecar := chartSidecar(t, "fullnameOverride=kv")
	c.locked(func() { c.want("shop", sidecar) })
	c.settle()
	for name, ports := range map[string][]string{"kv-0": {"6379", "7379"}, "kv-gateway-0": {"6379"}} {
		for _, port := range ports {
			output(t, "bash", "-c", ": </dev/tcp/$0/$1", c.pod(name).ip, port)
		}
	}
	if _, err := run("bash", "-c", ": </dev/tcp/$0/6379", c.pod("shop").ip); err == nil {
		t.Error("other pods can connect to the sidecar")
	}
	c.reports("kubectl taint node machine-of-kv-1 ", func() {
		c.locked(func() { c.dead["kv-1"], c.pods["kv-1"].leaving = true, true })
	})
	c.ctl("put key kept --direct --endpoints kv.shop.svc:6379", "")
	c.reports("up to date", func() { c.locked(func() { delete(c.dead, "kv-1") }) })
	must(t, c.helmTest())
}

func TestManifestsStartOnIPv6(t *testing.T) {
	p := newPods(t, ipv6)
	for i := range 3 {
		p.start(i)
	}
	p.awaitReady(0, 1, 2)
	ip, _ := p.ips.Load(0)
	for _, port := range p.container().Ports {
		output(t, "bash", "-c", ": </dev/tcp/$0/$1", ip.(string), fmt.Sprint(port.ContainerPort))
	}
	p.startSidecar()
}
