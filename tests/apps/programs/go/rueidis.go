// rueidis with its defaults: cached reads, rueidisaside and rueidislock, for ../../caches.py.
// Any error ends the program.
package main

import (
	"bufio"
	"context"
	"fmt"
	"log"
	"math/rand"
	"os"
	"runtime/debug"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/redis/rueidis"
	"github.com/redis/rueidis/rueidisaside"
	"github.com/redis/rueidis/rueidislock"
)

const cachedKeys = 20

// await ends the program if the condition does not hold within a minute.
func await(problem string, condition func() bool) {
	for begin := time.Now(); !condition(); time.Sleep(time.Millisecond) {
		if time.Since(begin) > time.Minute {
			debug.SetTraceback("all") // shows where each client waits
			log.Panic(problem)
		}
	}
}

// repeat calls step with random keys in a new goroutine, and returns the count of its calls.
func repeat(step func(key int)) *int64 {
	n := new(int64)
	go func() {
		for ; ; time.Sleep(time.Millisecond) {
			step(rand.Intn(cachedKeys))
			atomic.AddInt64(n, 1)
		}
	}()
	return n
}

// newLockClient fails at an invalidation of all keys, after which rueidislock sometimes hangs.
func newLockClient(option rueidis.ClientOption) (rueidis.Client, error) {
	wake := option.OnInvalidations
	option.OnInvalidations = func(keys []rueidis.RedisMessage) {
		if keys == nil {
			log.Fatal("all keys of a lock's client were invalidated")
		}
		wake(keys)
	}
	return rueidis.NewClient(option)
}

// compete lets a client take the lock in turns with others. Waiters wake only by invalidations.
func compete(option rueidis.ClientOption, holders *int64) *int64 {
	locker := must(rueidislock.NewLocker(
		rueidislock.LockerOption{ClientOption: option, ClientBuilder: newLockClient}))
	return repeat(func(int) {
		_, release, err := locker.WithContext(context.Background(), "lock")
		check(err)
		if atomic.AddInt64(holders, 1) > 1 {
			log.Fatal("the lock has two holders")
		}
		time.Sleep(5 * time.Millisecond)
		atomic.AddInt64(holders, -1)
		release()
		time.Sleep(pause)
	})
}

// For each line of input, rueidisLoad awaits progress, holds the writes, and checks all caches.
func rueidisLoad() {
	var (
		ctx           = context.Background()
		option        = rueidis.ClientOption{InitAddress: []string{strings.TrimPrefix(url, "redis://")}}
		writer        = must(rueidis.NewClient(option))
		deleter       = must(rueidisaside.NewClient(rueidisaside.ClientOption{ClientOption: option}))
		writing       sync.Mutex
		versions      [cachedKeys]int64
		hits, holders int64
		readers       []func(key int) string
	)
	latest := func(key int) string { return fmt.Sprint(atomic.LoadInt64(&versions[key])) }
	write := func(key int) {
		writing.Lock()
		defer writing.Unlock()
		atomic.AddInt64(&versions[key], 1)
		check(writer.Do(ctx, writer.B().Incr().Key(fmt.Sprint("plain", key)).Build()).Error())
		check(deleter.Del(ctx, fmt.Sprint("aside", key)))
	}
	for key := range versions {
		write(key)
	}
	counts := []*int64{&hits, repeat(write), compete(option, &holders), compete(option, &holders)}
	for _, db := range []rueidis.Client{writer, must(rueidis.NewClient(option))} {
		aside := must(rueidisaside.NewClient(rueidisaside.ClientOption{ClientOption: option}))
		readers = append(readers, func(key int) string {
			reply := db.DoCache(ctx, db.B().Get().Key(fmt.Sprint("plain", key)).Cache(), time.Hour)
			if reply.IsCacheHit() {
				atomic.AddInt64(&hits, 1)
			}
			return must(reply.ToString())
		}, func(key int) string {
			return must(aside.Get(ctx, time.Hour, fmt.Sprint("aside", key),
				func(context.Context, string) (string, error) { return latest(key), nil }))
		})
	}
	for _, read := range readers {
		counts = append(counts, repeat(func(key int) { read(key) }))
	}
	for input := bufio.NewScanner(os.Stdin); input.Scan(); {
		for i, n := range counts {
			goal := atomic.LoadInt64(n) + 3
			await(fmt.Sprint("no progress of count ", i), func() bool { return atomic.LoadInt64(n) >= goal })
		}
		writing.Lock()
		for i, read := range readers {
			for key := range versions {
				await(fmt.Sprint("reader ", i, " keeps an old value of key ", key),
					func() bool { return read(key) == latest(key) })
			}
		}
		writing.Unlock()
		fmt.Println(atomic.LoadInt64(&hits), "hits,", atomic.LoadInt64(counts[1]), "writes,",
			atomic.LoadInt64(counts[2])+atomic.LoadInt64(counts[3]), "locks")
	}
}
