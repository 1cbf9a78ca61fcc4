package main

import (
	"context"
	"fmt"
	"strconv"
	"strings"
	"syscall"
	"time"

	"github.com/redis/go-redis/v9"
)

// connectQuickCluster has the settings of examples/DIRECT.md.
func connectQuickCluster(nodes []string) *redis.ClusterClient {
	client := redis.NewClusterClient(&redis.ClusterOptions{
		Addrs: nodes, Password: password, TLSConfig: tlsConfig(),
		DialTimeout: time.Second, DialerRetries: 1, ReadTimeout: 6 * time.Second,
	})
	return client
}

// runKilled kills the leader, and prints the milliseconds until the writers of a cluster
// client have written again.
func runKilled(ctx context.Context, o *options) {
	const nWriters = 8
	client := connectQuickCluster(o.addresses)
	inParallel(nWriters, func(int) { write(ctx, client) })
	info := o.connectSentinel().InfoMap(ctx, "server")
	pid, err := strconv.Atoi(strings.TrimSpace(info.Item("Server", "process_id")))
	if err != nil || pid < 2 || syscall.Kill(pid, syscall.SIGKILL) != nil {
		die("cannot kill the leader: %v", info)
	}
	begin := time.Now()
	inParallel(nWriters, func(int) { write(ctx, client) })
	fmt.Println(time.Since(begin).Milliseconds())
}
