//go:build kubernetes

package kubernetes

import (
	"bufio"
	"fmt"
	"net"
	"strings"
	"testing"
	"time"
)

// write sets a key through pod i if it is ready, as through the service for clients.
func (p *pods) write(i int, key string) bool {
	ip, runs := p.ips.Load(i)
	if !runs || !p.passes(p.container().ReadinessProbe, i) {
		return false
	}
	c, err := net.DialTimeout("tcp", fmt.Sprintf("%s:6379", ip), time.Second)
	if err != nil {
		return false
	}
	defer c.Close()
	_ = c.SetDeadline(time.Now().Add(6 * time.Second))
	fmt.Fprintf(c, "AUTH %s\r\nSET %s x\r\n", password, key)
	lines := bufio.NewScanner(c)
	return lines.Scan() && lines.Scan() && lines.Text() == "+OK"
}

// during writes while step runs. Afterwards n nodes must agree, and have each key that
// was acknowledged in this or an earlier step.
func (p *pods) during(name string, n int, acked *[]string, step func()) {
	stop, keys := make(chan bool, 1), make(chan []string, 1)
	go func() {
		var own []string
		for i := 0; len(stop) == 0; i++ {
			if key := fmt.Sprintf("%s:%d", name, i); p.write(i%n, key) {
				own = append(own, key)
			}
			time.Sleep(20 * time.Millisecond)
		}
		keys <- own
	}()
	func() {
		defer func() { stop <- true }()
		step()
		for i := range n {
			p.awaitReady(i)
		}
		time.Sleep(time.Second)
	}()
	own := <-keys
	*acked = append(*acked, own...)
	p.ctl(fmt.Sprintf("wait-healthy --same-hash --nodes %d", n))
	present := "\n" + p.ctl("scan") + "\n"
	for _, key := range *acked {
		if !strings.Contains(present, "\n"+key+"\n") {
			p.t.Fatalf("%s: the acknowledged key %s is lost", name, key)
		}
	}
	if len(own) == 0 {
		p.t.Fatalf("%s: invalid run: no write was acknowledged", name)
	}
	p.t.Logf("%s: %d writes; all %d are present", name, len(own), len(*acked))
}

// grow adds two pods to the list of members.
func (p *pods) grow() {
	for k, v := range p.container().Env {
		if v.Name == "CONCORDKV_INITIAL_CLUSTER" {
			p.container().Env[k].Value += ",4=concordkv-3.$(DOMAIN):7379,5=concordkv-4.$(DOMAIN):7379"
		}
	}
	p.start(3)
	p.start(4)
	p.stayUnready(3, 4)
	for i := 3; i < 5; i++ {
		p.ctl("member add " + p.host(i) + ":7379")
		p.ctl(fmt.Sprint("member promote ", i+1))
	}
	p.roll()
}

// roll replaces the first three pods, as the loop in concordkv.yml does.
func (p *pods) roll() {
	for i := 2; i >= 0; i-- {
		p.ctl("wait-healthy")
		p.delete(i)
		p.start(i)
		p.awaitReady(i)
	}
}

func TestLifeLosesNoWrite(t *testing.T) {
	var acked []string
	p := newPods(t, ipv4)
	p.during("first-start", 3, &acked, func() {
		p.start(2)
		p.start(0)
		p.stayUnready(0, 2)
		p.start(1)
	})
	for i := range 3 {
		info := p.ctl("exec --direct --endpoints " + p.host(i) + ":6379 INFO replication")
		if !strings.Contains(info, fmt.Sprintf("node_id:%d", i+1)) {
			t.Fatalf("pod %d is not node %d:\n%s", i, i+1, info)
		}
	}
	if master := p.ctl("exec --endpoints " + p.host(0) + ":26379 PING"); !strings.Contains(master, "PONG") {
		t.Fatalf("the Sentinel port leads to no node: %s", master)
	}
	endCount := p.countThroughSidecar()
	p.during("rolling-restart", 3, &acked, p.roll)
	endCount()
	p.during("volume-lost", 3, &acked, func() {
		p.delete(0)
		p.claims[0] = ""
		p.start(0)
		p.stayUnready(0)
		p.ctl("member replace 1")
	})
	p.during("two-volumes-missing", 3, &acked, func() {
		p.delete(0, 1, 2)
		first, second := p.claims[0], p.claims[1]
		p.claims[0], p.claims[1] = "", ""
		p.start(0)
		p.start(1)
		p.stayUnready(0, 1)
		p.start(2)
		p.stayUnready(0, 1, 2)
		p.delete(0, 1)
		p.claims[0], p.claims[1] = first, second
		p.start(0)
		p.start(1)
	})
	// Docker gives out addresses in the order of the starts.
	p.during("swapped-addresses", 3, &acked, func() {
		p.delete(0, 1, 2)
		p.start(2)
		p.start(1)
		p.start(0)
	})
	p.during("five-pods", 5, &acked, p.grow)
}
