// asynq: a producer, a worker and a tour; a producer and workers for a large backlog.
package main

import (
	"context"
	"errors"
	"fmt"
	"log"
	"os"
	"strconv"
	"sync"
	"time"

	"github.com/hibiken/asynq"
)

func asynqOptions() asynq.RedisFailoverClientOpt {
	options := asynq.RedisFailoverClientOpt{
		MasterName: "concordkv", SentinelAddrs: nodes, DB: 8, ReadTimeout: 10 * time.Second,
	}
	return options
}

func asynqConnection() asynq.RedisConnOpt {
	if url != "" {
		return must(asynq.ParseRedisURI(url + "/8"))
	}
	return asynqOptions()
}

func asynqLoad() {
	producer := asynq.NewClient(asynqConnection())
	clients(1, func(c client, job int) {
		if _, err := os.Stat(dir + "/backlog"); err == nil {
			time.Sleep(backlogPause)
		}
		_, _ = c.attempt(job, func() (bool, error) {
			_, err := producer.Enqueue(asynq.NewTask("job", []byte(fmt.Sprint(job))))
			return err == nil, err
		})
	})
}

func asynqWorker() {
	mux := asynq.NewServeMux()
	mux.HandleFunc("job", func(_ context.Context, task *asynq.Task) error {
		c := client("worker")
		c.hold(state())
		time.Sleep(pause)
		c.note("ran", string(task.Payload()))
		return nil
	})
	mux.HandleFunc("echo", func(_ context.Context, task *asynq.Task) error {
		_, err := task.ResultWriter().Write(task.Payload())
		return err
	})
	// The delays of scheduled and recovered tasks are shorter than by default.
	check(asynq.NewServer(asynqConnection(), asynq.Config{
		Concurrency: 2, DelayedTaskCheckInterval: 4 * pause,
		RetryDelayFunc: func(int, error, *asynq.Task) time.Duration { return 0 },
	}).Run(mux))
}

func asynqTour() {
	inspector := asynq.NewInspector(asynqConnection())
	task := must(asynq.NewClient(asynqConnection()).Enqueue(asynq.NewTask("echo", []byte("hello")),
		asynq.ProcessIn(pause), asynq.Retention(time.Hour)))
	for task.State != asynq.TaskStateCompleted {
		time.Sleep(pause)
		task = must(inspector.GetTaskInfo(task.Queue, task.ID))
	}
	queue := must(inspector.GetQueueInfo(task.Queue))
	if string(task.Result) != "hello" || queue.Completed == 0 || queue.MemoryUsage == 0 {
		log.Fatalf("the task is %+v, and its queue %+v", task, queue)
	}
}

// asynqQueue enqueues as many jobs as the second argument says, with the default options.
func asynqQueue() {
	const nThreads = 64
	nJobs := must(strconv.Atoi(os.Args[2]))
	producer := asynq.NewClient(asynqConnection())
	var threads sync.WaitGroup
	threads.Add(nThreads)
	for first := range nThreads {
		go func(job int) {
			defer threads.Done()
			for ; job < nJobs; job += nThreads {
				id := fmt.Sprint(job)
				_, err := producer.Enqueue(asynq.NewTask("job", []byte(id)), asynq.TaskID(id))
				// A conflict means that go-redis has repeated the request.
				if !errors.Is(err, asynq.ErrTaskIDConflict) {
					check(err)
				}
			}
		}(first)
	}
	threads.Wait()
}

// asynqDrain runs as many servers as the second argument says: each fetches one job at a time.
func asynqDrain() {
	handler := asynq.HandlerFunc(func(_ context.Context, task *asynq.Task) error {
		client("worker").note("ran", string(task.Payload()))
		return nil
	})
	for n := must(strconv.Atoi(os.Args[2])); n > 0; n-- {
		config := asynq.Config{Concurrency: 4, LogLevel: asynq.WarnLevel}
		check(asynq.NewServer(asynqConnection(), config).Start(handler))
	}
	select {}
}
