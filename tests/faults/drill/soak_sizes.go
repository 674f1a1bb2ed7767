package main

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"slices"

	"github.com/dsvault/dsv/internal/base/disk"
	"github.com/dsvault/dsv/internal/base/lists"
)

const (
	// maxStoreGrowth bounds what a write leaves in a store for the time of the drill: the row of its version, its
	// outcome, which stays for a day, and its trimmed shard, which stays for an hour.
	maxStoreGrowth = 1200
	// maxSnapshotGrowth is the same for a snapshot, which has no shards. Kafka has two snapshots, and for a moment a third.
	maxSnapshotGrowth = 800
	maxSnapshots      = 3
	// maxRecord bounds the record of a write in Kafka.
	maxRecord = 1200
	// tailWrites is after how many writes a store has its full tail of the log.
	tailWrites = 4096
	// printPeriod is the number of writes between two lines of output.
	printPeriod = 1000
)

// sizes is the space that the files of the first node and of the broker take after some writes.
type sizes struct {
	writes              int
	store, audit, kafka int64
}

func (c *churn) measure(writes int) {
	data := c.d.c.DataDir(0)
	s := sizes{
		writes: writes,
		store:  allocated(filepath.Join(data, "store", "0*")), // This leaves out the ballast.
		audit:  allocated(filepath.Join(data, "audit")),
		kafka:  allocated(filepath.Join(c.d.c.Kafka().Dir(), "*", "data", "*.log-*")),
	}
	c.samples = append(c.samples, s)
	if writes%printPeriod == 0 {
		fmt.Printf("      %6d writes: store %6d kB, audit log %6d kB, Kafka %6d kB\n", writes, s.store/1000, s.audit/1000, s.kafka/1000)
	}
}

// allocated returns the space that the matching files and folders take. It skips those that are deleted meanwhile.
func allocated(pattern string) (bytes int64) {
	paths, _ := filepath.Glob(pattern)
	for _, path := range paths {
		if info, err := os.Stat(path); err == nil {
			bytes += disk.Allocated(info) + allocated(filepath.Join(path, "*"))
		}
	}
	return bytes
}

// peak returns the largest size in one fifth of the samples, counted from 0.
func (c *churn) peak(fifth int, size func(sizes) int64) int64 {
	n := len(c.samples)
	return slices.Max(lists.Map(c.samples[fifth*n/5:(fifth+1)*n/5], size))
}

func (c *churn) checkAudit(context.Context) error {
	const smallFiles = 256 << 10
	audit := func(s sizes) int64 { return s.audit }
	before, last := c.peak(3, audit), c.peak(4, audit)
	if before == 0 || last > before+smallFiles {
		return fmt.Errorf("it has grown from %d to %d bytes in the last fifth of the time", before, last)
	}
	c.d.Note("%d kB", last/1000)
	return nil
}

func (c *churn) checkKafka(context.Context) error {
	records := 3 * int64(soakKeep.Seconds()) * int64(*soakRate) * maxRecord
	snapshots := maxSnapshots * int64(*soakWrites+enough) * maxSnapshotGrowth
	last := c.peak(4, func(s sizes) int64 { return s.kafka })
	if last == 0 || last > records+snapshots {
		return fmt.Errorf("it takes %d bytes, and may take %d for records and %d for snapshots", last, records, snapshots)
	}
	c.d.Note("at most %d kB", last/1000)
	return nil
}

// checkStore compares the sizes at the moments when the store has just freed space.
func (c *churn) checkStore(context.Context) error {
	var lows []sizes
	for i, s := range c.samples[1:] {
		if s.writes > tailWrites && s.store < c.samples[i].store {
			lows = append(lows, s)
		}
	}
	if len(lows) < 2 {
		return fmt.Errorf("it has freed space %d times", len(lows))
	}
	first, last := lows[0], lows[len(lows)-1]
	growth := (last.store - first.store) / int64(last.writes-first.writes)
	if growth > maxStoreGrowth {
		return fmt.Errorf("it has grown by %d bytes a write", growth)
	}
	c.d.Note("%d bytes a write, from write %d to %d", growth, first.writes, last.writes)
	return nil
}
