package main

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"time"

	"github.com/dsvault/dsv/internal/keys/keeper"
	"github.com/dsvault/dsv/tests/kit/cluster"
)

// rotate: nodes get new root keys. The keepers and the custodians unseal them with these.
func (d *drill) rotate() {
	d.Step("nine processes are up", d.start)
	d.Step("secrets are stored", d.store(enough))
	d.Step("while n5 is off, n1 keeps its key", func(ctx context.Context) error {
		if err := d.c.Node(4).Stop(); err != nil {
			return err
		}
		if out, err := d.c.Ctl(ctx, "keys", "rotate", "n1").CombinedOutput(); err == nil || !bytes.Contains(out, []byte("n1 keeps its root key: n5 does not")) {
			return fmt.Errorf("%w: %s", err, out)
		}
		return d.c.Node(4).Start()
	})
	d.Step("while its store is a link, n1 keeps its key", func(ctx context.Context) error {
		store, n1 := filepath.Join(d.c.DataDir(0), "store"), d.c.Node(0)
		if err := errors.Join(n1.Stop(), os.Rename(store, store+".there"), os.Symlink(store+".there", store), n1.Start(), d.healthy(ctx)); err != nil {
			return err
		}
		if out, err := d.c.Ctl(ctx, "keys", "rotate", "n1").CombinedOutput(); err == nil || !bytes.Contains(out, []byte("no link or mount point")) {
			return fmt.Errorf("%w: %s", err, out)
		}
		return errors.Join(n1.Stop(), os.Remove(store), os.Rename(store+".there", store), n1.Start())
	})
	for i := range 2 {
		d.Step(fmt.Sprintf("under writes, dsvctl keys rotate n%d", i+1), d.newKey(i, func(ctx context.Context) error {
			if i == 1 { // then only its memory tells which key the node gives up
				_ = os.Remove(filepath.Join(d.c.DataDir(i), "root.check"))
				_ = os.Remove(filepath.Join(d.c.DataDir(i), "people.shares"))
			}
			writes := d.longest(ctx, func(ctx context.Context) error { return d.create(ctx, d.clients[4]) })
			out, err := d.c.Ctl(ctx, "keys", "rotate", string(d.c.NodeID(i))).CombinedOutput()
			d.Note("\n%sthe longest wait for a write was %v", out, writes())
			if err != nil {
				return fmt.Errorf("%w: %s", err, out)
			}
			return nil
		}))
	}
	d.Step("n3 is killed with half of its files moved, loses root.check, and goes on at its next start", d.newKey(2, func(context.Context) error {
		part := filepath.Join(d.c.DataDir(2), "retired.part")
		return errors.Join(d.c.Node(2).Kill(), os.Mkdir(part, 0o700), os.Rename(filepath.Join(d.c.DataDir(2), "store"), filepath.Join(part, "store")),
			os.Remove(filepath.Join(d.c.DataDir(2), "root.check")), d.c.Node(2).Start())
	}))
	d.Step("everything is off, and on again", func(ctx context.Context) error { return errors.Join(d.c.PowerOff(), d.sealed(ctx)) })
	d.unseal()
	d.Step("n4 and n5 are off, and every secret is read", d.readThree)
	d.Step("all nodes are back, and healthy", d.healthy)
}

// newKey is a step after which a node has another root key, and its old store is gone.
func (d *drill) newKey(i int, do func(context.Context) error) func(context.Context) error {
	return func(ctx context.Context) error {
		file := filepath.Join(d.c.DataDir(i), "root.check")
		old, err := keeper.ReadCheck(file)
		if err := errors.Join(err, d.healthy(ctx), do(ctx)); err != nil {
			return err
		}
		return cluster.Retry(ctx, time.Minute, func() error {
			now, err := keeper.ReadCheck(file)
			if left, _ := filepath.Glob(filepath.Join(d.c.DataDir(i), "retired*")); now.Value == old.Value || len(left) > 0 {
				return fmt.Errorf("the key is the old one, or this is left: %q", left)
			}
			return err
		})
	}
}
