// Elect one leader among the processes that use the same key. See ../../README.md.
package main

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"log"
	"os"
	"os/signal"
	"syscall"
	"time"

	"concordkv/examples/cluster"
	"github.com/redis/go-redis/v9"
)

const lease = 10 * time.Second

// ErrNotLeading means that another candidate leads, or may.
var ErrNotLeading = errors.New("not leading")

// An Election is the part that one candidate takes in it.
type Election struct {
	cluster   *cluster.Cluster
	key, name string
	revision  int64 // of this candidate's last write of the key
}

// Campaign waits until this candidate leads. It returns its fence, which exceeds all earlier ones.
func (e *Election) Campaign(ctx context.Context) (fence int64, err error) {
	for {
		if err = e.awaitVacancy(ctx); err == nil {
			err = e.write(ctx, "NX")
		}
		if err != ErrNotLeading && err != cluster.ErrCompacted && err != cluster.ErrUnavailable {
			return e.revision, err
		}
	}
}

// Renew extends the lease. After any error, the candidate must stop leading.
func (e *Election) Renew(ctx context.Context) error {
	return e.write(ctx, "IFREV", e.revision)
}

// Resign lets the next candidate lead before the lease expires.
func (e *Election) Resign(ctx context.Context) error {
	if e.revision == 0 {
		return nil
	}
	return e.cluster.Call(ctx, "DELEX", e.key, "IFREV", e.revision).Err()
}

func (e *Election) awaitVacancy(ctx context.Context) error {
	for {
		// The revision comes first, so that no deletion is missed.
		revision, err := e.cluster.Call(ctx, "REVISION").Int64()
		if err != nil {
			return err
		}
		if isTaken, err := e.cluster.Call(ctx, "EXISTS", e.key).Bool(); err != nil || !isTaken {
			return err
		}
		err = e.cluster.Call(ctx, "CHANGES", e.key, "AFTER", revision, "BLOCK", cluster.BlockMs).Err()
		if err != nil {
			return err
		}
	}
}

func (e *Election) write(ctx context.Context, condition ...any) error {
	// Without the token, a second try would fail because the first has succeeded.
	token, start := make([]byte, 16), time.Now()
	if _, err := rand.Read(token); err != nil {
		return err
	}
	var revision *redis.Cmd
	err := e.cluster.Run(ctx, func(node *redis.Client) error {
		pipe := node.TxPipeline()
		pipe.Do(ctx, "ONCE", token)
		pipe.Do(ctx, append([]any{"SET", e.key, e.name, "PX", lease.Milliseconds()}, condition...)...)
		revision = pipe.Do(ctx, "REVISION", e.key)
		_, err := pipe.Exec(ctx)
		return err
	})
	if err == nil {
		e.revision, err = revision.Int64()
	}
	// A late reply can be that of a lease that has expired.
	if err == redis.Nil || (err == nil && time.Since(start) >= lease) {
		return ErrNotLeading
	}
	return err
}

func main() {
	if len(os.Args) < 4 {
		log.Fatal("usage: election KEY NAME HOST:PORT...")
	}
	c, err := cluster.New(os.Args[3:])
	if err != nil {
		log.Fatal(err)
	}
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer stop()
	election := Election{cluster: c, key: os.Args[1], name: os.Args[2]}
	for ctx.Err() == nil {
		fence, err := election.Campaign(ctx)
		if ctx.Err() != nil {
			break
		} else if err != nil {
			log.Fatal(err)
		}
		fmt.Println("leading with fence", fence)
		for election.Renew(ctx) == nil {
			time.Sleep(time.Second) // Do a step of the work here, and send the fence with its writes.
		}
		fmt.Println("no longer leading")
	}
	if err := election.Resign(context.Background()); err != nil {
		log.Fatal(err)
	}
}
