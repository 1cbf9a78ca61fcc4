package main

import (
	"bytes"
	"fmt"
	"log"
	"math/rand"
	"os"
	"strconv"
	"time"
)

// A source returns the next value, which is valid until its next call.
type source func() []byte

var jobClasses = [...]string{"DeliverMail", "ResizeImage", "SyncAccount", "CallWebhook", "IndexDocument"}

// A job as Rails gives it to Sidekiq. Only the class, the ids and the times vary.
const jobFormat = `{"class":"Jobs::%s","queue":"default","retry":true,` +
	`"args":[{"job_id":"%x","priority":null,"arguments":[{"record":"app://shop/Order/%d"},%d],` +
	`"executions":0,"errors":{},"locale":"en","timezone":"UTC"}],` +
	`"jid":"%x","created_at":%d,"enqueued_at":%d}`

func jobs(random *rand.Rand) source {
	var text bytes.Buffer
	ids := make([]byte, 16+12)
	return func() []byte {
		random.Read(ids)
		text.Reset()
		now := time.Now().UnixMicro()
		fmt.Fprintf(&text, jobFormat, jobClasses[random.Intn(len(jobClasses))], ids[:16],
			random.Intn(10_000_000), random.Intn(100_000), ids[16:], now, now)
		return text.Bytes()
	}
}

// sources interprets the option -values. Each client makes its own source with the result.
func sources(kind string) func(*rand.Rand) source {
	if kind == "jobs" {
		return jobs
	}
	if size, err := strconv.ParseUint(kind, 10, 24); err == nil {
		return func(random *rand.Rand) source {
			value := make([]byte, size)
			return func() []byte {
				random.Read(value)
				return value
			}
		}
	}
	text, err := os.ReadFile(kind)
	if err != nil {
		log.Fatal(err)
	}
	paragraphs := bytes.Split(bytes.TrimSpace(text), []byte("\n\n"))
	return func(random *rand.Rand) source {
		return func() []byte { return paragraphs[random.Intn(len(paragraphs))] }
	}
}
