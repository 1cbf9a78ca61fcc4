// The load of bench/measure/jobs.py: jobs pass through asynq on a new cluster, whose
// leader fails once in each round. The program runs under `enter` of a fault driver
// ("Fault drivers" in bench/cluster/README.md), so the nodes exit with it.
//
// Progress goes to stderr. Only a complete run prints its record to stdout, as CSV with
// a line for each job, and exits with 0. The run is abandoned when stdin is closed.
package main

import (
	"bufio"
	"flag"
	"fmt"
	"io"
	"log"
	"os"
	"strings"
	"time"
)

const (
	beforeFault = 1 * time.Second
	faultHold   = 5 * time.Second // longer if there is no new leader yet
	roundLength = 8 * time.Second // over which the jobs of a round are due
	// Sentinel pauses for 30 s after the machine has stalled.
	waitLimit = 2 * time.Minute
	// asynq recovers the job of a lost reply after 60 to 120 s.
	drainLimit = 6 * time.Minute
)

// await calls check until it succeeds, and returns its last error after the limit.
func await(limit time.Duration, check func() error) error {
	end := time.Now().Add(limit)
	for {
		err := check()
		if err == nil {
			return nil
		}
		if time.Now().After(end) {
			return fmt.Errorf("%w, after %v", err, limit)
		}
		time.Sleep(50 * time.Millisecond)
	}
}

// runRound enqueues the jobs from first to before end while the leader fails. It returns
// when the cluster is healthy, all jobs are acknowledged and none is pending, so that no
// backlog is exposed to the next fault.
func runRound(c *cluster, q *queue, fault string, first, end int) error {
	enqueued := make(chan error, 1)
	go func() { enqueued <- q.enqueueAll(first, end, roundLength) }()
	time.Sleep(beforeFault)
	if err := c.failLeader(fault, faultHold); err != nil {
		return err
	}
	if err := <-enqueued; err != nil {
		return err
	}
	return await(drainLimit, func() error {
		n, _, err := q.countQueued()
		if err == nil && n > 0 {
			return fmt.Errorf("%d jobs are still pending", n)
		}
		return err
	})
}

// drain waits until asynq has no job left to run or to recover.
func drain(q *queue) error {
	var reported time.Time
	return await(drainLimit, func() error {
		_, n, err := q.countQueued()
		if err != nil || n == 0 {
			return err
		}
		if time.Since(reported) > 20*time.Second {
			fmt.Fprintf(os.Stderr, "  waiting for asynq to run or recover %d jobs\n", n)
			reported = time.Now()
		}
		return fmt.Errorf("%d jobs are still in the queue", n)
	})
}

func run(driver, masterName, sentinelPort string, nJobs int, faults []string) error {
	c, err := startCluster(driver)
	if err != nil {
		return err
	}
	q, err := startQueue(masterName, c.sentinels(sentinelPort), nJobs)
	if err != nil {
		return err
	}
	firstJob := func(round int) int { return round * nJobs / len(faults) }
	for i, fault := range faults {
		if err := runRound(c, q, fault, firstJob(i), firstJob(i+1)); err != nil {
			return fmt.Errorf("fault %d (%s): %w", i+1, fault, err)
		}
		fmt.Fprintf(os.Stderr, "  fault %2d of %d, %-10s %7d jobs acknowledged, %7d run\n",
			i+1, len(faults), fault+":", firstJob(i+1), q.countRun())
	}
	if err := drain(q); err != nil {
		return err
	}
	out := bufio.NewWriter(os.Stdout)
	fmt.Fprintln(out, "job,round,fault,wait_ms,runs")
	for i, fault := range faults {
		for job := firstJob(i); job < firstJob(i+1); job++ {
			wait, nRuns := q.outcome(job)
			fmt.Fprintf(out, "%d,%d,%s,%.1f,%d\n", job, i+1, fault, wait.Seconds()*1000, nRuns)
		}
	}
	return out.Flush()
}

func main() {
	driver := flag.String("driver", "", "the fault driver")
	masterName := flag.String("master-name", "", "the name that the Sentinels know")
	sentinelPort := flag.String("sentinel-port", "", "their port on each node")
	nJobs := flag.Int("jobs", 0, "the number of jobs")
	clientLog := flag.String("log", os.DevNull, "the file for messages of the libraries")
	flag.Parse()
	log.SetFlags(0)
	faults := strings.Fields(os.Getenv("BENCH_FAULTS"))
	if len(faults) == 0 || *nJobs < len(faults) {
		log.Fatal("no faults, or too few jobs; run bench/measure/jobs.py")
	}
	go func() {
		io.Copy(io.Discard, os.Stdin)
		os.Exit(1)
	}()
	if err := openLibraryLog(*clientLog); err != nil {
		log.Fatal(err)
	}
	if err := run(*driver, *masterName, *sentinelPort, *nJobs, faults); err != nil {
		log.Fatal(err)
	}
}
