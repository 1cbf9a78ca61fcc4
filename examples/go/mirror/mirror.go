// Mirror the strings under a prefix, and print them after each change. See ../../README.md.
package main

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"log"
	"maps"
	"os"
	"regexp"

	"concordkv/examples/cluster"
	"github.com/redis/go-redis/v9"
)

var (
	errReset = errors.New("reset")
	wildcard = regexp.MustCompile(`[\\*?[]`)
)

// scan returns all keys under the prefix.
func scan(ctx context.Context, c *cluster.Cluster, prefix string) (keys []any, err error) {
	err = c.Run(ctx, func(node *redis.Client) error {
		keys = nil
		all := node.Scan(ctx, 0, wildcard.ReplaceAllString(prefix, `\$0`)+"*", 1000).Iterator()
		for all.Next(ctx) {
			keys = append(keys, all.Val())
		}
		return all.Err()
	})
	return keys, err
}

// refreshed returns a copy with the present values of these keys.
func refreshed(ctx context.Context, c *cluster.Cluster, old map[string]string, keys []any) (map[string]string, error) {
	config := map[string]string{}
	maps.Copy(config, old)
	if len(keys) == 0 {
		return config, nil
	}
	values, err := c.Call(ctx, append([]any{"MGET"}, keys...)...).Slice()
	for i, value := range values {
		if text, exists := value.(string); exists {
			config[keys[i].(string)] = text
		} else {
			delete(config, keys[i].(string))
		}
	}
	return config, err
}

// awaitChanges returns the keys that have changed after the revision, and advances it.
func awaitChanges(ctx context.Context, c *cluster.Cluster, prefix string, revision *int64) (keys []any, err error) {
	for len(keys) == 0 {
		page, err := c.Call(ctx, "CHANGES", prefix, "AFTER", *revision, "BLOCK", cluster.BlockMs).Slice()
		if err != nil {
			return nil, err
		}
		*revision = page[0].(int64)
		for _, item := range page[1].([]any) {
			change := item.([]any) // revision, event, key
			if change[1] == "reset" {
				return nil, errReset
			}
			keys = append(keys, change[2])
		}
	}
	return keys, nil
}

// follow reads all keys, then those that change, until an error.
func follow(ctx context.Context, c *cluster.Cluster, prefix string, use func(map[string]string)) error {
	// The revision comes first, so that the changes include all that the scan misses.
	revision, err := c.Call(ctx, "REVISION").Int64()
	if err != nil {
		return err
	}
	var config map[string]string
	keys, err := scan(ctx, c, prefix)
	for err == nil {
		if config, err = refreshed(ctx, c, config, keys); err == nil {
			use(config)
			keys, err = awaitChanges(ctx, c, prefix, &revision)
		}
	}
	return err
}

// Mirror calls use with the keys and values at first, and after each change. It returns when
// the context ends or a request is refused.
func Mirror(ctx context.Context, c *cluster.Cluster, prefix string, use func(map[string]string)) error {
	for {
		err := follow(ctx, c, prefix, use)
		if err != errReset && err != cluster.ErrCompacted && err != cluster.ErrUnavailable {
			return err
		}
		log.Print("reading all keys again: ", err)
	}
}

func main() {
	if len(os.Args) < 3 {
		log.Fatal("usage: mirror PREFIX HOST:PORT...")
	}
	c, err := cluster.New(os.Args[2:])
	if err != nil {
		log.Fatal(err)
	}
	log.Fatal(Mirror(context.Background(), c, os.Args[1], func(config map[string]string) {
		line, _ := json.Marshal(config) // cannot fail for strings
		fmt.Println(string(line))
	}))
}
