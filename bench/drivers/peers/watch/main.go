// The load of bench/measure/revisions.py: one client writes a key, and many watch its prefix.
// The next write follows when all watchers have the value and the servers are idle. It prints
// medians as JSON: the time from sending a write until a watcher has it, and until the last has.
// Every failure ends the program.
//
//	concordkv     each watcher repeats CHANGES on its own connection
//	etcd          each watcher has its own client of etcd's library
//	etcd-shared   all watchers share one such client, and so one stream
package main

import (
	"bufio"
	"context"
	"flag"
	"fmt"
	"log"
	"net"
	"slices"
	"strconv"
	"strings"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"
	"go.uber.org/zap"
)

const (
	prefix   = "watched/"
	key      = prefix + "key"
	nWarmUps = 3
	// The time that a run may take beyond its duration.
	timeLimit = 60 * time.Second
)

var (
	writeTo   = flag.String("to", "", "the node of the client that writes")
	watchAt   = flag.String("at", "", "the node of the watchers")
	nWatchers = flag.Int("watchers", 1, "the number of watchers")
	duration  = flag.Duration("duration", time.Second, "the time to measure")
)

type store struct {
	put func(value string)
	// watch adds a watcher. Its result waits for the next value.
	watch func() (next func() string)
}

func must[T any](result T, err error) T {
	if err != nil {
		log.Fatal(err)
	}
	return result
}

// receive appends the strings and numbers of a reply, none of which has a line break.
func receive(in *bufio.Reader, words []string) []string {
	line := strings.TrimSpace(must(in.ReadString('\n')))
	switch {
	case line[0] == '-' || line[1:] == "-1":
		log.Fatalf("unexpected reply %q", line)
	case line[0] == '$':
		return append(words, strings.TrimSpace(must(in.ReadString('\n'))))
	case line[0] == '*':
		for range must(strconv.Atoi(line[1:])) {
			words = receive(in, words)
		}
		return words
	}
	return append(words, line[1:])
}

// connect returns a function that sends an inline command and receives its reply.
func connect(address string) func(command string) []string {
	c := must(net.Dial("tcp", address))
	in := bufio.NewReader(c)
	return func(command string) []string {
		must(c.Write([]byte(command + "\r\n")))
		return receive(in, nil)
	}
}

func concordkv() store {
	writer := connect(*writeTo)
	return store{
		put: func(value string) { writer("SET " + key + " " + value) },
		watch: func() func() string {
			call := connect(*watchAt)
			revision := call("REVISION")[0]
			return func() string {
				for {
					words := call("CHANGES " + prefix + " AFTER " + revision + " BLOCK 0 WITHVALUES")
					if revision = words[0]; len(words) > 1 {
						return words[len(words)-1]
					}
				}
			}
		},
	}
}

func etcd(isShared bool) store {
	open := func(address string) *clientv3.Client {
		return must(clientv3.New(clientv3.Config{Endpoints: []string{address}, Logger: zap.NewNop()}))
	}
	ctx, writer := context.Background(), open(*writeTo)
	var watcher *clientv3.Client
	return store{
		put: func(value string) { must(writer.Put(ctx, key, value)) },
		watch: func() func() string {
			if watcher == nil || !isShared {
				watcher = open(*watchAt)
			}
			responses := watcher.Watch(ctx, prefix, clientv3.WithPrefix(), clientv3.WithCreatedNotify())
			<-responses
			return func() string {
				response := <-responses
				if len(response.Events) != 1 {
					log.Fatalf("unexpected response %v", response)
				}
				return string(response.Events[0].Kv.Value)
			}
		},
	}
}

func medianMs(times []time.Duration) float64 {
	slices.Sort(times)
	return times[len(times)/2].Seconds() * 1000
}

func measure(s store) {
	arrivals := make(chan time.Time, *nWatchers)
	for range *nWatchers {
		next := s.watch()
		go func() {
			for round := 0; ; round++ {
				if value := next(); value != strconv.Itoa(round) {
					log.Fatalf("a watcher got %q instead of %d", value, round)
				}
				arrivals <- time.Now()
			}
		}()
	}
	var all, last []time.Duration
	var start time.Time
	for round := 0; round <= nWarmUps || time.Since(start) < *duration; round++ {
		if round == nWarmUps {
			all, last, start = nil, nil, time.Now()
		}
		time.Sleep(2*time.Millisecond + time.Duration(*nWatchers)*30*time.Microsecond)
		sent := time.Now()
		s.put(strconv.Itoa(round))
		for range *nWatchers {
			all = append(all, (<-arrivals).Sub(sent))
		}
		last = append(last, slices.Max(all[len(all)-*nWatchers:]))
	}
	fmt.Printf("{\"median_ms\": %f, \"last_ms\": %f}\n", medianMs(all), medianMs(last))
}

func main() {
	flag.Parse()
	log.SetFlags(0)
	time.AfterFunc(*duration+timeLimit, func() { log.Fatal("the run takes too long") })
	switch name := flag.Arg(0); name {
	case "concordkv":
		measure(concordkv())
	case "etcd", "etcd-shared":
		measure(etcd(name == "etcd-shared"))
	default:
		log.Fatalf("there is no store %q; run bench/measure/revisions.py", name)
	}
}
