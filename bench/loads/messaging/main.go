// The load of messaging.py and run.py. It puts one load on a server, checks each reply,
// and prints its results as JSON.
//
//	rate-set   each client sends SET as fast as it gets replies
//	lock       the same with scripts that acquire and release a lock; a key for each client
//	hot-lock   the same on one key; a client that is refused tries again at once
//	set        all clients send one SET at the same time; the median time until its reply
//	push       the same with LPUSH, until a client that waits in BRPOP has the element
//	publish    the same with PUBLISH, until a subscriber has the message
//	paced KIND each client pauses between its requests; see request.go
package main

import (
	"encoding/json"
	"flag"
	"fmt"
	"log"
	"os"
	"runtime"
	"slices"
	"strconv"
	"strings"
	"time"
)

const (
	acquireScript = `if redis.call('SET', KEYS[1], ARGV[1], 'NX', 'PX', ARGV[2]) then return 1 end
return 0`
	releaseScript = `if redis.call('GET', KEYS[1]) ~= ARGV[1] then return 0 end
return redis.call('DEL', KEYS[1])`
)

var receiveAt = flag.String("at", "", "the server of the clients that wait or subscribe")

type results map[string]float64

func connectAll(address string) []*conn {
	conns := make([]*conn, *nClients)
	for i := range conns {
		conns[i] = connect(address)
	}
	return conns
}

// measureRate repeats a step in each client. The step returns whether it got the lock.
func measureRate(step func(c *conn, name string) bool) results {
	conns := connectAll(*sendTo)
	nLocks := make([]int, *nClients)
	start := time.Now()
	each(func(i int) {
		for name := "client:" + strconv.Itoa(i); time.Since(start) < *duration; {
			if step(conns[i], name) {
				nLocks[i]++
			}
		}
	})
	seconds, sums := time.Since(start).Seconds(), results{}
	for i, c := range conns {
		sums["requests_per_s"] += float64(c.nSent) / seconds
		sums["locks_per_s"] += float64(nLocks[i]) / seconds
	}
	return sums
}

func measureLocks(isHot bool) results {
	loader := connect(*sendTo)
	acquire := loader.call("SCRIPT", "LOAD", acquireScript)
	release := loader.call("SCRIPT", "LOAD", releaseScript)
	return measureRate(func(c *conn, name string) bool {
		key := "lock:hot"
		if !isHot {
			key = "lock:" + name
		}
		if c.call("EVALSHA", acquire, "1", key, name, "30000") == "0" {
			return false
		}
		c.send("EVALSHA", release, "1", key, name)
		c.expect("1") // else another client had the lock too
		return true
	})
}

// awaitBlocked returns when exactly n clients wait at the server.
func awaitBlocked(c *conn, n int) {
	line := fmt.Sprintf("blocked_clients:%d\r", n)
	for end := time.Now().Add(replyLimit); !strings.Contains(c.call("INFO", "clients"), line); {
		if time.Now().After(end) {
			log.Fatalf("%s does not report %d blocked clients", c.RemoteAddr(), n)
		}
	}
}

// measureLatency sends the command from all clients at once, in rounds. So each receiver
// surely waits before its message is sent.
func measureLatency(command string) results {
	senders, receivers, observer := connectAll(*sendTo), connectAll(*receiveAt), connect(*receiveAt)
	key := func(i int) string { return command + ":" + strconv.Itoa(i) }
	if command == "PUBLISH" {
		each(func(i int) { receivers[i].call("SUBSCRIBE", key(i)) })
	}
	var all []time.Duration
	times := make([]time.Duration, *nClients)
	for round, start := 0, time.Now(); round == 0 || time.Since(start) < *duration; round++ {
		if command == "LPUSH" {
			each(func(i int) { receivers[i].send("BRPOP", key(i), "0") })
			awaitBlocked(observer, *nClients)
		}
		time.Sleep(time.Millisecond) // the servers become idle
		value := strconv.Itoa(round)
		each(func(i int) {
			sent := time.Now()
			senders[i].send(command, key(i), value)
			if command == "SET" {
				senders[i].expect("OK")
				times[i] = time.Since(sent)
				return
			}
			receivers[i].expect(value)
			times[i] = time.Since(sent)
			senders[i].receive()
		})
		all = append(all, times...)
	}
	slices.Sort(all)
	return results{"p50_ms": all[len(all)/2].Seconds() * 1000}
}

func main() {
	flag.Parse()
	log.SetFlags(0)
	if flag.Arg(0) == "paced" {
		pace(newClient)
		return
	}
	runtime.GOMAXPROCS(1) // as redis-benchmark; the other cores are for the servers
	var measured results
	switch load := flag.Arg(0); load {
	case "rate-set":
		measured = measureRate(func(c *conn, name string) bool {
			c.send("SET", name, "value")
			c.expect("OK")
			return false
		})
	case "lock", "hot-lock":
		measured = measureLocks(load == "hot-lock")
	case "set", "publish":
		measured = measureLatency(strings.ToUpper(load))
	case "push":
		measured = measureLatency("LPUSH")
	default:
		log.Fatalf("there is no load %q; run bench/measure/messaging.py", load)
	}
	if err := json.NewEncoder(os.Stdout).Encode(measured); err != nil {
		log.Fatal(err)
	}
}
