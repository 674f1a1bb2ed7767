package main

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"time"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/client"
	"github.com/dsvault/dsv/internal/access/auth"
	"github.com/dsvault/dsv/internal/operator/setup"
	"github.com/dsvault/dsv/internal/protocol/wire"
	"github.com/dsvault/dsv/tests/kit/cluster"
	"github.com/dsvault/dsv/tests/kit/disk"
)

// world is the cluster that is attacked.
type world struct {
	logs   string // what the processes print
	dir    string // all else
	began  time.Time
	c      *cluster.Cluster
	cl     *client.Client
	loot   string   // a copy of the cluster's directory, with the disks of all nodes
	value  string   // of the secret
	victim attacker // what every attacker knows
}

// free is a namespace that everybody may read.
const free = "team-b"

// running are the nodes that run while the attacks go on.
var running = []dsv.NodeID{"n2", "n3", "n4", "n5"}

func (w *world) start(ctx context.Context) (err error) {
	if w.c, err = cluster.Start(ctx, cluster.Options{Dir: filepath.Join(w.dir, "site"), Logs: w.logs}); err != nil {
		return err
	}
	if w.cl, err = w.c.Client(); err != nil {
		return err
	}
	w.value = rand.Text()
	if err := w.protect(ctx); err != nil {
		return err
	}
	if w.victim.secret, err = dsv.ParsePath("team-a/app", "DB_PASSWORD"); err != nil {
		return err
	}
	if _, err = w.cl.Create(ctx, w.victim.secret, dsv.SecretOf([]byte(w.value)), nil); err != nil {
		return err
	}
	least, err1 := w.c.Issue(ctx, w.cl, auth.TokenRequest{Name: "least", Prefixes: []string{free}, Verbs: []string{"read"}})
	writer, err2 := w.c.Issue(ctx, w.cl, auth.TokenRequest{Name: "writer", Prefixes: []string{"team-a/app"}, Verbs: []string{"update"}})
	if err := errors.Join(err1, err2); err != nil {
		return err
	}
	if err := errors.Join(w.turnKeepers(ctx), w.backUp(ctx)); err != nil {
		return err
	}
	for i := range w.c.Nodes() {
		if err := w.c.Node(i).Stop(); err != nil {
			return err
		}
	}
	lay := w.c.Layout()
	w.loot = filepath.Join(w.dir, "loot")
	if err := disk.Copy(lay.Dir, w.loot); err != nil {
		return err
	}
	if err := os.Symlink(filepath.Join(w.dir, "site", "broker"), filepath.Join(w.loot, "kafka")); err != nil {
		return err
	}
	for name, text := range map[string]dsv.Secret{"least.token": least.Text(), "writer.token": writer.Text(), "template": {}} {
		if err := os.WriteFile(filepath.Join(w.loot, name), text.Reveal(), 0o600); err != nil {
			return err
		}
	}
	for i := 1; i < w.c.Nodes(); i++ {
		if err := w.c.Node(i).Start(); err != nil {
			return err
		}
	}
	w.victim.eyes, w.victim.program, w.victim.home, w.victim.precious = w.cl, w.c.Ctl, lay, w.another
	if w.victim.top, err = setup.LoadTopology(lay.Topology()); err != nil {
		return err
	}
	return errors.Join(w.statements(ctx), w.c.WaitAll(ctx))
}

// statements writes down what each store is shown when somebody reads through another node.
func (w *world) statements(ctx context.Context) error {
	t := w.victim
	t.Dir = w.loot
	token, err := t.token()
	if err != nil {
		return err
	}
	for _, id := range t.disks() {
		n, err := t.run(ctx, id)
		if err != nil {
			return err
		}
		n.close()
		if err := os.WriteFile(filepath.Join(w.loot, "statement."+string(id)), wire.Marshal(t.statement(token, n.keys.ID)), 0o600); err != nil {
			return err
		}
	}
	return nil
}

// turnKeepers has two keepers write down for the attacker what the nodes give them.
func (w *world) turnKeepers(ctx context.Context) error {
	for i, id := range []dsv.NodeID{"k1", "k2"} {
		k, written := w.c.Keeper(i), filepath.Join(w.c.Layout().Keeper(id), memory)
		if err := k.Kill(); err != nil {
			return err
		}
		k.AddArgs("--insecure-shares-dir", written)
		if err := k.Start(); err != nil {
			return err
		}
		err := cluster.Retry(ctx, time.Minute, func() error {
			if found, _ := filepath.Glob(filepath.Join(written, "*.share")); len(found) < w.c.Nodes() {
				return fmt.Errorf("only %d nodes have given %s their shares", len(found), id)
			}
			return nil
		})
		if err != nil {
			return err
		}
	}
	return nil
}

// another is a new secret that may be lost.
func (w *world) another(ctx context.Context) (dsv.Path, error) {
	p, err := dsv.ParsePath("team-a/app", rand.Text())
	if err == nil {
		_, err = w.cl.Create(ctx, p, dsv.SecretOf([]byte("precious")), nil)
	}
	return p, err
}

func (w *world) close() error {
	if w.cl != nil {
		w.cl.Close()
	}
	if w.c != nil {
		return w.c.Close()
	}
	return nil
}
