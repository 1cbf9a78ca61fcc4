// Count a visit, with go-redis. See ../README.md.
package main

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"log"
	"os"
	"time"

	"github.com/redis/go-redis/v9"
)

// trust returns a configuration for the CAs in a file; nil without a path.
func trust(path string) *tls.Config {
	if path == "" {
		return nil
	}
	pem, err := os.ReadFile(path)
	if err != nil {
		log.Fatal(err)
	}
	roots := x509.NewCertPool()
	if !roots.AppendCertsFromPEM(pem) {
		log.Fatalf("%s has no certificate", path)
	}
	return &tls.Config{RootCAs: roots}
}

// connect returns a client of the first node that answers, or nil.
func connect(ctx context.Context, addresses []string) *redis.Client {
	for _, address := range addresses {
		client := redis.NewClient(&redis.Options{
			Addr:      address,
			Password:  os.Getenv("CONCORDKV_PASSWORD"),
			TLSConfig: trust(os.Getenv("CONCORDKV_CACERT")),
			// Longer than --request-timeout-ms, so that a request outlasts a failover.
			ReadTimeout: 6 * time.Second,
			// None: without a reply, an INCR may have been executed.
			MaxRetries: -1,
		})
		err := client.Ping(ctx).Err()
		if err == nil {
			return client
		}
		log.Printf("%s: %v", address, err)
		client.Close()
	}
	return nil
}

func main() {
	ctx := context.Background()
	client := connect(ctx, os.Args[1:])
	if client == nil {
		log.Fatal("no usable node; usage: visits HOST:PORT...")
	}
	defer client.Close()
	n, err := client.Incr(ctx, "visits").Result()
	if err != nil {
		log.Fatal(err)
	}
	fmt.Println("visit", n)
}
