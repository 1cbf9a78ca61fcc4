// The load `fill` of bench/loads/records, for etcd: it writes job records to the same keys.
// Any failed request ends it with an error.
package main

import (
	"context"
	"flag"
	"fmt"
	"log"
	"math/rand"
	"sync"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"
)

const nClients, timeLimit = 32, 20 * time.Minute

var (
	address = flag.String("to", "127.0.0.1:2379", "the server")
	count   = flag.Uint("count", 1, "the number of keys")
	stride  = flag.Uint("stride", 1, "the distance between two keys")
	batch   = flag.Uint("pipeline", 1, "the keys of one transaction, at most 128")
)

func fill(ctx context.Context, etcd *clientv3.Client, client uint) {
	value, size := jobs(rand.New(rand.NewSource(rand.Int63()))), max(*batch, 1)
	for first := client * size; first < *count; first += nClients * size {
		var puts []clientv3.Op
		for n := first; n < min(first+size, *count); n++ {
			puts = append(puts, clientv3.OpPut(fmt.Sprintf("key:%012d", *stride*n), string(value())))
		}
		if _, err := etcd.Txn(ctx).Then(puts...).Commit(); err != nil {
			log.Fatal(err)
		}
	}
}

func main() {
	flag.Parse()
	ctx, cancel := context.WithTimeout(context.Background(), timeLimit)
	defer cancel()
	etcd, err := clientv3.NewFromURL(*address)
	if err != nil {
		log.Fatal(err)
	}
	var running sync.WaitGroup
	for client := range uint(nClients) {
		running.Go(func() { fill(ctx, etcd, client) })
	}
	running.Wait()
}
