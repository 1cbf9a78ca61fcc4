// The nodes of a fault driver, and the failure of their leader.

package main

import (
	"context"
	"errors"
	"fmt"
	"net"
	"os"
	"os/exec"
	"strconv"
	"strings"
	"time"

	"github.com/redis/go-redis/v9"
)

type cluster struct {
	driver string
	nodes  []*redis.Client
}

// drive calls the driver and returns its output.
func (c *cluster) drive(words ...string) (string, error) {
	ctx, cancel := context.WithTimeout(context.Background(), 2*waitLimit)
	defer cancel()
	command := exec.CommandContext(ctx, c.driver, words...)
	command.Stderr = os.Stderr
	out, err := command.Output()
	if err != nil {
		return "", fmt.Errorf("%s failed: %w", command, err)
	}
	return strings.TrimSpace(string(out)), nil
}

func startCluster(driver string) (*cluster, error) {
	c := &cluster{driver: driver}
	addresses, err := c.drive("up")
	if err != nil {
		return nil, err
	}
	for address := range strings.SplitSeq(addresses, ",") {
		c.nodes = append(c.nodes, redis.NewClient(&redis.Options{Addr: address, MaxRetries: -1}))
	}
	return c, nil
}

// sentinels returns the address of each node with this port.
func (c *cluster) sentinels(port string) (addresses []string) {
	for _, node := range c.nodes {
		host, _, _ := net.SplitHostPort(node.Options().Addr)
		addresses = append(addresses, net.JoinHostPort(host, port))
	}
	return addresses
}

// awaitLeader waits until exactly one node leads, and returns its number. It does not
// ask the node `except`; 0 is none.
func (c *cluster) awaitLeader(except int) (leader int, err error) {
	err = await(waitLimit, func() error {
		leader = 0
		for i, node := range c.nodes {
			if i+1 == except {
				continue
			}
			role, err := node.Do(context.Background(), "ROLE").Slice()
			if err != nil {
				return fmt.Errorf("cannot get the role of node %d: %w", i+1, err)
			}
			if len(role) > 0 && role[0] == "master" {
				if leader != 0 {
					return errors.New("two nodes lead")
				}
				leader = i + 1
			}
		}
		if leader == 0 {
			return errors.New("no node leads")
		}
		return nil
	})
	return leader, err
}

// failLeader causes a fault, and repairs it when `hold` has passed and another node leads.
// It returns when the cluster is healthy and has one leader.
func (c *cluster) failLeader(fault string, hold time.Duration) error {
	leader, err := c.awaitLeader(0)
	if err != nil {
		return err
	}
	if _, err := c.drive("begin", fault, strconv.Itoa(leader)); err != nil {
		return err
	}
	time.Sleep(hold)
	if _, err := c.awaitLeader(leader); err != nil {
		return err
	}
	if _, err := c.drive("end", fault, strconv.Itoa(leader)); err != nil {
		return err
	}
	_, err = c.awaitLeader(0)
	return err
}
