package main

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"time"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/tests/kit/cluster"
)

// disk: each of three nodes has a small disk of its own.
func (d *drill) disk() {
	d.options.Data = filepath.Join(d.dir, "disks")
	full := func(nodes ...int) func(context.Context) error {
		return func(ctx context.Context) error {
			for _, i := range nodes {
				if err := d.disks[i].Fill(ctx); err != nil {
					return err
				}
			}
			return nil
		}
	}
	d.Step("n1, n2 and n3 get small disks of their own", func(context.Context) error {
		for i := range 3 {
			if err := d.newDisk(filepath.Join(d.options.Data, fmt.Sprintf("n%d", i+1)), 3<<29); err != nil { // status warns below 1 GiB
				return err
			}
		}
		return nil
	})
	d.Step("nine processes are up", d.start)
	d.Step("secrets are stored", d.store(enough))
	d.runawaySteps()
	d.Step("something else fills the disk of n1 to the last byte", full(0))
	d.Step("secrets are stored on the other four", d.store(100))
	d.Step("the disks of n2 and n3 are filled too", full(1, 2))
	d.Step("the log is not closed, since too few could read its end", func(ctx context.Context) error {
		if out, _ := d.rebuilding(ctx, "--close").CombinedOutput(); !bytes.Contains(out, []byte("nothing was closed")) {
			return fmt.Errorf("dsvctl log rebuild says\n%s", out)
		}
		return nil
	})
	d.Step("a write is refused, with the reason", d.refused(dsv.CodeDiskFull))
	d.Step("every secret is read", d.readAll)
	d.Step("n1 is killed, and starts on its full disk", func(ctx context.Context) error {
		return errors.Join(d.c.Node(0).Kill(), d.c.Node(0).Start(), d.c.WaitReady(ctx, 0))
	})
	d.Step("every secret is read", d.readAll)
	d.Step("Kafka loses the log, and every node notices", d.loseLogUnderFullDisks)
	d.Step("the log is rebuilt: the full nodes stay with what they have", func(ctx context.Context) error {
		waiting, stop := context.WithTimeout(ctx, 20*time.Second) // the nodes look for a new log every five seconds
		defer stop()
		if out, _ := d.rebuilding(waiting, "--newest").CombinedOutput(); !bytes.Contains(out, []byte("full disk needs free space")) {
			return fmt.Errorf("dsvctl log rebuild says\n%s", out)
		}
		return nil
	})
	d.Step("every secret is read", d.readAll)
	d.Step("the disks have room again, and the cluster is healthy by itself", d.freeDisks)
	d.Step("secrets are stored again", d.store(100))
}

// freeDisks removes what has filled the disks, and waits until the cluster is healthy.
func (d *drill) freeDisks(ctx context.Context) error {
	for _, k := range d.disks {
		if err := k.Free(); err != nil {
			return err
		}
	}
	return d.healthy(ctx)
}

// loseLogUnderFullDisks returns once every node knows that the topics are gone. A node with a full disk has stopped
// fetching, so it may learn that only at its next refresh of Kafka's metadata.
func (d *drill) loseLogUnderFullDisks(ctx context.Context) error {
	if err := d.c.LoseLog(ctx); err != nil {
		return err
	}
	return cluster.Retry(ctx, time.Minute, func() error {
		for i := range d.c.Nodes() {
			if !d.c.Node(i).HasPrinted("topics-gone") {
				return fmt.Errorf("%s has not noticed that the topics are gone", d.c.NodeID(i))
			}
		}
		return nil
	})
}
