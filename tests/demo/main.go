// Command demo is the main job, from nothing to the end, as real processes with
// real disks and real TLS: a log, three keepers and five nodes keep, version
// and serve the secrets of real .env files while nodes are killed, wiped,
// started again and cut from Kafka. It prints a line per step and exits 0 only
// if each one held.
//
//	make demo
package main

import (
	"context"
	"flag"
	"fmt"
	"os"
	"os/signal"
	"syscall"
	"time"
)

func main() {
	kafka := flag.Int("kafka", 0, "brokers of a real Apache Kafka in place of the embedded broker")
	keep := flag.String("dir", "", "directory to use and to keep (default: a temporary one)")
	flag.Parse()
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer stop()
	if err := run(ctx, *keep, *kafka); err != nil {
		fmt.Fprintln(os.Stderr, "demo FAILED:", err)
		os.Exit(1)
	}
}

func run(ctx context.Context, dir string, kafka int) (err error) {
	if dir == "" {
		if dir, err = os.MkdirTemp("", "dsv-demo-"); err != nil {
			return err
		}
		defer func() { _ = os.RemoveAll(dir) }()
	}
	d := &demo{dir: dir, kafka: kafka}
	defer func() {
		if cerr := d.close(); err == nil {
			err = cerr
		}
	}()
	if err := d.build(ctx); err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, 3*time.Minute) // A first build may take longer than all steps.
	defer cancel()
	d.plan()
	if err := d.Run(ctx); err != nil {
		return err
	}
	fmt.Println("every step held")
	return nil
}
