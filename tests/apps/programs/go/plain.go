// go-redis without a framework, for bench/measure/outages.py.
package main

import (
	"context"
	"fmt"
	"os"
	"time"
)

func plainLoad() {
	db, c := connect(15), client(fmt.Sprint(os.Getpid()))
	// Fill the pool, as in a busy application: a retry then needs no new connection.
	for range 4 {
		go db.BRPop(context.Background(), time.Second, "empty")
	}
	clients(1, func(_ client, i int) {
		key := fmt.Sprintf("%s-%d", c, i)
		c.attempt(key, func() (bool, error) {
			if i%2 == 1 {
				return true, db.LPush(context.Background(), "jobs", key).Err()
			}
			return true, db.HIncrBy(context.Background(), "writes", key, 1).Err()
		})
	})
}

func plainWorker() {
	db := connect(15)
	for {
		if job, err := db.BRPop(context.Background(), 2*time.Second, "jobs").Result(); err == nil {
			client("worker").note("ran", job[1])
		} else {
			time.Sleep(pause)
		}
	}
}
