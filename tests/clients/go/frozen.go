package main

import (
	"context"
	"crypto/tls"
	"fmt"
	"net"
	"strconv"
	"strings"
	"sync"
	"syscall"
	"time"

	"github.com/redis/go-redis/v9"
)

// connectQuick has the settings of examples/DIRECT.md.
func connectQuick(nodes []string) *redis.Client {
	const limit = 400 * time.Millisecond
	dialer := &net.Dialer{Timeout: limit} // DialTimeout would also end the search for a Sentinel
	dial := dialer.DialContext
	if config := tlsConfig(); config != nil {
		dial = (&tls.Dialer{NetDialer: dialer, Config: config}).DialContext
	}
	client := redis.NewFailoverClient(&redis.FailoverOptions{
		MasterName: "concordkv", SentinelAddrs: nodes,
		Password: password, SentinelPassword: password,
		Dialer: dial, ReadTimeout: limit, WriteTimeout: limit,
		DialerRetries:   1,     // else a frozen node is dialed five times
		ConnMaxIdleTime: limit, // else each idle connection must time out
		MaxRetries:      -1,    // else each timeout counts four times
	})
	return client
}

// write repeats a write until it is acknowledged.
func write(ctx context.Context, client redis.Cmdable) {
	end := time.Now().Add(pollMax)
	for client.Set(ctx, "frozen", "x", 0).Err() != nil {
		if time.Now().After(end) {
			die("no write is acknowledged")
		}
		time.Sleep(10 * time.Millisecond)
	}
}

func inParallel(n int, f func(i int)) {
	var all sync.WaitGroup
	for i := range n {
		all.Go(func() { f(i) })
	}
	all.Wait()
}

// runFrozen stops the process of the leader, and prints the milliseconds until all
// clients have written again. Each node is the first Sentinel of two clients with
// several idle connections; one of them has one writer, the other several.
func runFrozen(ctx context.Context, o *options) {
	const nWriters = 8
	var clients, writers []*redis.Client
	for i := 0; i < 2*len(o.addresses); i++ {
		client := connectQuick(o.addresses[i/2 : i/2+1])
		write(ctx, client)
		clients = append(clients, client)
		for k := 0; k <= i%2*nWriters; k++ {
			writers = append(writers, client)
		}
	}
	inParallel(nWriters*len(clients), func(i int) { write(ctx, clients[i%len(clients)]) })
	info := o.connectSentinel().InfoMap(ctx, "server")
	pid, err := strconv.Atoi(strings.TrimSpace(info.Item("Server", "process_id")))
	if err != nil || pid < 2 || syscall.Kill(pid, syscall.SIGSTOP) != nil {
		die("cannot stop the leader: %v", info)
	}
	begin := time.Now()
	inParallel(len(writers), func(i int) { write(ctx, writers[i]) })
	fmt.Println(time.Since(begin).Milliseconds())
	_ = syscall.Kill(pid, syscall.SIGCONT)
}
