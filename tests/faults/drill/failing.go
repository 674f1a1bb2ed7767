package main

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"strings"
	"time"

	"github.com/dsvault/dsv/tests/kit/cluster"
)

// failing: the disk of n1 hangs, and later takes no more writes.
func (d *drill) failing() {
	d.options.Data = filepath.Join(d.dir, "disks")
	d.Step("n1 gets a disk of its own", func(context.Context) error { return d.newDisk(filepath.Join(d.options.Data, "n1"), 3<<29) })
	d.Step("nine processes are up", d.start)
	d.Step("secrets are stored", d.store(enough))
	d.Step("its disk hangs: n1 says so, and leaves the load balancer", func(ctx context.Context) (err error) {
		if err := d.disks[0].Freeze(); err != nil {
			return err
		}
		defer func() { err = errors.Join(err, d.disks[0].Thaw()) }()
		began, wasReady := time.Now(), time.Duration(0)
		err = cluster.Retry(ctx, time.Minute, func() error {
			if err := d.create(ctx, d.nodes[1]); err != nil {
				return err
			}
			brief, stop := context.WithTimeout(ctx, time.Second)
			defer stop()
			asked, ready := time.Since(began), d.c.WaitReady(brief, 0)
			if ready == nil {
				wasReady = asked
			}
			out, _ := d.c.Ctl(ctx, "status", "--addr", d.c.Endpoint(1)).Output()
			if ready != nil && bytes.Contains(out, []byte("n1 does not answer")) { // see docs/runbooks/disk-damaged.md
				d.Note("not this time: the whole process stands still")
			} else if !strings.Contains(fmt.Sprint(ready), "the disk of n1 hangs") || !bytes.Contains(out, []byte("n1 takes no writes")) {
				return fmt.Errorf("/readyz says %v, and dsvctl status\n%s", ready, out)
			}
			return nil
		})
		if wasReady > 12*time.Second { // it should take five; a process that stands still later must not hide that
			return fmt.Errorf("n1 was still ready after %v", wasReady)
		}
		return err
	})
	d.Step("the disk goes on, and the cluster is healthy by itself", d.healthy)
	d.Step("the file system turns read-only: n1 ends, and says where to look", func(ctx context.Context) error {
		if err := d.disks[0].Abort(); err != nil {
			return err
		}
		return cluster.Retry(ctx, 70*time.Second, func() error {
			if err := d.create(ctx, d.nodes[1]); err != nil {
				return err
			}
			select {
			case <-d.c.Node(0).Exited():
			case <-time.After(time.Second):
				return errors.New("n1 goes on")
			}
			if said := strings.TrimSpace(d.c.Node(0).Output()); !strings.Contains(said[strings.LastIndex(said, "\ndsvnode: ")+1:], "docs/runbooks/disk-damaged.md") {
				return errors.New("its last line does not say what to do")
			}
			return nil
		})
	})
	d.Step("the disk is mounted again, and n1 starts", func(ctx context.Context) error {
		return errors.Join(d.disks[0].Unmount(), d.disks[0].Mount(), d.c.Node(0).Start(), d.c.WaitReady(ctx, 0), d.healthy(ctx))
	})
}
