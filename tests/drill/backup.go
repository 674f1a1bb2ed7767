package main

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"time"

	"github.com/dsvault/dsv/tests/cluster"
)

// backup: the site burns down. What is left lay elsewhere: the backups of three nodes, two people's
// keys, and one of the operator's.
func (d *drill) backup() {
	var backups []string
	safe := func(name string) string { return filepath.Join(d.dir, "safe", name) }
	d.Step("nine processes are up", d.start)
	d.Step("secrets are stored", d.store(enough))
	d.Step("dsvctl backup n1, n2 and n3, each to another place", func(ctx context.Context) error {
		for i := range 3 {
			out, err := d.c.Ctl(ctx, "backup", string(d.c.NodeID(i)), "--out", safe(fmt.Sprint("site-", i)), "--cluster", d.c.Layout().PeopleCluster()).CombinedOutput()
			if err != nil {
				return fmt.Errorf("dsvctl backup: %w: %s", err, out)
			}
			backups = append(backups, string(bytes.TrimSpace(out)))
			if out, err := d.c.Ctl(ctx, "backup", "verify", backups[i]).CombinedOutput(); err != nil {
				return fmt.Errorf("dsvctl backup verify: %w: %s", err, out)
			}
		}
		return nil
	})
	d.Step("everything burns down, Kafka too", func(context.Context) error {
		l := d.c.Layout()
		for from, name := range map[string]string{l.PersonKey("person-1"): "person-1.key", l.PersonKey("person-3"): "person-3.key", l.OperatorKey(2): "operator.key"} {
			if err := os.Rename(from, safe(name)); err != nil {
				return err
			}
		}
		return errors.Join(d.c.Close(), os.RemoveAll(d.options.Dir))
	})
	d.Step("dsvctl init --restore, and new machines start", func(ctx context.Context) error {
		d.options.Restore = backups
		return d.start(ctx)
	})
	for _, name := range []string{"person-1.key", "person-3.key"} {
		d.Step("dsvctl unseal "+name, func(ctx context.Context) error {
			return cluster.Within(ctx, 30*time.Second, func() error {
				// The exit code tells of n4 and n5, which are new and know other people.
				table, err := d.c.Ctl(ctx, "unseal", safe(name), "--cluster", d.c.Layout().PeopleCluster()).Output()
				d.Note("\n%s", bytes.TrimSpace(table))
				if bytes.Count(table, []byte(" given "))+bytes.Count(table, []byte("has its root key")) < 3 {
					return fmt.Errorf("dsvctl unseal: %w: %s", err, table)
				}
				return nil
			})
		})
	}
	d.Step("the machine of n5 fails", func(context.Context) error { return d.c.Node(4).Kill() })
	d.Step("dsvctl log rebuild", func(ctx context.Context) error {
		out, err := d.c.Ctl(ctx, "log", "rebuild", "--dir", d.c.Layout().Dir, "--with", safe("operator.key")).CombinedOutput()
		d.Note("\n%s", bytes.TrimSpace(out))
		if err != nil {
			return fmt.Errorf("dsvctl log rebuild: %w: %s", err, out)
		}
		return d.connect()
	})
	d.Step("secrets are stored again", d.store(100))
	d.Step("every secret is read", d.readAll)
	d.Step("n5 comes later", func(context.Context) error { return d.c.Node(4).Start() })
	d.Step("all nodes are healthy", d.healthy)
}
