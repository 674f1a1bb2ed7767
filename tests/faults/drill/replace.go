package main

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"os"
	"time"

	"github.com/dsvault/dsv/internal/dev"
)

// replace: three of five machines get empty disks, one after the other, each as soon as
// `dsvctl nodes may-stop` allows it. Together they hold more shards than may be lost.
func (d *drill) replace() {
	d.Step("nine processes are up", d.start)
	d.Step("secrets are stored", d.store(2*enough))
	for i := range 3 {
		d.Step(fmt.Sprintf("under writes, n%d may stop; it is killed, and starts with an empty disk", i+1), func(ctx context.Context) error {
			writing, stop := context.WithCancel(ctx)
			defer stop()
			done := make(chan struct{})
			go func() {
				defer close(done)
				for writing.Err() == nil {
					_ = d.create(writing, d.clients[(i+1)%len(d.clients)]) // one that hangs on the killed node may fail
				}
			}()
			err := d.emptyDisk(ctx, i)
			stop()
			<-done
			return err
		})
	}
	d.Step("somebody has seen n1's folder: it gets a new key, stops, and starts with that", func(ctx context.Context) error {
		if err := d.mayStop(ctx, 0); err != nil {
			return err
		}
		out, err := d.c.Ctl(ctx, "nodes", "new-key", "n1", "--yes", "--dir", d.c.Layout().Dir, "--with", d.c.Layout().OperatorKey(1)).CombinedOutput()
		if err != nil {
			return fmt.Errorf("dsvctl nodes new-key: %w: %s", err, out)
		}
		select {
		case <-d.c.Node(0).Exited():
		case <-ctx.Done():
			return errors.New("n1 goes on with its old key")
		}
		return errors.Join(d.c.Node(0).Start(), d.c.WaitReady(ctx, 0))
	})
	d.Step("n4 may stop", func(ctx context.Context) error { return d.mayStop(ctx, 3) })
	d.Step("n4 and n5 are off, and every secret is read", d.readThree)
	d.Step("all nodes are back, and healthy", d.healthy)
	d.Step("n5 starts at another address, and the others take it at a SIGHUP", func(ctx context.Context) error {
		ports, err := dev.FreePorts(1)
		if err := errors.Join(err, d.c.Node(4).Stop()); err != nil {
			return err
		}
		from, to := fmt.Appendf(nil, "127.0.0.1:%d", d.c.Topology().Nodes[4].Ports.Peer), fmt.Appendf(nil, "127.0.0.1:%d", ports[0])
		for i := range d.c.Nodes() {
			file := d.c.Layout().NodeConfig(d.c.NodeID(i))
			text, e := os.ReadFile(file)
			err = errors.Join(err, e, os.WriteFile(file, bytes.ReplaceAll(text, from, to), 0o600))
		}
		d.c.Node(4).Setenv("DSV_PEER_LISTEN", string(to))
		for i := range 4 {
			err = errors.Join(err, d.c.Node(i).Hangup())
		}
		return errors.Join(err, d.c.Node(4).Start(), d.healthy(ctx))
	})
}

// readThree reads every secret with the shards of the first three nodes.
func (d *drill) readThree(ctx context.Context) error {
	if err := errors.Join(d.c.Node(3).Stop(), d.c.Node(4).Stop()); err != nil {
		return err
	}
	_, err := d.compare(ctx, d.nodes[:3])
	return errors.Join(err, d.c.Node(3).Start(), d.c.Node(4).Start())
}

// emptyDisk replaces the disk of a node as soon as that may stop.
func (d *drill) emptyDisk(ctx context.Context, i int) error {
	if err := d.mayStop(ctx, i); err != nil {
		return err
	}
	return errors.Join(d.c.Node(i).Kill(), os.RemoveAll(d.c.DataDir(i)), d.c.Node(i).Start(), d.c.WaitReady(ctx, i))
}

// mayStop waits until dsvctl says that a node may stop.
func (d *drill) mayStop(ctx context.Context, i int) error {
	began := time.Now()
	out, err := d.c.Ctl(ctx, "nodes", "may-stop", string(d.c.NodeID(i)), "--wait", "1m").CombinedOutput()
	if err != nil {
		return fmt.Errorf("dsvctl nodes may-stop: %w: %s", err, out)
	}
	d.Note("yes after %v", time.Since(began).Round(time.Millisecond))
	return nil
}
