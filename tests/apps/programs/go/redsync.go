// redsync: three clients compete for a lock.
package main

import (
	"errors"
	"fmt"
	"time"

	"github.com/go-redsync/redsync/v4"
	"github.com/go-redsync/redsync/v4/redis/goredis/v9"
	"github.com/redis/go-redis/v9"
)

const lease = time.Hour

func connect(db int) *redis.Client {
	if url != "" {
		return redis.NewClient(must(redis.ParseURL(fmt.Sprint(url, "/", db))))
	}
	client := redis.NewFailoverClient(&redis.FailoverOptions{
		MasterName: "concordkv", SentinelAddrs: nodes, DB: db, ReadTimeout: 10 * time.Second,
		MaxRetries: -1, // a repeated command would count twice, or miss its own lock
	})
	return client
}

// refusal turns the error for the lock of another client into a result.
func refusal(err error) (bool, error) {
	if _, ok := errors.AsType[*redsync.ErrTaken](err); ok {
		return false, nil
	}
	return err == nil, err
}

// answered runs an operation that needs the lock, and reports whether a node replied.
func (c client) answered(name string, operation func() (bool, error)) bool {
	_, err := operation()
	owned, err := refusal(err)
	if err != nil {
		c.note("error", name, err)
	} else if !owned {
		c.note("lost", name)
	}
	return err == nil
}

func redsyncLoad() {
	locks := redsync.New(goredis.NewPool(connect(9))) // one pool, not one for each node
	clients(3, func(c client, _ int) {
		name := state()
		lock := locks.NewMutex(name, redsync.WithExpiry(lease), redsync.WithTries(1))
		if ok, _ := c.attempt(name, func() (bool, error) { return refusal(lock.Lock()) }); !ok {
			return
		}
		c.note("enter", name)
		c.hold(name)
		for !c.answered(name, lock.Extend) {
			time.Sleep(pause)
		}
		c.note("leave", name)
		c.answered(name, lock.Unlock)
	})
}
