// Tour and load (../README.md) with go-redis.
package main

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"flag"
	"fmt"
	"os"
	"strings"
	"time"

	"github.com/redis/go-redis/v9"
)

// options are the flags and addresses of the command line.
type options struct {
	resp      int
	cluster   bool
	sentinel  bool
	db        int
	parts     []string
	stopFile  string
	addresses []string
}

func (o *options) has(part string) bool {
	for _, p := range o.parts {
		if p == part {
			return true
		}
	}
	return false
}

// Password and CA come from the same variables as for concordctl.
var password = os.Getenv("CONCORDKV_PASSWORD")

func tlsConfig() *tls.Config {
	path := os.Getenv("CONCORDKV_CACERT")
	if path == "" {
		return nil
	}
	roots := x509.NewCertPool()
	if pem, err := os.ReadFile(path); err != nil || !roots.AppendCertsFromPEM(pem) {
		die("cannot read certificates from %s", path)
	}
	return &tls.Config{RootCAs: roots}
}

// connect creates a client of one node. The library must not retry, because INCR is
// counted.
func (o *options) connect(address string) *redis.Client {
	return redis.NewClient(&redis.Options{
		Addr:        address,
		DB:          o.db,
		Password:    password,
		TLSConfig:   tlsConfig(),
		Protocol:    o.resp,
		MaxRetries:  -1,
		DialTimeout: 5 * time.Second,
		ReadTimeout: 20 * time.Second,
	})
}

// connectCluster creates a client that follows CLUSTER SLOTS and MOVED.
func (o *options) connectCluster() *redis.ClusterClient {
	return redis.NewClusterClient(&redis.ClusterOptions{
		Addrs:       o.addresses,
		Password:    password,
		TLSConfig:   tlsConfig(),
		Protocol:    o.resp,
		ReadTimeout: 20 * time.Second,
	})
}

// connectSentinel creates a client that follows the leader. Every node is a Sentinel.
func (o *options) connectSentinel() *redis.Client {
	return redis.NewFailoverClient(&redis.FailoverOptions{
		MasterName:       "concordkv",
		SentinelPassword: password,
		SentinelAddrs:    o.addresses,
		DB:               o.db,
		Password:         password,
		TLSConfig:        tlsConfig(),
		Protocol:         o.resp,
		MaxRetries:       -1,
		DialTimeout:      5 * time.Second,
		ReadTimeout:      20 * time.Second,
	})
}

func die(format string, args ...interface{}) {
	fmt.Printf(format+"\n", args...)
	os.Exit(1)
}

func main() {
	const loadDB = 5
	const all = "session,strings,pipeline,scan,expiry,transaction"
	var o options

	if len(os.Args) < 2 {
		die("usage: client tour|load|frozen|killed [flags] HOST:PORT...")
	}
	flags := flag.NewFlagSet("client", flag.ExitOnError)
	flags.IntVar(&o.resp, "resp", 2, "protocol version, 2 or 3")
	flags.BoolVar(&o.cluster, "cluster", false, "use the cluster's client")
	flags.BoolVar(&o.sentinel, "sentinel", false, "use the client for Sentinel")
	parts := flags.String("parts", all, "what to do")
	flags.StringVar(&o.stopFile, "stop", "", "the load ends once it exists")
	if err := flags.Parse(os.Args[2:]); err != nil {
		die("%v", err)
	}
	o.parts = strings.Split(*parts, ",")
	o.addresses = flags.Args()
	if os.Args[1] == "version" {
		fmt.Printf("go-redis %s\n", redis.Version())
		return
	}
	if len(o.addresses) == 0 {
		die("no address")
	}
	ctx := context.Background()
	switch os.Args[1] {
	case "tour":
		runTour(ctx, &o)
	case "load":
		o.db = loadDB
		runLoad(ctx, &o)
	case "frozen":
		runFrozen(ctx, &o)
	case "killed":
		runKilled(ctx, &o)
	default:
		die("no '%s'; there are version, tour, load, frozen and killed", os.Args[1])
	}
}
