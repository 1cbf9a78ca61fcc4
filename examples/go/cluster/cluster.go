// Package cluster repeats a request on the next node until one answers. See ../../README.md.
package cluster

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"log"
	"os"
	"time"

	"github.com/redis/go-redis/v9"
)

const (
	// BlockMs is the longest wait that a request may ask for.
	BlockMs = 1000
	// Short, to leave a frozen node soon.
	timeout = 2 * time.Second
	// Well below the 60 s for which a token of ONCE is kept.
	repeatLimit = 30 * time.Second
)

var (
	// ErrUnavailable means that no node has answered in time. A write may have taken effect.
	ErrUnavailable = errors.New("unavailable")
	// ErrCompacted means that the node does not have the changes after this revision.
	ErrCompacted = errors.New("compacted")
)

// A Cluster is for one goroutine.
type Cluster struct {
	nodes   []*redis.Client
	current int
}

// New takes at least one address. It connects only when it needs a node.
func New(addresses []string) (*Cluster, error) {
	var config *tls.Config
	if path := os.Getenv("CONCORDKV_CACERT"); path != "" {
		pem, err := os.ReadFile(path)
		if err != nil {
			return nil, err
		}
		config = &tls.Config{RootCAs: x509.NewCertPool()}
		if !config.RootCAs.AppendCertsFromPEM(pem) {
			return nil, fmt.Errorf("%s has no certificate", path)
		}
	}
	c := &Cluster{}
	for _, address := range addresses {
		c.nodes = append(c.nodes, redis.NewClient(&redis.Options{
			Addr: address, Password: os.Getenv("CONCORDKV_PASSWORD"), TLSConfig: config,
			DialTimeout: timeout, ReadTimeout: timeout, MaxRetries: -1,
		}))
	}
	return c, nil
}

func isTransient(err error) bool {
	var reply redis.Error
	return !errors.As(err, &reply) || redis.HasErrorPrefix(err, "UNKNOWN") ||
		redis.HasErrorPrefix(err, "CLUSTERDOWN") || redis.HasErrorPrefix(err, "LOADING")
}

// Run calls request with the client of a node. It must be safe to repeat: a read, or a write
// with ONCE and a token that was chosen before.
func (c *Cluster) Run(ctx context.Context, request func(node *redis.Client) error) error {
	for end := time.Now().Add(repeatLimit); time.Now().Before(end); {
		err := request(c.nodes[c.current])
		switch {
		case err == nil:
			return nil
		case ctx.Err() != nil:
			return ctx.Err()
		case redis.HasErrorPrefix(err, "COMPACTED"):
			return ErrCompacted
		case !isTransient(err):
			return err
		}
		log.Print("trying the next node: ", err)
		c.current = (c.current + 1) % len(c.nodes)
		time.Sleep(100 * time.Millisecond)
	}
	return ErrUnavailable
}

// Call runs one command.
func (c *Cluster) Call(ctx context.Context, words ...any) (reply *redis.Cmd) {
	err := c.Run(ctx, func(node *redis.Client) error {
		reply = node.Do(ctx, words...)
		return reply.Err()
	})
	reply.SetErr(err)
	return reply
}
