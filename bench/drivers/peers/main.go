// Etcd-load puts the load of concordkv-bench on etcd, with the client library of
// etcd. It understands the options below, runs the same fault drivers, and writes
// the same history (bench/cluster/README.md). It makes no report: bench/measure/run.py computes
// the results of all stores from their histories.
//
//	etcd-load healthy URL...     exit code 0 if all these nodes are healthy
package main

import (
	"bufio"
	"context"
	"flag"
	"fmt"
	"math/rand"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"
	"go.uber.org/zap"
)

var (
	driver      = flag.String("cluster", "", "path of the fault driver")
	connections = flag.Int("connections", 16, "clients with one request in flight each")
	shared      = flag.Int("shared", 1, "etcd clients that these share; each connects to every node")
	rate        = flag.Float64("rate", 0, "requests per second; 0: as many as possible")
	thinkTime   = flag.Duration("think-time", 0, "mean pause of a client after each reply")
	mix         = flag.String("mix", "get=50,set=50", "shares of requests")
	keys        = flag.Int("keys", 1000, "number of keys")
	valueBytes  = flag.Int("value-bytes", 100, "size of a value")
	timeout     = flag.Duration("timeout", 5*time.Second, "limit of a request")
	warmUp      = flag.Duration("warm-up", time.Second, "before the duration begins")
	duration    = flag.Duration("duration", 0, "default: until the last fault has ended")
	fault       = flag.String("fault", "", "NAME:COUNT")
	atFollower  = flag.Bool("at-follower", false, "cause the fault at a follower")
	hold        = flag.Duration("hold", time.Second, "from the begin of a fault to its repair")
	gap         = flag.Duration("gap", time.Second, "from the recovery to the next fault")
	out         = flag.String("out", "", "directory of history.jsonl")
)

func check(err error) {
	if err != nil {
		fmt.Fprintln(os.Stderr, "etcd-load:", err)
		os.Exit(2)
	}
}

var begin = time.Now()

func now() int64 { return int64(time.Since(begin)) + 1 }

type operation struct {
	client, key int
	set         bool
	value       uint64 // written, or read; 0: there was none
	start, end  int64
	outcome     string
}

// A client is a sequential process.
type client struct {
	number int
	etcd   *clientv3.Client
	random *rand.Rand
	ops    []operation
}

var (
	lastValue atomic.Uint64
	padding   = strings.Repeat("x", 1<<20)
)

func (c *client) do(key int, set bool) {
	ctx, cancel := context.WithTimeout(context.Background(), *timeout)
	defer cancel()
	op := operation{client: c.number, key: key, set: set, outcome: "ok", start: now()}
	name := "k" + strconv.Itoa(key)
	if set {
		op.value = lastValue.Add(1)
		value := strconv.FormatUint(op.value, 10) + ":"
		if len(value) < *valueBytes {
			value += padding[:*valueBytes-len(value)]
		}
		if _, err := c.etcd.Put(ctx, name, value); err != nil {
			op.outcome = "unknown"
		}
	} else if response, err := c.etcd.Get(ctx, name); err != nil {
		op.outcome = "error"
	} else if len(response.Kvs) > 0 {
		digits, _, _ := strings.Cut(string(response.Kvs[0].Value), ":")
		op.value, _ = strconv.ParseUint(digits, 10, 64)
	}
	op.end = now()
	c.ops = append(c.ops, op)
	if op.outcome != "ok" {
		time.Sleep(time.Millisecond) // as concordkv-bench
	}
}

// each lets every client run its part of the keys.
func each(clients []*client, run func(c *client)) {
	var all sync.WaitGroup
	for _, c := range clients {
		all.Add(1)
		go func() {
			run(c)
			all.Done()
		}()
	}
	all.Wait()
}

func eachKey(clients []*client, set bool) {
	each(clients, func(c *client) {
		for key := c.number; key < *keys; key += len(clients) {
			c.do(key, set)
		}
	})
}

func mixed(clients []*client, writes int, stop *atomic.Bool) {
	each(clients, func(c *client) {
		due := time.Now()
		for !stop.Load() {
			if *rate > 0 {
				time.Sleep(time.Until(due))
				due = due.Add(time.Duration(float64(len(clients)) / *rate * float64(time.Second)))
			}
			c.do(c.random.Intn(*keys), c.random.Intn(100) < writes)
			time.Sleep(time.Duration((0.5 + c.random.Float64()) * float64(*thinkTime)))
		}
	})
}

func drive(arguments ...string) string {
	command := exec.Command(*driver, arguments...)
	command.Stderr = os.Stderr
	output, err := command.Output()
	check(err)
	line, _, _ := strings.Cut(string(output), "\n")
	return line
}

func leader(etcd *clientv3.Client, endpoints []string) int {
	for tries := 0; tries < 100; tries++ {
		for i, endpoint := range endpoints {
			ctx, cancel := context.WithTimeout(context.Background(), time.Second)
			status, err := etcd.Status(ctx, endpoint)
			cancel()
			if err == nil && status.Leader == status.Header.MemberId {
				return i + 1
			}
		}
		time.Sleep(100 * time.Millisecond)
	}
	check(fmt.Errorf("no node leads"))
	return 0
}

// causeFaults returns them as lines of the history.
func causeFaults(etcd *clientv3.Client, endpoints []string) (lines []string) {
	name, count, _ := strings.Cut(*fault, ":")
	n, err := strconv.Atoi(count)
	check(err)
	for i := 0; i < n; i++ {
		time.Sleep(*gap)
		node := leader(etcd, endpoints)
		if *atFollower {
			node = node%len(endpoints) + 1
		}
		start := now()
		held := time.After(*hold)
		drive("begin", name, strconv.Itoa(node))
		<-held
		drive("end", name, strconv.Itoa(node))
		lines = append(lines, fmt.Sprintf(`{"fault":"%s","node":%d,"start":%d,"end":%d}`,
			name, node, start, now()))
	}
	time.Sleep(*gap)
	return lines
}

func write(clients []*client, faults []string) {
	file, err := os.Create(filepath.Join(*out, "history.jsonl"))
	check(err)
	w := bufio.NewWriter(file)
	for _, c := range clients {
		for _, op := range c.ops {
			kind, value := "get", ""
			switch {
			case op.set:
				kind, value = "set", fmt.Sprintf(`,"value":"%d"`, op.value)
			case op.value > 0:
				value = fmt.Sprintf(`,"result":"%d"`, op.value)
			case op.outcome == "ok":
				value = `,"result":null`
			}
			fmt.Fprintf(w, `{"client":%d,"op":"%s","key":"k%d"%s,"start":%d,"end":%d,"outcome":"%s"}`+"\n",
				op.client, kind, op.key, value, op.start, op.end, op.outcome)
		}
	}
	for _, line := range faults {
		fmt.Fprintln(w, line)
	}
	check(w.Flush())
	check(file.Close())
}

func healthy(urls []string) {
	for _, url := range urls {
		http := http.Client{Timeout: time.Second}
		response, err := http.Get(url + "/health")
		if err != nil || response.StatusCode != 200 {
			os.Exit(1)
		}
	}
	os.Exit(0)
}

func main() {
	if len(os.Args) > 2 && os.Args[1] == "healthy" {
		healthy(os.Args[2:])
	}
	flag.Parse()
	if os.Getenv("PEERS_ENTERED") == "" {
		os.Setenv("PEERS_ENTERED", "yes")
		check(syscall.Exec(*driver, append([]string{*driver, "enter"}, os.Args...), os.Environ()))
	}
	check(os.MkdirAll(*out, 0o755))
	os.Setenv("BENCH_DIR", *out)
	os.Setenv("BENCH_FAULTS", *fault)
	endpoints := strings.Split(drive("up"), ",")
	var etcd []*clientv3.Client
	for i := 0; i < *shared; i++ {
		c, err := clientv3.New(clientv3.Config{Endpoints: endpoints,
			DialTimeout: 5 * time.Second, Logger: zap.NewNop()})
		check(err)
		etcd = append(etcd, c)
	}
	var clients []*client
	for i := 0; i < *connections; i++ {
		clients = append(clients, &client{number: i, etcd: etcd[i%*shared],
			random: rand.New(rand.NewSource(int64(i)))})
	}
	writes := 0
	for _, share := range strings.Split(*mix, ",") {
		if text, found := strings.CutPrefix(share, "set="); found {
			writes, _ = strconv.Atoi(text)
		}
	}
	eachKey(clients, true)
	var stop atomic.Bool
	var faults []string
	go func() {
		time.Sleep(*warmUp)
		if *fault != "" {
			faults = causeFaults(etcd[0], endpoints)
		} else {
			time.Sleep(*duration)
		}
		stop.Store(true)
	}()
	mixed(clients, writes, &stop)
	eachKey(clients, false)
	drive("down")
	write(clients, faults)
}
