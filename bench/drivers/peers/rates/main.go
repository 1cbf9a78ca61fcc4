// The load of bench/measure/peers.py for etcd, with its own library. That script describes the
// arguments, the keys and the report. Reads are linearizable, which is the library's default.
package main

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"log"
	"math/rand/v2"
	"os"
	"runtime/debug"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"
)

const (
	nKeys       = 10000
	valueSize   = 100
	lettersSize = 1 << 20
	replyLimit  = 30 * time.Second
)

type load struct {
	isSet      bool
	stamp      string
	nClients   int
	letters    []byte
	begin, end time.Time // replies between them are measured
}

func check(err error) {
	if err != nil {
		log.Fatal(err)
	}
}

func number(text string) int {
	n, err := strconv.Atoi(text)
	check(err)
	return n
}

// connect returns instances of the library, each with a connection to every endpoint.
func connect(endpoints []string, n int) (all []*clientv3.Client) {
	ctx, cancel := context.WithTimeout(context.Background(), replyLimit)
	defer cancel()
	for range n {
		etcd, err := clientv3.New(clientv3.Config{Endpoints: endpoints})
		check(err)
		_, err = etcd.Get(ctx, "connected")
		check(err)
		all = append(all, etcd)
	}
	return all
}

func (l *load) request(ctx context.Context, etcd *clientv3.Client, key, nDone int) {
	digits := strconv.Itoa(key)
	if l.isSet {
		head := fmt.Sprintf("%s:%s:%d:", digits, l.stamp, nDone)
		tail := l.letters[rand.IntN(lettersSize):][:valueSize-len(head)]
		_, err := etcd.Put(ctx, "k"+digits, head+string(tail))
		check(err)
		return
	}
	reply, err := etcd.Get(ctx, "k"+digits)
	check(err)
	if len(reply.Kvs) != 1 || len(reply.Kvs[0].Value) != valueSize ||
		!bytes.HasPrefix(reply.Kvs[0].Value, []byte(digits+":")) {
		log.Fatalf("wrong reply for k%s: %v", digits, reply.Kvs)
	}
}

// runClient returns the number of its requests, and the latencies of the measured ones.
func (l *load) runClient(etcd *clientv3.Client, client int) (nDone int, times []time.Duration) {
	for {
		sent := time.Now()
		l.request(context.Background(), etcd, (client+nDone*l.nClients)%nKeys, nDone)
		nDone++
		now := time.Now()
		if !now.Before(l.end) {
			return nDone, times
		}
		if !now.Before(l.begin) {
			times = append(times, now.Sub(sent))
		}
	}
}

func (l *load) report(done []int, times []time.Duration) {
	slices.Sort(times)
	quantile := func(percent int) float64 {
		if len(times) == 0 {
			return 0
		}
		return times[len(times)*percent/100].Seconds() * 1000
	}
	check(json.NewEncoder(os.Stdout).Encode(map[string]any{
		"rate": float64(len(times)) / l.end.Sub(l.begin).Seconds(),
		"p50":  quantile(50), "p99": quantile(99), "done": done}))
}

func main() {
	if len(os.Args) != 8 {
		log.Fatal("usage: rates ADDRESS,... INSTANCES SET|GET CLIENTS WARM-UP-MS MS STAMP")
	}
	debug.SetGCPercent(800) // the servers need the processors more than the memory
	l := load{isSet: os.Args[3] == "SET", nClients: number(os.Args[4]), stamp: os.Args[7]}
	for range lettersSize + valueSize {
		l.letters = append(l.letters, byte('a'+rand.IntN(26)))
	}
	instances := connect(strings.Split(os.Args[1], ","), number(os.Args[2]))
	l.begin = time.Now().Add(time.Duration(number(os.Args[5])) * time.Millisecond)
	l.end = l.begin.Add(time.Duration(number(os.Args[6])) * time.Millisecond)
	// A deadline in the context would cost the server a timer for each request.
	time.AfterFunc(time.Until(l.end)+replyLimit, func() { log.Fatal("no reply") })
	done, times := make([]int, l.nClients), make([][]time.Duration, l.nClients)
	var all sync.WaitGroup
	for i := range l.nClients {
		all.Go(func() { done[i], times[i] = l.runClient(instances[i%len(instances)], i) })
	}
	all.Wait()
	l.report(done, slices.Concat(times...))
}
