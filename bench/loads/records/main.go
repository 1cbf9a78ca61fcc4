// The load of `run.py storage`: it writes values that compress as real ones do, and prints its
// results as JSON. Any refused request ends it with an error.
//
//	fill    SET the keys in order, each once
//	set     SET random keys
//	queue   RPOP and LPUSH on one list
package main

import (
	"bufio"
	"encoding/json"
	"flag"
	"fmt"
	"log"
	"math"
	"math/rand"
	"net"
	"os"
	"sort"
	"strconv"
	"sync"
	"sync/atomic"
	"time"
)

const replyTimeout = time.Minute

var (
	address  = flag.String("to", "127.0.0.1:6379", "the server")
	values   = flag.String("values", "jobs", "jobs, a number of random bytes, or a file of paragraphs")
	count    = flag.Int64("count", math.MaxInt64/2, "stop after this number of values")
	duration = flag.Duration("duration", time.Hour, "stop after this time")
	nKeys    = flag.Int64("keys", 100_000, "set: the number of keys")
	stride   = flag.Int64("stride", 1, "fill: the distance between two keys")
	nClients = flag.Int("clients", 8, "connections")
	pipeline = flag.Int64("pipeline", 32, "values that a client sends at once")
	pause    = flag.Duration("pause", 0, "the mean pause of a client before it sends")
)

var nClaimed atomic.Int64 // values that the clients have begun to send

type client struct {
	conn    net.Conn
	in      *bufio.Reader
	out     []byte
	random  *rand.Rand
	value   source
	nValues int64
	nBytes  int64 // of keys and values
	waitsMs []float64
}

func check(err error) {
	if err != nil {
		log.Fatal(err)
	}
}

func (c *client) encode(words ...[]byte) {
	c.out = append(c.out, '*', byte('0'+len(words)), '\r', '\n')
	for _, word := range words {
		c.out = strconv.AppendInt(append(c.out, '$'), int64(len(word)), 10)
		c.out = append(append(append(c.out, "\r\n"...), word...), "\r\n"...)
	}
}

// add encodes the requests for the nth value, and returns their number.
func (c *client) add(load string, n int64) int {
	key, value, nRequests := []byte("queue"), c.value(), 1
	if load == "queue" {
		c.encode([]byte("RPOP"), key)
		c.encode([]byte("LPUSH"), key, value)
		nRequests++
	} else {
		if n *= *stride; load == "set" {
			n = c.random.Int63n(*nKeys)
		}
		key = []byte(fmt.Sprintf("key:%012d", n))
		c.encode([]byte("SET"), key, value)
	}
	c.nValues++
	c.nBytes += int64(len(key) + len(value))
	return nRequests
}

func (c *client) skipReply() {
	line, err := c.in.ReadSlice('\n')
	check(err)
	if line[0] == '-' {
		log.Fatalf("%s has refused a request: %s", *address, line)
	}
	if line[0] == '$' && line[1] != '-' {
		size, err := strconv.Atoi(string(line[1 : len(line)-2]))
		check(err)
		_, err = c.in.Discard(size + 2)
		check(err)
	}
}

func (c *client) run(load string, end time.Time) {
	for time.Now().Before(end) {
		time.Sleep(time.Duration(c.random.ExpFloat64() * float64(*pause)))
		limit, nRequests := nClaimed.Add(*pipeline), 0
		c.out = c.out[:0]
		for n := limit - *pipeline; n < limit && n < *count; n++ {
			nRequests += c.add(load, n)
		}
		if nRequests == 0 {
			return
		}
		sent := time.Now()
		check(c.conn.SetDeadline(sent.Add(replyTimeout)))
		_, err := c.conn.Write(c.out)
		check(err)
		for i := 0; i < nRequests; i++ {
			c.skipReply()
		}
		c.waitsMs = append(c.waitsMs, time.Since(sent).Seconds()*1000)
	}
}

func report(clients []*client, seconds float64) {
	results := map[string]float64{}
	var waitsMs []float64
	for _, c := range clients {
		results["rate"] += float64(c.nValues) / seconds
		results["bytes"] += float64(c.nBytes)
		waitsMs = append(waitsMs, c.waitsMs...)
	}
	if len(waitsMs) == 0 {
		log.Fatal("nothing was sent: raise -count or -duration")
	}
	sort.Float64s(waitsMs)
	results["p99"] = waitsMs[(len(waitsMs)-1)*99/100]
	results["max"] = waitsMs[len(waitsMs)-1]
	check(json.NewEncoder(os.Stdout).Encode(results))
}

func main() {
	log.SetFlags(0)
	flag.Parse()
	load := flag.Arg(0)
	if load != "fill" && load != "set" && load != "queue" {
		log.Fatal("usage: records [OPTION]... fill|set|queue")
	}
	newSource, clients := sources(*values), make([]*client, *nClients)
	for i := range clients {
		conn, err := net.Dial("tcp", *address)
		check(err)
		random := rand.New(rand.NewSource(time.Now().UnixNano() + int64(i)))
		clients[i] = &client{conn: conn, in: bufio.NewReader(conn), random: random,
			value: newSource(random)}
	}
	var running sync.WaitGroup
	start := time.Now()
	for _, c := range clients {
		running.Add(1)
		go func(c *client) {
			defer running.Done()
			c.run(load, start.Add(*duration))
		}(c)
	}
	running.Wait()
	report(clients, time.Since(start).Seconds())
}
