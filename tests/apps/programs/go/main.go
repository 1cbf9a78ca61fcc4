// The applications in Go. The argument names one, or one of its roles.
// This file has what they share: the addresses, the journal and the state (../../README.md).
package main

import (
	"fmt"
	"log"
	"os"
	"strings"
	"time"
)

const (
	pause        = 50 * time.Millisecond
	backlogPause = time.Second
)

var (
	url     = os.Getenv("APP_URL") // of a gateway; empty: the program connects to nodes
	nodes   = strings.Split(os.Getenv("APP_NODES"), ",")
	dir     = os.Getenv("APP_DIR")
	journal = must(os.OpenFile(dir+"/journal", os.O_WRONLY|os.O_APPEND, 0))
)

func check(err error) {
	if err != nil {
		log.Fatal(err)
	}
}

func must[T any](value T, err error) T {
	check(err)
	return value
}

// A client is the name of a goroutine in the journal.
type client string

func (c client) note(event string, key any, value ...any) {
	text := strings.Join(strings.Fields(fmt.Sprint(value...)), " ")
	must(fmt.Fprintln(journal, event, c, key, text))
}

// attempt records an operation and its result.
func (c client) attempt(key any, operation func() (bool, error)) (bool, error) {
	c.note("try", key)
	begin := time.Now()
	ok, err := operation()
	// After 3 s, go-redis by default repeats a request without reporting it.
	if took := time.Since(begin); took > time.Second {
		log.Printf("the request for %v took %v", key, took)
	}
	switch {
	case err != nil:
		c.note("error", key, err)
	case ok:
		c.note("ok", key)
	default:
		c.note("no", key)
	}
	return ok, err
}

func state() string {
	return must(os.Readlink(dir + "/state"))
}

// hold waits until the state changes, if name is a state that asks for it.
func (c client) hold(name string) {
	if strings.HasPrefix(name, "hold") {
		c.note("hold", name)
		for state() == name {
			time.Sleep(pause)
		}
	}
}

// clients calls step with 0, 1 and so on in each of n goroutines. It does not return.
func clients(n int, step func(c client, i int)) {
	for id := range n {
		go func(c client) {
			for i := 0; ; i++ {
				step(c, i)
				time.Sleep(pause)
			}
		}(client(fmt.Sprint(id)))
	}
	select {}
}

func main() {
	map[string]func(){
		"asynq": asynqLoad, "asynq-worker": asynqWorker, "asynq-tour": asynqTour,
		"asynq-queue": asynqQueue, "asynq-drain": asynqDrain,
		"redsync": redsyncLoad, "redis_rate": rateLoad, "rueidis": rueidisLoad,
	}[os.Args[1]]()
}
