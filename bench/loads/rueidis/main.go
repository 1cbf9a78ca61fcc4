// A load of run.py: goroutines share one client of rueidis with its default options.
//
//	rueidis HOST:PORT
//
// A goroutine writes each of its keys once, and reads it twice through the client-side cache:
// a miss and a hit. Half of the goroutines write first, so the pipelines mix reads and writes.
// The program checks each value, miss and invalidation, counts the hits, and prints JSON.
package main

import (
	"context"
	"crypto/rand"
	"encoding/json"
	"fmt"
	"log"
	"os"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/redis/rueidis"
)

const (
	nGoroutines = 64
	nKeys       = 25        // of each goroutine
	cacheTTL    = time.Hour // so that only an invalidation ends an entry
	hitShareMin = 0.9       // of the second reads; with fewer hits, the result is invalid
	timeout     = 100 * time.Second
)

var (
	oldValue, newValue = strings.Repeat("o", 100), strings.Repeat("n", 100)
	nHits              atomic.Int64
)

type client struct {
	rueidis.Client
	ctx context.Context
}

func check(err error) {
	if err != nil {
		log.Fatal("rueidis: ", err)
	}
}

func (c client) write(key string) {
	check(c.Do(c.ctx, c.B().Set().Key(key).Value(newValue).Build()).Error())
}

func (c client) read(key string) (value string, isHit bool) {
	reply := c.DoCache(c.ctx, c.B().Get().Key(key).Cache(), cacheTTL)
	value, err := reply.ToString()
	check(err)
	return value, reply.IsCacheHit()
}

// readTwice reads a key that is not cached. An extra invalidation makes the second read miss too.
func (c client) readTwice(key, expected string) {
	first, isFirstHit := c.read(key)
	second, isSecondHit := c.read(key)
	if first != expected || second != expected || isFirstHit {
		log.Fatalf("rueidis: %s was read as %.4q (hit=%t) and %.4q; expected a miss and %.4q",
			key, first, isFirstHit, second, expected)
	}
	if isSecondHit {
		nHits.Add(1)
	}
}

func (c client) awaitInvalidation(key string) {
	for value, _ := c.read(key); value != newValue; value, _ = c.read(key) {
		if c.ctx.Err() != nil {
			log.Fatalf("rueidis: the cache still has the old value of %s", key)
		}
		time.Sleep(time.Millisecond)
	}
}

// each calls step for all keys, in one goroutine for each group.
func each(groups [][]string, step func(group int, key string)) {
	var all sync.WaitGroup
	for group, keys := range groups {
		all.Go(func() {
			for _, key := range keys {
				step(group, key)
			}
		})
	}
	all.Wait()
}

// createKeys stores the old value under new keys, and returns those of each goroutine.
func (c client) createKeys() [][]string {
	groups, run := make([][]string, nGoroutines), rand.Text()[:8]
	pairs := c.B().Mset().KeyValue()
	for group := range groups {
		for i := range nKeys {
			key := fmt.Sprintf("cached:%s:%d:%d", run, group, i)
			groups[group] = append(groups[group], key)
			pairs = pairs.KeyValue(key, oldValue)
		}
	}
	check(c.Do(c.ctx, pairs.Build()).Error())
	return groups
}

func main() {
	log.SetFlags(0)
	if len(os.Args) != 2 {
		log.Fatal("usage: rueidis HOST:PORT")
	}
	shared, err := rueidis.NewClient(rueidis.ClientOption{InitAddress: os.Args[1:]})
	check(err)
	defer shared.Close()
	ctx, cancel := context.WithTimeout(context.Background(), timeout)
	defer cancel()
	c := client{shared, ctx}
	groups := c.createKeys()

	start := time.Now()
	each(groups, func(group int, key string) {
		if group%2 == 0 {
			c.write(key)
			c.readTwice(key, newValue)
		} else {
			c.readTwice(key, oldValue)
			c.write(key)
		}
	})
	ms := time.Since(start).Seconds() * 1000

	each(groups, func(_ int, key string) { c.awaitInvalidation(key) })
	hitShare := float64(nHits.Load()) / (nGoroutines * nKeys)
	if hitShare < hitShareMin {
		log.Fatalf("rueidis: only %.0f%% of the second reads were hits", 100*hitShare)
	}
	check(json.NewEncoder(os.Stdout).Encode(map[string]float64{"ms": ms, "hit_share": hitShare}))
}
