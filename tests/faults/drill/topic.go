package main

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"time"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/tests/kit/cluster"
)

// topic: the log is gone, with all that it ever had. The nodes have what they applied.
func (d *drill) topic() {
	d.Step("nine processes are up", d.start)
	d.Step("secrets are stored", d.store(2*enough))
	d.Step("n5 is off, and more are stored", func(ctx context.Context) error {
		return errors.Join(d.c.Node(4).Kill(), d.write(ctx, 100))
	})
	d.Step("dsvctl log rebuild does nothing while the log is there", func(ctx context.Context) error {
		if out, err := d.rebuilding(ctx, "--newest").CombinedOutput(); err == nil || !bytes.Contains(out, []byte("the log still exists")) {
			return fmt.Errorf("%w: %s", err, out)
		}
		return nil
	})
	d.Step("under writes, Kafka loses both topics", func(ctx context.Context) error {
		writing, stop := context.WithCancel(ctx)
		defer stop()
		done := make(chan struct{})
		go func() {
			defer close(done)
			_ = d.write(writing, 1<<30)
		}()
		for before := d.acknowledged(); d.acknowledged() < before+enough/2; time.Sleep(10 * time.Millisecond) {
			select {
			case <-done:
				return fmt.Errorf("only %d more secrets are acknowledged", d.acknowledged()-before)
			default:
			}
		}
		err := d.c.LoseLog(ctx)
		stop()
		<-done
		d.Note("%d are acknowledged", d.acknowledged())
		return err
	})
	d.Step("a write is refused, with the reason", d.refused(dsv.CodeLogUnavailable))
	d.Step("every secret is read while the log is gone", d.readAll)
	d.Step("n1 and n2 restart without the log", d.restartTwo)
	d.Step("every secret is still read", d.readAll)
	d.Step("dsvctl status names the command", func(ctx context.Context) error {
		if out, _ := d.c.Ctl(ctx, "status").CombinedOutput(); !bytes.Contains(out, []byte("dsvctl log rebuild")) {
			return fmt.Errorf("it says\n%s", out)
		}
		return nil
	})
	d.Step("dsvctl log rebuild", func(ctx context.Context) error {
		out, err := d.rebuilding(ctx, "--newest").CombinedOutput()
		d.Note("\n%s", bytes.TrimSpace(out))
		if err != nil {
			return fmt.Errorf("dsvctl log rebuild: %w: %s", err, out)
		}
		return nil
	})
	d.Step("n5 starts, and n4 with an empty disk: both take the state from the new log, and all nodes are healthy", func(ctx context.Context) error {
		return errors.Join(d.c.Node(4).Start(), d.c.WaitReady(ctx, 4), d.mayStop(ctx, 3), d.c.Node(3).Kill(), os.RemoveAll(d.c.DataDir(3)), d.c.Node(3).Start(), d.healthy(ctx))
	})
	d.Step("every secret is read", d.readAll)
	d.Step("secrets are stored again", d.store(100))
}

// move: the cluster gets another Kafka under load, and no process is restarted by hand.
func (d *drill) move() {
	var old *cluster.Process
	d.Step("nine processes are up", d.start)
	d.Step("secrets are stored", d.store(enough))
	move := func(ctx context.Context, to string, flags ...string) ([]byte, error) {
		return d.c.Ctl(ctx, append([]string{"log", "move", "--brokers", to, "--yes", "--dir", d.c.Layout().Dir, "--with", d.c.Layout().OperatorKey(1)}, flags...)...).CombinedOutput()
	}
	d.Step("dsvctl log move does nothing while the nodes' files name other brokers", func(ctx context.Context) error {
		if out, err := move(ctx, "127.0.0.1:1"); err == nil || !bytes.Contains(out, []byte("n5: its dsv.yaml names")) {
			return fmt.Errorf("%w: %s", err, out)
		}
		if out, err := move(ctx, "127.0.0.1:1", "--newest", "--trust", "n9"); err == nil || !bytes.Contains(out, []byte("must name some of these nodes")) {
			return fmt.Errorf("it must take the flags that it may ask for: %w: %s", err, out)
		}
		return d.write(ctx, 10)
	})
	d.Step("another Kafka starts, and the configuration names it", func(ctx context.Context) (err error) {
		old, err = d.c.MoveLog(ctx)
		return err
	})
	d.Step("under writes and reads, dsvctl log move", func(ctx context.Context) error {
		p, value := d.anyOne()
		writes := d.longest(ctx, func(ctx context.Context) error { return d.create(ctx, d.clients[0]) })
		reads := d.longest(ctx, func(ctx context.Context) error {
			f, err := d.clients[1].Get(ctx, p, nil)
			if err == nil && string(f.Value.Reveal()) != value {
				return fmt.Errorf("%s has another value", p)
			}
			return err
		})
		out, err := move(ctx, d.c.Topology().Log.Brokers[0])
		d.Note("\n%s\nthe longest wait for a write was %v, and for a read %v", bytes.TrimSpace(out), writes(), reads())
		if err != nil || !bytes.Contains(out, []byte("nothing is lost")) {
			return fmt.Errorf("dsvctl log move: %w: %s", err, out)
		}
		return nil
	})
	d.Step("the old Kafka ends, and all nodes are healthy", func(ctx context.Context) error { return errors.Join(old.Kill(), d.healthy(ctx)) })
	d.Step("secrets are stored again", d.store(100))
}

// longest does f again and again until the function that it returns is called. That returns the longest
// time without a success.
func (d *drill) longest(ctx context.Context, f func(context.Context) error) func() time.Duration {
	ctx, stop := context.WithCancel(ctx)
	most := make(chan time.Duration)
	go func() {
		var gap time.Duration
		for last := time.Now(); ctx.Err() == nil; {
			if f(ctx) == nil {
				gap, last = max(gap, time.Since(last)), time.Now()
			}
		}
		most <- gap
	}()
	return func() time.Duration {
		stop()
		return (<-most).Round(time.Millisecond)
	}
}

// anyOne returns one of the secrets that are acknowledged.
func (d *drill) anyOne() (dsv.Path, string) {
	for p, value := range d.ledger.Values() {
		return p, value
	}
	return dsv.Path{}, ""
}

func (d *drill) rebuilding(ctx context.Context, how string) *exec.Cmd {
	return d.c.Ctl(ctx, "log", "rebuild", "--yes", "--dir", d.c.Layout().Dir, "--with", d.c.Layout().OperatorKey(1), how)
}
