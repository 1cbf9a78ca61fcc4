// A load of run.py. It puts one load on a server, checks each reply,
// and prints its results as JSON.
//
//	lock       each client acquires and releases its own lock with scripts, as fast as it gets replies
//	hot-lock   the same on one key; a client that is refused tries again at once
//	paced KIND each client pauses between its requests; see request.go
package main

import (
	"encoding/json"
	"flag"
	"log"
	"os"
	"runtime"
	"strconv"
	"time"
)

const (
	acquireScript = `if redis.call('SET', KEYS[1], ARGV[1], 'NX', 'PX', ARGV[2]) then return 1 end
return 0`
	releaseScript = `if redis.call('GET', KEYS[1]) ~= ARGV[1] then return 0 end
return redis.call('DEL', KEYS[1])`
)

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

func main() {
	flag.Parse()
	log.SetFlags(0)
	if flag.Arg(0) == "paced" {
		pace(newClient)
		return
	}
	runtime.GOMAXPROCS(1) // as redis-benchmark; the other cores are for the servers
	load := flag.Arg(0)
	if load != "lock" && load != "hot-lock" {
		log.Fatalf("there is no load %q; run bench/measure/run.py", load)
	}
	measured := measureLocks(load == "hot-lock")
	if err := json.NewEncoder(os.Stdout).Encode(measured); err != nil {
		log.Fatal(err)
	}
}
