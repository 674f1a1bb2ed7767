// Command requests writes and reads secrets while a script works on the cluster, and counts the requests that fail.
//
//	requests [-once] STOP_FILE
//
// It finds the cluster in DSV_ADDR, DSV_CA and DSV_TOKEN_FILE, and works with one client for each node. Each client
// prefers its own node, and turns to the others as the Go client does. With -once, it has only its own node, and never
// repeats a request. The command ends when STOP_FILE appears, with an error if any request has failed.
package main

import (
	"context"
	"flag"
	"fmt"
	"log"
	"os"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/client"
	"github.com/dsvault/dsv/internal/base/crypt"
	"github.com/dsvault/dsv/internal/base/lists"
)

const pause = 100 * time.Millisecond

type counter struct {
	mu           sync.Mutex
	sent, failed int
	slowest      time.Duration
}

func (c *counter) do(what string, request func() error) {
	began := time.Now()
	err := request()
	c.mu.Lock()
	defer c.mu.Unlock()
	c.sent++
	c.slowest = max(c.slowest, time.Since(began))
	if err != nil {
		c.failed++
		log.Printf("%s: %v", what, err)
	}
}

func main() {
	once := flag.Bool("once", false, "ask one node, and repeat no request")
	flag.Parse()
	ctx := context.Background()
	addresses := strings.Split(os.Getenv("DSV_ADDR"), ",")
	var count counter
	lists.Parallel(addresses, func(n int, address string) {
		config := client.Config{Endpoints: []string{address}, CAFile: os.Getenv("DSV_CA"), TokenFile: os.Getenv("DSV_TOKEN_FILE"), Once: *once}
		if !*once {
			config.Endpoints = slices.Concat(addresses[n:], addresses[:n])
		}
		c := crypt.Must(client.New(config))
		for i := 0; !exists(flag.Arg(0)); i++ {
			path := crypt.Must(dsv.ParsePath(fmt.Sprint("requests", os.Getpid()), fmt.Sprintf("K%d_%d", n, i/5)))
			count.do("write at "+address, func() error {
				_, err := c.Put(ctx, path, dsv.SecretOf(fmt.Append(nil, i)), nil)
				return err
			})
			count.do("read at "+address, func() error {
				_, err := c.Get(ctx, path, nil)
				return err
			})
			time.Sleep(pause)
		}
	})
	fmt.Printf("%d of %d requests failed, and the slowest took %s\n", count.failed, count.sent, count.slowest.Round(time.Millisecond))
	if count.failed > 0 || count.sent == 0 {
		os.Exit(1)
	}
}

func exists(path string) bool {
	_, err := os.Stat(path)
	return err == nil
}
