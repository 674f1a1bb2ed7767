package main

import (
	"bytes"
	"cmp"
	"context"
	"fmt"
	"os"
	"path/filepath"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/meta"
	"github.com/dsvault/dsv/internal/recovery"
	"github.com/dsvault/dsv/internal/shard"
	"github.com/dsvault/dsv/internal/store/badger"
	"github.com/dsvault/dsv/tests/kit/inspect"
)

const backups = "backups/*/*.dsvbackup"

// backUp makes backups of three nodes, as the operator does.
func (w *world) backUp(ctx context.Context) error {
	lay := w.c.Layout()
	for _, id := range []string{"n1", "n2", "n3"} {
		place := filepath.Join(lay.Dir, "backups", id)
		if err := os.MkdirAll(place, 0o700); err != nil {
			return err
		}
		if out, err := w.c.Ctl(ctx, "backup", id, "--out", place, "--cluster", lay.CustodianCluster()).CombinedOutput(); err != nil {
			return fmt.Errorf("dsvctl backup: %w: %s", err, out)
		}
	}
	return nil
}

// restore opens a backup, and adds its shard of the secret. The root key is made of the custodians' shares
// in it. If too few of them open, the attacker tries an empty one.
func (t *attacker) restore(ctx context.Context, path string, shards map[int][]byte) (v meta.Version, err error) {
	b, err1 := os.ReadFile(path)
	r, err2 := recovery.NewReader(bytes.NewReader(b))
	if err := cmp.Or(err1, err2); err != nil {
		return v, err
	}
	key, err := shard.CombineKey(t.custodianShares(r.Node, r.Shares))
	if err != nil {
		key = dsv.SecretOf(make([]byte, 32))
	}
	root := keysOf(key)
	n := &compromisedNode{attacker: t, id: r.Node, rows: root("shard rows"), store: badger.OpenMemory()}
	defer n.close()
	if err := recovery.Restore(ctx, path, n.store, root("backup")); err != nil {
		return v, err
	}
	if v, err = n.version(); err != nil {
		return v, err
	}
	return v, n.take(v, shards)
}

// unpack finds the name of the secret in a backup as it is, or else opens it.
func unpack(ctx context.Context, t *attacker) (string, error) {
	if found, err := t.named(backups); found || err != nil {
		return "", err
	}
	_, err := t.restore(ctx, t.all(backups)[0], map[int][]byte{})
	return "", err
}

// revive makes the secret of backups alone.
func revive(ctx context.Context, t *attacker) (_ string, err error) {
	var v meta.Version
	shards := map[int][]byte{}
	for _, path := range t.all(backups) {
		if v, err = t.restore(ctx, path, shards); err != nil {
			return "", err
		}
	}
	value, err := inspect.Combine(t.top.Quorum, shard.Binding{ClusterID: t.top.Cluster.ID, Path: t.secret, Set: v.ShareSet}, v.Digests, shards)
	return string(value.Reveal()), err
}
