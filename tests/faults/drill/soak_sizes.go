package main

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"

	"github.com/dsvault/dsv/internal/base/disk"
	"github.com/dsvault/dsv/internal/base/lists"
)

const (
	// maxSnapshots is how many snapshots of a partition Kafka has for a moment. It has two otherwise.
	maxSnapshots = 3
	// minChunkBatch tells the chunks of snapshots from other records, which are encrypted alike. The drill makes one
	// write at a time, so its batches are far smaller.
	minChunkBatch = 16 << 10
	// printPeriod is the number of writes between two lines of output.
	printPeriod = 1000
)

// sizes is the space that the files of the first node and of the broker take.
type sizes struct {
	audit     int64
	snapshots int64 // in Kafka
	kafka     int64 // without the snapshots
}

func (c *churn) measure(writes int) {
	s := sizes{audit: allocated(filepath.Join(c.d.c.DataDir(0), "audit"))}
	files, _ := filepath.Glob(filepath.Join(c.d.c.Kafka().Dir(), "*", "data", "*", "*"))
	for _, path := range files {
		s.addKafkaFile(path)
	}
	c.samples = append(c.samples, s)
	if writes%printPeriod == 0 {
		fmt.Printf("      %6d writes: store %6d kB, audit log %6d kB, snapshots %6d kB, rest of Kafka %6d kB\n",
			writes, c.storeFiles()/1000, s.audit/1000, s.snapshots/1000, s.kafka/1000)
	}
}

// storeFiles returns the space that the store of the first node takes without its ballast.
func (c *churn) storeFiles() int64 {
	return allocated(filepath.Join(c.d.c.DataDir(0), "store", "0*"))
}

// addKafkaFile adds a file of any topic, or of Kafka's own metadata. It skips one that is deleted meanwhile.
func (s *sizes) addKafkaFile(path string) {
	if filepath.Ext(path) != ".log" {
		s.kafka += allocated(path)
		return
	}
	const lengthAt, header = 8, 12 // A batch begins with its offset, and the length of the rest.
	segment, _ := os.ReadFile(path)
	for len(segment) >= header {
		size := min(header+int(binary.BigEndian.Uint32(segment[lengthAt:])), len(segment))
		if size >= minChunkBatch {
			s.snapshots += int64(size)
		} else {
			s.kafka += int64(size)
		}
		segment = segment[size:]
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

// peak returns the largest size in a part of the time, whose bounds are in percent.
func (c *churn) peak(from, to int, size func(sizes) int64) int64 {
	n := len(c.samples)
	return slices.Max(lists.Map(c.samples[from*n/100:to*n/100], size))
}

func (c *churn) checkAudit(context.Context) error {
	const smallFiles = 256 << 10
	audit := func(s sizes) int64 { return s.audit }
	before, last := c.peak(60, 80, audit), c.peak(80, 100, audit)
	if before == 0 || last > before+smallFiles {
		return fmt.Errorf("it has grown from %d to %d bytes in the last fifth of the time", before, last)
	}
	c.d.Note("%d kB", last/1000)
	return nil
}

// checkKafka compares the halves of the time. Steady growth would double the peak, while the random wait for a
// checkpoint changes it by a tenth or two.
func (c *churn) checkKafka(context.Context) error {
	kafka := func(s sizes) int64 { return s.kafka }
	first, second := c.peak(0, 50, kafka), c.peak(50, 100, kafka)
	summary := fmt.Sprintf("at most %d kB in the first half of the time, and %d kB in the second", first/1000, second/1000)
	if first == 0 || second > first*3/2 {
		return errors.New(summary)
	}
	c.d.Note("%s", summary)
	return nil
}

func (c *churn) checkSnapshots(context.Context) error {
	one := c.after.bytes(inSnapshots) * 11 / 10 // A chunk frames each row.
	all := c.peak(0, 100, func(s sizes) int64 { return s.snapshots })
	summary := fmt.Sprintf("at most %d kB, and one has up to %d kB", all/1000, one/1000)
	if all == 0 || all > maxSnapshots*one {
		return errors.New(summary)
	}
	c.d.Note("%s", summary)
	return nil
}

// checkStoreFiles allows for the rows that wait to be freed: up to half of the store, or 4 MiB.
func (c *churn) checkStoreFiles(context.Context) error {
	const minReclaim = 4 << 20
	rows := c.after.bytes("")
	summary := fmt.Sprintf("%d kB for %d kB of rows", c.after.files/1000, rows/1000)
	if c.after.files > 2*rows+minReclaim {
		return errors.New(summary)
	}
	c.d.Note("%s", summary)
	return nil
}
