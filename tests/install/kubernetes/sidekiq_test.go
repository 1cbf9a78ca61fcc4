//go:build kubernetes

// Runs Sidekiq on this machine, against the Service of the chart.

package kubernetes

import (
	"fmt"
	"io"
	"net"
	"os"
	"os/exec"
	"strings"

	core "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/util/sets"
)

// forward joins a client with any ready pod of the Service.
func (c *cluster) forward(client net.Conn) {
	defer client.Close()
	target := ""
	c.locked(func() {
		for _, p := range c.pods {
			if p.ready && c.serves(p) {
				target = fmt.Sprint(p.ip, ":", c.objects["services/kv"].(*core.Service).Spec.Ports[0].TargetPort.IntVal)
			}
		}
	})
	if server, err := net.Dial("tcp", target); err == nil {
		go func() { _, _ = io.Copy(server, client); server.Close() }()
		_, _ = io.Copy(client, server)
	}
}

// jobs returns the numbers that have this event in the journal of the application.
func (c *cluster) jobs(event string) (numbers []string) {
	for line := range strings.SplitSeq(string(c.file("journal")), "\n") {
		if words := strings.Fields(line); len(words) >= 3 && words[0] == event {
			numbers = append(numbers, words[2])
		}
	}
	return numbers
}

// withSidekiq enqueues and runs jobs during the steps. Each accepted job must run.
func (c *cluster) withSidekiq(steps ...func()) {
	const program = "../../apps/programs/sidekiq_app.rb"
	service, err := net.Listen("tcp", "127.0.0.1:0")
	must(c.t, err)
	defer service.Close()
	go func() {
		for client, err := service.Accept(); err == nil; client, err = service.Accept() {
			go c.forward(client)
		}
	}()
	must(c.t, os.Symlink("run", c.dir+"/state"))
	start := func(words ...string) (stop func()) {
		process := exec.Command(words[0], words[1:]...)
		process.Env = append(os.Environ(), "APP_DIR="+c.dir, fmt.Sprintf("APP_URL=redis://:%s@%s", c.password(), service.Addr()))
		process.Stdout, process.Stderr = os.Stdout, os.Stderr
		must(c.t, process.Start())
		return func() { _, _ = process.Process.Kill(), process.Wait() }
	}
	defer start("sidekiq", "-r", program)()
	stopProducer := start("ruby", program, "load")
	defer stopProducer()
	for _, step := range append(steps, stopProducer) {
		n := len(c.jobs("ran"))
		c.await("more jobs have run", func() bool { return len(c.jobs("ran")) > n+20 })
		step()
	}
	c.await("all jobs have run", func() bool { return sets.NewString(c.jobs("ran")...).HasAll(c.jobs("ok")...) })
	c.t.Logf("Sidekiq: all %d accepted jobs ran, %d of them twice; %d were refused", len(c.jobs("ok")),
		len(c.jobs("ran"))-sets.NewString(c.jobs("ran")...).Len(), len(c.jobs("error")))
}
