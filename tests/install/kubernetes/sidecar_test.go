//go:build kubernetes

package kubernetes

import (
	"bufio"
	"fmt"
	"os"
	"os/exec"
	"strings"
	"testing"
	"time"

	core "k8s.io/api/core/v1"
)

// sidecar returns the gateway of application.yml. The types of Kubernetes 1.26 lack
// the field that makes it a sidecar, so that line is checked as text.
func sidecar(t *testing.T) *core.Container {
	const field = "\n          restartPolicy: Always"
	data, err := os.ReadFile("../../../kubernetes/application.yml")
	must(t, err)
	if strings.Count(string(data), field) != 1 {
		t.Fatal("the gateway is no sidecar")
	}
	m, err := decode(strings.Replace(string(data), field, "", 1))
	must(t, err)
	return &m.deployed.Spec.Template.Spec.InitContainers[0]
}

func TestSidecarIsValid(t *testing.T) {
	c := sidecar(t)
	for _, probe := range []*core.Probe{c.StartupProbe, c.LivenessProbe} {
		if probe.HTTPGet.Port.IntVal != c.Ports[0].ContainerPort {
			t.Errorf("the gateway lacks the port of %s", probe.HTTPGet.Path)
		}
	}
}

// startSidecar returns the container once it passes its startup probe.
func (p *pods) startSidecar() string {
	c, id := sidecar(p.t), p.prefix+"-gateway"
	user := c.SecurityContext
	words := append(p.environment(c, 0), "--name", id, "--label", p.prefix, "--network", p.prefix,
		"--no-healthcheck", "--memory", fmt.Sprint(c.Resources.Limits.Memory().Value()),
		"--user", fmt.Sprintf("%d:%d", *user.RunAsUser, *user.RunAsGroup),
		"--cap-drop", string(user.Capabilities.Drop[0]),
		fmt.Sprintf("--read-only=%t", *user.ReadOnlyRootFilesystem), "--entrypoint=", p.container().Image)
	p.docker(append(append([]string{"run", "-d"}, words...), c.Command...)...)
	const ordinal = -1 // of no pod of the StatefulSet
	p.ips.Store(ordinal, p.docker("inspect", "-f", p.family.addressFormat(), id))
	p.await(c.StartupProbe, ordinal)
	return id
}

// countThroughSidecar increments a counter on one connection from inside the pod, until
// the returned function is called. Each reply must be the next number.
func (p *pods) countThroughSidecar() (end func()) {
	id := p.startSidecar()
	relay := exec.Command("docker", "exec", "-i", id, "bash", "-c",
		"exec 3<>/dev/tcp/127.0.0.1/6379 4<&0; cat <&4 >&3 2>&- & cat <&3")
	requests, err := relay.StdinPipe()
	must(p.t, err)
	replies, err := relay.StdoutPipe()
	must(p.t, err)
	must(p.t, relay.Start())
	stop, result, n := make(chan bool, 1), make(chan error, 1), 0
	go func() {
		lines := bufio.NewScanner(replies)
		request, wanted := "AUTH "+password, "+OK"
		for last := false; !last; time.Sleep(10 * time.Millisecond) {
			last = len(stop) > 0
			fmt.Fprintf(requests, "%s\r\n", request)
			if !lines.Scan() || lines.Text() != wanted {
				result <- fmt.Errorf("the gateway answers %q, not %s", lines.Text(), wanted)
				return
			}
			n++
			request, wanted = "INCR through-gateway", fmt.Sprint(":", n)
		}
		result <- nil
	}()
	return func() {
		stop <- true
		select {
		case err := <-result:
			must(p.t, err)
		case <-time.After(waitMax):
			p.t.Fatal("the gateway does not answer")
		}
		p.t.Logf("%d increments on one connection to the sidecar; each counted once", n-1)
		p.docker("stop", id)
		_ = relay.Wait()
		if code := p.docker("inspect", "-f", "{{.State.ExitCode}}", id); code != "0" {
			p.t.Fatalf("the gateway has exited with %s", code)
		}
	}
}
