package main

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"os"
	"strings"

	"github.com/dsvault/dsv"
)

// member: the nodes that a cluster has change under writes, until only one of the first five is left.
func (d *drill) member() {
	d.Step("nine processes are up", d.start)
	d.Step("secrets are stored", d.store(enough))
	d.Step("n6 takes the place of n2, which goes on until n6 has its shards", d.change("n2", "n6", "replace"))
	d.Step("n7 comes", d.change("", "n7", "add"))
	d.Step("a backup of n7 says that it is good for no restore", d.uselessBackup)
	d.Step("n8 comes", d.change("", "n8", "add"))
	d.Step("n1 is removed", d.change("n1", "", "remove"))
	d.Step("n3 is removed", d.change("n3", "", "remove"))
	d.Step("n4 is stolen and goes on answering, and n9 takes its place", d.change("n4", "n9", "replace", "--stolen"))
	d.Step("all nodes are healthy", d.healthy)
	d.Step("two nodes are off, and every secret is read", func(ctx context.Context) error {
		return errors.Join(d.readThree(ctx), d.c.WaitAll(ctx))
	})
}

// uselessBackup: a node that was added holds no partition, so its backup has no shard.
func (d *drill) uselessBackup(ctx context.Context) error {
	warns := func(args ...string) (stdout string, _ error) {
		var out, said bytes.Buffer
		cmd := d.c.Ctl(ctx, append(args, "--cluster", d.c.Layout().CustodianCluster())...)
		cmd.Stdout, cmd.Stderr = &out, &said
		if err := cmd.Run(); cmd.ProcessState.ExitCode() != 6 || !strings.Contains(out.String()+said.String(), "n7 owned 0 of") {
			return "", fmt.Errorf("dsvctl %s: %v: %s%s", args, err, &out, &said)
		}
		return strings.TrimSpace(out.String()), nil
	}
	place, err := os.MkdirTemp(d.dir, "site-")
	if err != nil {
		return err
	}
	file, err := warns("backup", "n7", "--out", place)
	if err == nil {
		_, err = warns("backup", "verify", file)
	}
	return err
}

// change is a step: dsvctl member does this, while secrets are written.
func (d *drill) change(old, fresh dsv.NodeID, verb string, flags ...string) func(context.Context) error {
	return func(ctx context.Context) error {
		args := []string{"member", verb}
		if old != "" {
			args = append(args, string(old), "--yes")
		}
		start := func(context.Context) error { return nil }
		if fresh != "" {
			arg, s, err := d.c.PlanNodeWithStart(fresh)
			if err != nil {
				return err
			}
			args, start = append(args, arg), s
		}
		args = append(append(args, "--dir", d.c.Layout().Dir, "--with", d.c.Layout().OperatorKey(1)), flags...)
		writing, stop := context.WithCancel(ctx)
		defer stop()
		wrote := make(chan error, 1)
		go func() {
			for writing.Err() == nil {
				if err := d.create(ctx, d.clients[len(d.clients)-1]); err != nil && dsv.KindOf(err) != dsv.KindUnavailable {
					wrote <- err
					return
				}
			}
			wrote <- nil
		}()
		began := make(chan error, 1)
		go func() { began <- start(ctx) }()
		before := d.acknowledged()
		out, err := d.c.Ctl(ctx, args...).CombinedOutput()
		if err != nil {
			err = fmt.Errorf("dsvctl member %s: %w: %s", verb, err, out)
		}
		stop()
		if err := errors.Join(err, <-wrote, <-began); err != nil {
			return err
		}
		d.Note("%d secrets written meanwhile", d.acknowledged()-before)
		if old != "" {
			err = d.c.RemoveNode(old)
		}
		return errors.Join(err, d.c.WaitAll(ctx), d.connect())
	}
}
