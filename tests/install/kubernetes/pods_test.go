//go:build kubernetes

package kubernetes

import (
	"fmt"
	"net"
	"net/http"
	"os"
	"os/exec"
	"strings"
	"sync"
	"testing"
	"time"

	core "k8s.io/api/core/v1"
)

const (
	namespace = "shop"
	password  = "password-of-the-test"
	waitMax   = 90 * time.Second
)

// family is that of the pods' addresses. With ipv6, they also have one of IPv4 for the
// API server, but probes use IPv6, and the pods see only that in status.podIP.
type family int

const (
	ipv4 family = iota
	ipv6
)

func (f family) network(name string) []string {
	words := []string{"network", "create", "--internal", name}
	if f == ipv6 {
		words = append(words, "--ipv6", "--subnet", fmt.Sprintf("fd00:c0c0:%x::/64", os.Getpid()&0xffff))
	}
	return words
}

// Docker assigns the address after the variables are set, so only its family is right.
func (f family) fields() map[string]string {
	return map[string]string{"metadata.namespace": namespace, "status.podIP": []string{"192.0.2.1", "fd00::1"}[f]}
}

func (f family) addressFormat() string {
	return "{{range .NetworkSettings.Networks}}{{." + []string{"IPAddress", "GlobalIPv6Address"}[f] + "}}{{end}}"
}

func probeURL(ip string, port int32, path string) string {
	return "http://" + net.JoinHostPort(ip, fmt.Sprint(port)) + path
}

// pods runs the pod template of a manifest as containers, as a kubelet would.
type pods struct {
	*manifest
	t       *testing.T
	family  family
	prefix  string         // of containers and volumes; also the network
	claims  map[int]string // the volume of each ordinal
	volumes []string       // all that were made
	ips     sync.Map       // ordinal to address, of the pods that run
}

func (p *pods) docker(words ...string) string {
	p.t.Helper()
	out, err := exec.Command("docker", words...).CombinedOutput()
	if err != nil {
		p.t.Fatalf("docker %s: %v\n%s", strings.Join(words, " "), err, out)
	}
	return strings.TrimSpace(string(out))
}

func newPods(t *testing.T, family family) *pods {
	m, err := decode(text(t))
	must(t, err)
	m.container().Image = os.Getenv("CONCORDKV_IMAGE")
	p := &pods{manifest: m, t: t, family: family, claims: map[int]string{},
		prefix: fmt.Sprintf("concordkv-pods-%d", os.Getpid())}
	p.docker(family.network(p.prefix)...)
	t.Cleanup(p.remove)
	mode := *m.set.Spec.Template.Spec.Volumes[0].Secret.DefaultMode
	p.volume(fmt.Sprintf("echo %s >password && echo %s >cluster-secret && chmod %o *",
		password, strings.Repeat("0123456789abcdef", 4), mode))
	return p
}

func (p *pods) remove() {
	for id := range strings.FieldsSeq(p.docker("ps", "-aq", "--filter", "label="+p.prefix)) {
		if p.t.Failed() {
			p.t.Log(p.docker("logs", "--tail", "20", id))
		}
		p.docker("rm", "-f", id)
	}
	p.docker(append([]string{"volume", "rm"}, p.volumes...)...)
	p.docker("network", "rm", p.prefix)
}

// volume makes one that belongs to root and the fsGroup, and runs commands in it.
func (p *pods) volume(commands string) string {
	name := fmt.Sprintf("%s-%d", p.prefix, len(p.volumes))
	p.volumes = append(p.volumes, name)
	p.docker("run", "--rm", "--network", "none", "--user", "0", "-v", name+":/v", "-w", "/v",
		"--entrypoint", "sh", p.container().Image, "-c",
		fmt.Sprintf("chgrp %d . && chmod 2775 . && %s",
			*p.set.Spec.Template.Spec.SecurityContext.FSGroup, commands))
	return name
}

func (p *pods) name(i int) string { return fmt.Sprintf("%s-%d", p.set.Name, i) }
func (p *pods) id(i int) string   { return p.prefix + "-" + p.name(i) }

func (p *pods) host(i int) string {
	return fmt.Sprintf("%s.%s.%s.svc", p.name(i), p.set.Spec.ServiceName, namespace)
}

// environment replaces $(NAME) by the value of an earlier variable.
func (p *pods) environment(c *core.Container, i int) (words []string) {
	fields := p.family.fields()
	fields["metadata.name"] = p.name(i)
	var earlier []string
	for _, v := range c.Env {
		value := strings.NewReplacer(earlier...).Replace(v.Value)
		if v.ValueFrom != nil {
			value = fields[v.ValueFrom.FieldRef.FieldPath]
		}
		earlier = append(earlier, "$("+v.Name+")", value)
		words = append(words, "-e", v.Name+"="+value)
	}
	return words
}

// start creates a pod, and its volume if it has none, and waits for the startup probe.
func (p *pods) start(i int) {
	c, user := p.container(), p.set.Spec.Template.Spec.SecurityContext
	if p.claims[i] == "" {
		p.claims[i] = p.volume("mkdir lost+found")
	}
	words := append(p.environment(c, i), "--name", p.id(i), "--label", p.prefix,
		"--hostname", p.name(i), "--network", p.prefix, "--network-alias", p.host(i),
		"--no-healthcheck", "--memory", fmt.Sprint(c.Resources.Limits.Memory().Value()),
		"--user", fmt.Sprintf("%d:%d", *user.RunAsUser, *user.RunAsGroup),
		"--cap-drop", string(c.SecurityContext.Capabilities.Drop[0]),
		fmt.Sprintf("--read-only=%t", *c.SecurityContext.ReadOnlyRootFilesystem))
	sources := map[string]string{
		p.set.Spec.VolumeClaimTemplates[0].Name:  p.claims[i],
		p.set.Spec.Template.Spec.Volumes[0].Name: p.volumes[0]}
	for _, m := range c.VolumeMounts {
		words = append(words, "--mount", fmt.Sprintf("src=%s,dst=%s,volume-nocopy,ro=%t",
			sources[m.Name], m.MountPath, m.ReadOnly))
	}
	words = append(append(words, "--entrypoint=", c.Image), c.Command...)
	p.docker(append([]string{"run", "-d"}, words...)...)
	p.ips.Store(i, p.docker("inspect", "-f", p.family.addressFormat(), p.id(i)))
	p.await(c.StartupProbe, i)
}

// delete stops pods at once; each must exit with 0 within the grace period.
func (p *pods) delete(ordinals ...int) {
	var ids []string
	for _, i := range ordinals {
		p.ips.Delete(i)
		ids = append(ids, p.id(i))
	}
	grace := fmt.Sprint(*p.set.Spec.Template.Spec.TerminationGracePeriodSeconds)
	p.docker(append([]string{"stop", "-t", grace}, ids...)...)
	for _, id := range ids {
		if code := p.docker("inspect", "-f", "{{.State.ExitCode}}", id); code != "0" {
			p.t.Fatalf("%s has exited with %s", id, code)
		}
		p.docker("rm", id)
	}
}

func (p *pods) passes(probe *core.Probe, i int) bool {
	ip, runs := p.ips.Load(i)
	return runs && isOK(probeURL(ip.(string), p.port(probe.HTTPGet.Port), probe.HTTPGet.Path))
}

func isOK(url string) bool {
	direct := http.Client{Transport: &http.Transport{DisableKeepAlives: true},
		Timeout: 5 * time.Second}
	reply, err := direct.Get(url)
	if err != nil {
		return false
	}
	defer reply.Body.Close()
	return reply.StatusCode == http.StatusOK
}

func (p *pods) await(probe *core.Probe, ordinals ...int) {
	p.t.Helper()
	end := time.Now().Add(waitMax)
	for _, i := range ordinals {
		for !p.passes(probe, i) {
			if time.Now().After(end) {
				p.t.Fatalf("%s of pod %d fails", probe.HTTPGet.Path, i)
			}
			time.Sleep(50 * time.Millisecond)
		}
	}
}

func (p *pods) awaitReady(ordinals ...int) {
	p.t.Helper()
	p.await(p.container().ReadinessProbe, ordinals...)
}

// stayUnready checks, for longer than a new cluster needs to begin, that the pods
// would neither get clients nor be restarted.
func (p *pods) stayUnready(ordinals ...int) {
	p.t.Helper()
	for end := time.Now().Add(4 * time.Second); time.Now().Before(end); {
		for _, i := range ordinals {
			if p.passes(p.container().ReadinessProbe, i) ||
				!p.passes(p.container().LivenessProbe, i) {
				p.t.Fatalf("pod %d is ready, or not alive", i)
			}
		}
		time.Sleep(200 * time.Millisecond)
	}
}

// ctl is `kubectl exec concordkv-0 -- concordctl`.
func (p *pods) ctl(line string) string {
	p.t.Helper()
	return p.docker(append([]string{"exec", p.id(0), "concordctl", "--timeout", "60"},
		strings.Fields(line)...)...)
}
