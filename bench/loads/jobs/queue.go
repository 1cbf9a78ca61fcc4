// The application: producers and workers of asynq, with the same settings for every store.
// Acknowledgements and runs are recorded in the memory of this process.

package main

import (
	"context"
	"errors"
	"fmt"
	"log"
	"os"
	"strconv"
	"sync/atomic"
	"time"

	"github.com/hibiken/asynq"
	"github.com/redis/go-redis/v9"
)

const (
	nProducers = 4 // each is a client with its own connections and choice of Sentinel
	nWorkers   = 8 // likewise
	nThreads   = 4 // of each producer and each worker
	timeout    = 500 * time.Millisecond
	// asynq keeps the id of a finished job this long, so a repeated Enqueue adds no second job.
	retention = 24 * time.Hour
	keyPrefix = "asynq:{default}:"
)

type queue struct {
	producers []*asynq.Client
	observer  redis.UniversalClient
	waits     []time.Duration // for each job: from the first Enqueue to the acknowledgement
	runs      []int32         // for each job; atomic
}

// libraryLog has the logger interfaces of asynq and go-redis.
type libraryLog struct{ *log.Logger }

var messages libraryLog

func (l libraryLog) Debug(...any)     {}
func (l libraryLog) Info(...any)      {}
func (l libraryLog) Warn(all ...any)  { l.Print(all...) }
func (l libraryLog) Error(all ...any) { l.Print(all...) }
func (l libraryLog) Printf(_ context.Context, format string, all ...any) {
	l.Logger.Printf(format, all...)
}

func openLibraryLog(path string) error {
	file, err := os.Create(path)
	if err != nil {
		return err
	}
	messages = libraryLog{log.New(file, "", log.Lmicroseconds|log.LUTC)}
	redis.SetLogger(messages)
	return nil
}

// startQueue starts the workers, which run until the process exits.
func startQueue(masterName string, sentinels []string, nJobs int) (*queue, error) {
	store := asynq.RedisFailoverClientOpt{
		MasterName: masterName, SentinelAddrs: sentinels,
		DialTimeout: timeout, ReadTimeout: timeout, WriteTimeout: timeout,
	}
	q := &queue{
		observer: store.MakeRedisClient().(redis.UniversalClient),
		waits:    make([]time.Duration, nJobs),
		runs:     make([]int32, nJobs),
	}
	for range nProducers {
		q.producers = append(q.producers, asynq.NewClient(store))
	}
	for range nWorkers {
		worker := asynq.NewServer(store, asynq.Config{
			Concurrency: nThreads, Logger: messages,
			RetryDelayFunc: func(int, error, *asynq.Task) time.Duration { return time.Second },
		})
		if err := worker.Start(asynq.HandlerFunc(q.runJob)); err != nil {
			return nil, fmt.Errorf("cannot start a worker: %w", err)
		}
		// A worker sleeps for 1 s when the queue is empty; they must not all sleep at once.
		time.Sleep(time.Second / nWorkers)
	}
	return q, nil
}

func (q *queue) runJob(_ context.Context, task *asynq.Task) error {
	job, err := strconv.Atoi(string(task.Payload()))
	if err != nil || job < 0 || job >= len(q.runs) {
		log.Fatalf("a worker got the job %q, which nobody enqueued", task.Payload())
	}
	atomic.AddInt32(&q.runs[job], 1)
	return nil
}

// enqueue repeats Enqueue until the store acknowledges the job, or replies that it has it.
func (q *queue) enqueue(producer *asynq.Client, job int) error {
	id := strconv.Itoa(job)
	task := asynq.NewTask("count", []byte(id), asynq.TaskID(id), asynq.Retention(retention))
	start := time.Now()
	err := await(waitLimit, func() error {
		_, err := producer.Enqueue(task)
		if err == nil || errors.Is(err, asynq.ErrTaskIDConflict) {
			return nil
		}
		err = fmt.Errorf("cannot enqueue job %d: %w", job, err)
		messages.Print(err)
		return err
	})
	q.waits[job] = time.Since(start)
	return err
}

// enqueueAll enqueues the jobs from first to before end, which are due evenly over `length`.
// Each thread has its own share, and catches up after a pause.
func (q *queue) enqueueAll(first, end int, length time.Duration) error {
	const n = nProducers * nThreads
	start, interval := time.Now(), length/time.Duration(end-first)
	results := make(chan error, n)
	for i := range n {
		go func(i int) {
			var err error
			for job := first + i; job < end && err == nil; job += n {
				time.Sleep(time.Until(start.Add(interval * time.Duration(job-first))))
				err = q.enqueue(q.producers[i%nProducers], job)
			}
			results <- err
		}(i)
	}
	for range n {
		if err := <-results; err != nil {
			return err
		}
	}
	return nil
}

// countQueued counts the jobs that wait for a worker, and all that asynq has not finished.
// It needs a transaction, as jobs move between these keys.
func (q *queue) countQueued() (nPending, nUnfinished int64, err error) {
	ctx, transaction := context.Background(), q.observer.TxPipeline()
	pending := transaction.LLen(ctx, keyPrefix+"pending")
	active := transaction.LLen(ctx, keyPrefix+"active")
	retry := transaction.ZCard(ctx, keyPrefix+"retry")
	if _, err := transaction.Exec(ctx); err != nil {
		return 0, 0, fmt.Errorf("cannot count the jobs in the queue: %w", err)
	}
	return pending.Val(), pending.Val() + active.Val() + retry.Val(), nil
}

// countRun counts the jobs that have run at least once.
func (q *queue) countRun() (n int) {
	for job := range q.runs {
		if atomic.LoadInt32(&q.runs[job]) > 0 {
			n++
		}
	}
	return n
}

// outcome must not be called while enqueueAll runs.
func (q *queue) outcome(job int) (wait time.Duration, nRuns int32) {
	return q.waits[job], atomic.LoadInt32(&q.runs[job])
}
