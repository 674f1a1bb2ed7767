package main

import (
	"bufio"
	"bytes"
	"context"
	"errors"
	"fmt"
	"os/exec"
	"slices"
	"strings"
	"time"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/commitlog"
	"github.com/dsvault/dsv/internal/meta"
	"github.com/dsvault/dsv/tests/kit/cluster"
	"github.com/dsvault/dsv/tests/kit/ledger"
)

// damaged is the partition that loses records.
const damaged dsv.Partition = 3

// damage: one of twelve partitions of the log is cut short on the broker's disk. The others have to go on.
func (d *drill) damage() {
	d.options.Partitions = 12
	var there []ledger.Write // what lies in the damaged partition
	d.Step("nine processes are up", d.start)
	d.Step("secrets are stored", d.store(enough))
	d.Step(fmt.Sprintf("Kafka loses half of partition %d", damaged), func(ctx context.Context) error {
		there = d.ledger.Remove(func(w ledger.Write) bool { return meta.PartitionOf(w.Path.NS, d.options.Partitions) == damaged })
		d.Note("%d secrets lie there", len(there))
		return d.c.DamageLog(ctx, damaged)
	})
	goesOn := func(ctx context.Context) error {
		for _, w := range there[:1] {
			for _, cl := range d.nodes {
				if err := cluster.Retry(ctx, 30*time.Second, func() error { // until the node has noticed
					soon, cancel := context.WithTimeout(ctx, time.Second)
					defer cancel()
					if _, err := cl.Get(soon, w.Path, nil); dsv.CodeOf(err) != dsv.CodeLogDiverged {
						return fmt.Errorf("a secret that lies there: %v", err)
					}
					return nil
				}); err != nil {
					return err
				}
			}
		}
		for i := range d.c.Nodes() {
			if err := d.c.WaitReady(ctx, i); err != nil {
				return err
			}
		}
		for until := d.acknowledged() + 50; d.acknowledged() < until; {
			soon, cancel := context.WithTimeout(ctx, time.Second)
			err := d.create(soon, d.clients[until%len(d.clients)])
			cancel()
			if err != nil && dsv.CodeOf(err) != dsv.CodeLogDiverged {
				return err
			}
		}
		return d.readAll(ctx)
	}
	d.Step("what lies there is refused, and all else is read and written", goesOn)
	d.Step("dsvctl status names the partition and the command", func(ctx context.Context) error {
		out, _ := d.c.Ctl(ctx, "status").CombinedOutput()
		for _, say := range []string{fmt.Sprintf("partition %d", damaged), "dsvctl log rebuild"} {
			if !bytes.Contains(out, []byte(say)) {
				return fmt.Errorf("it does not say %q:\n%s", say, out)
			}
		}
		return nil
	})
	d.Step("n1 and n2 restart, and all others are killed and start again; none writes to that partition", func(ctx context.Context) (err error) {
		before, err1 := d.nodes[0].Status(ctx)
		defer func() {
			after, err2 := d.nodes[0].Status(ctx)
			if err = errors.Join(err, err1, err2); err == nil && after.Partitions[damaged].End != before.Partitions[damaged].End {
				err = fmt.Errorf("it ends at %d, and ended at %d: it could grow until its loss is not seen any more", after.Partitions[damaged].End, before.Partitions[damaged].End)
			}
		}()
		err = d.restartTwo(ctx)
		for i := 2; i < d.c.Nodes(); i++ {
			err = errors.Join(err, d.c.Node(i).Kill(), d.c.Node(i).Start(), d.c.WaitReady(ctx, i))
		}
		return err
	})
	d.Step("it is as before", goesOn)
	d.Step("Kafka loses half of the settings, too: no token can be made, and all else goes on", func(ctx context.Context) error {
		if err := d.loseSettings(ctx); err != nil {
			return err
		}
		return goesOn(ctx)
	})
	d.Step("the topics are deleted, while two keepers are dead", func(ctx context.Context) error {
		return errors.Join(d.c.Keeper(0).Kill(), d.c.Keeper(1).Kill(), d.c.LoseLog(ctx))
	})
	d.Step("dsvctl log rebuild says first that the nodes wait for keepers, and they do", func(ctx context.Context) error {
		soon, cancel := context.WithCancel(ctx)
		defer cancel()
		cmd := d.rebuilding(soon, "--newest")
		out, err := cmd.StdoutPipe()
		if err = errors.Join(err, cmd.Start()); err != nil {
			return err
		}
		warned := 0
		for lines := bufio.NewScanner(out); lines.Scan() && !strings.Contains(lines.Text(), "the new topics are complete"); {
			if strings.Contains(lines.Text(), "start the keepers") {
				warned++
			}
		}
		cancel()
		_ = cmd.Wait()
		if warned != d.c.Nodes() {
			return fmt.Errorf("it warns of %d nodes", warned)
		}
		for _, cl := range d.nodes {
			if err := cluster.Retry(ctx, 30*time.Second, func() error {
				s, err := cl.Status(ctx)
				if err == nil && !slices.ContainsFunc(s.Alarms, func(a string) bool { return strings.Contains(a, "once enough keepers hold its root key") }) {
					err = fmt.Errorf("the alarms of %s are %q", s.Node, s.Alarms)
				}
				return err
			}); err != nil {
				return err
			}
		}
		return d.readAll(ctx)
	})
	d.Step("the keepers are back, and dsvctl log rebuild ends", func(ctx context.Context) error {
		if err := errors.Join(d.c.Keeper(0).Start(), d.c.Keeper(1).Start()); err != nil {
			return err
		}
		out, err := d.rebuilding(ctx, "--newest").CombinedOutput()
		d.Note("\n%s", bytes.TrimSpace(out))
		return err
	})
	d.Step("all nodes are healthy, and every secret is read", func(ctx context.Context) error {
		d.ledger.Add(there...)
		return errors.Join(d.healthy(ctx), d.readAll(ctx))
	})
}

// settings: the control topic is cut short on the broker's disk, and the log is closed and rebuilt.
func (d *drill) settings() {
	d.Step("nine processes are up", d.start)
	d.Step("secrets are stored", d.store(enough))
	d.Step("Kafka loses half of the settings", d.loseSettings)
	d.Step("dsvctl log rebuild --close", func(ctx context.Context) error {
		out, err := d.rebuilding(ctx, "--close").CombinedOutput()
		if err != nil {
			return fmt.Errorf("dsvctl log rebuild: %w: %s", err, out)
		}
		return nil
	})
	d.Step("all nodes are healthy", d.healthy)
	d.Step("secrets are stored again", d.store(100))
}

// loseSettings cuts the control topic short, and waits until all nodes say that no token can be made.
func (d *drill) loseSettings(ctx context.Context) error {
	if err := d.c.DamageLog(ctx, commitlog.Control); err != nil {
		return err
	}
	for _, cl := range d.nodes {
		if err := cluster.Retry(ctx, 30*time.Second, func() error {
			s, err := cl.Status(ctx)
			if err == nil && !slices.ContainsFunc(s.Alarms, func(a string) bool { return strings.Contains(a, "no token can be made") }) {
				err = fmt.Errorf("the alarms of %s are %q", s.Node, s.Alarms)
			}
			return err
		}); err != nil {
			return err
		}
	}
	return nil
}

func (d *drill) rebuilding(ctx context.Context, how string) *exec.Cmd {
	return d.c.Ctl(ctx, "log", "rebuild", "--yes", "--dir", d.c.Layout().Dir, "--with", d.c.Layout().OperatorKey(1), how)
}
