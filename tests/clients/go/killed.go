package main

import (
	"context"
	"crypto/tls"
	"fmt"
	"net"
	"strconv"
	"strings"
	"syscall"
	"time"

	"github.com/redis/go-redis/v9"
)

// connectReloading has the settings of examples/DIRECT.md. Without them, the library keeps
// the address of a dead master until its map of slots is 60 s old.
func connectReloading(nodes []string) *redis.ClusterClient {
	config := tlsConfig()
	var client *redis.ClusterClient
	dial := func(ctx context.Context, network, address string) (c net.Conn, err error) {
		dialer := &net.Dialer{Timeout: time.Second}
		if config == nil {
			c, err = dialer.DialContext(ctx, network, address)
		} else {
			c, err = tls.DialWithDialer(dialer, network, address, config)
		}
		if err != nil {
			client.ReloadState(ctx)
		}
		return c, err
	}
	client = redis.NewClusterClient(&redis.ClusterOptions{
		Addrs: nodes, Password: password, Dialer: dial, DialerRetries: 1, ReadTimeout: 6 * time.Second,
	})
	return client
}

// runKilled kills the leader, and prints the milliseconds until the writers of a cluster
// client have written again.
func runKilled(ctx context.Context, o *options) {
	const nWriters = 8
	client := connectReloading(o.addresses)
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
