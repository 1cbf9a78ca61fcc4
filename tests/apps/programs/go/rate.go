// redis_rate: three clients use up one limit after another.
package main

import (
	"context"
	"fmt"
	"math/rand"
	"sync/atomic"
	"time"

	"github.com/go-redis/redis_rate/v10"
)

const burst = 10 // LIMIT of ../../checks.py

// Every other hit is for a user whose limit is used up. A user gains one hit a day.
func rateLoad() {
	limiter := redis_rate.NewLimiter(connect(10))
	limit := redis_rate.Limit{Rate: 1, Period: 24 * time.Hour, Burst: burst}
	var newest atomic.Int64
	clients(3, func(c client, i int) {
		user := newest.Load()
		if i%2 == 1 {
			user = rand.Int63n(user + 1)
		}
		ok, err := c.attempt(user, func() (bool, error) {
			result, err := limiter.Allow(context.Background(), fmt.Sprint(user), limit)
			return err == nil && result.Allowed > 0, err
		})
		if !ok && err == nil {
			newest.CompareAndSwap(user, user+1)
		}
	})
}
