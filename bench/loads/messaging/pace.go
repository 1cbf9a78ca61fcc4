// Clients that pause at random between their requests, as those of an application do.
// The load of etcd links to this file, so that all stores are timed by the same code.

package main

import (
	"context"
	"flag"
	"fmt"
	"log"
	"math/rand"
	"os/signal"
	"sort"
	"strings"
	"sync"
	"syscall"
	"time"
)

const valueBytes = 100

var (
	sendTo      = flag.String("to", "", "the server of the clients that write; for paced ones, a list")
	nClients    = flag.Int("clients", 50, "the number of clients that write")
	duration    = flag.Duration("duration", time.Second, "the time to measure")
	pause       = flag.Duration("pause", 50*time.Millisecond, "the mean pause of a paced client")
	nKeys       = flag.Int("keys", 100000, "the number of keys of paced clients")
	isStoppable = flag.Bool("until-signal", false, "paced: print an empty line when connected, and report at SIGTERM")
)

type request func(key, value string) error

// each runs a function for all clients at the same time.
func each(run func(client int)) {
	var group sync.WaitGroup
	for i := 0; i < *nClients; i++ {
		group.Add(1)
		go func(i int) {
			defer group.Done()
			run(i)
		}(i)
	}
	group.Wait()
}

// pace prints counts and times as JSON. The times include the requests that fail.
func pace(newClient func(address string) request) {
	servers, clients := strings.Split(*sendTo, ","), make([]request, *nClients)
	for i := range clients {
		clients[i] = newClient(servers[i%len(servers)])
	}
	running := context.Background()
	if *isStoppable {
		running, _ = signal.NotifyContext(running, syscall.SIGTERM)
		fmt.Println()
	}
	var mutex sync.Mutex
	var ms []float64
	nFailed, value, end := 0, strings.Repeat("x", valueBytes), time.Now().Add(*duration)
	each(func(i int) {
		for {
			rest := time.Duration(rand.ExpFloat64() * float64(*pause))
			if rest >= time.Until(end) {
				return
			}
			if time.Sleep(rest); running.Err() != nil {
				return
			}
			sent := time.Now()
			err := clients[i](fmt.Sprintf("key:%012d", rand.Intn(*nKeys)), value)
			took := time.Since(sent)
			mutex.Lock()
			ms = append(ms, took.Seconds()*1000)
			if err != nil {
				if nFailed++; nFailed == 1 {
					log.Print("first failed request: ", err)
				}
			}
			mutex.Unlock()
		}
	})
	n := len(ms)
	if n == 0 {
		log.Fatal("no request was sent; raise -duration")
	}
	sort.Float64s(ms)
	fmt.Printf(`{"done":%d,"failed":%d,"p50":%f,"p99":%f,"max":%f}`+"\n",
		n-nFailed, nFailed, ms[n/2], ms[n*99/100], ms[n-1])
}
