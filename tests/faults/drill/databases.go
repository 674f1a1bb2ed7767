package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"
	"time"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/config"
	"github.com/dsvault/dsv/internal/node"
	"github.com/dsvault/dsv/internal/store"
	"github.com/dsvault/dsv/internal/store/state"
	"github.com/dsvault/dsv/tests/kit/cluster"
)

// databases: what can happen to the database of a node, and to nodes without volumes.
func (d *drill) databases() {
	d.writers = 4 // All servers share this machine, and more writers would leave the slowest node behind.
	d.Step("etcd, PostgreSQL and MariaDB are up", d.startDatabases)
	d.Step("nine processes are up", d.start)
	for i, driver := range []string{config.MySQL, config.Etcd, config.Postgres, config.Postgres, config.Postgres} {
		d.Step(fmt.Sprintf("n%d moves to %s", i+1, driver), d.moveStore(i, driver))
	}
	d.Step("all nodes are healthy", d.healthy)
	d.Step("status warns of the shared server", d.statusSays("n3, n4, n5 share one database server"))
	d.Step("secrets are stored", d.store(enough))

	d.Step("etcd is killed: n2 is not ready, and status says why", func(ctx context.Context) error {
		d.servers[config.Etcd].Kill()
		return errors.Join(d.statusSays("n2 waits for its database")(ctx), d.notReady(ctx, 1, "database"))
	})
	d.Step("secrets are stored without n2", d.store(100))
	d.Step("etcd is back, and n2 goes on by itself", func(ctx context.Context) error {
		return errors.Join(d.servers[config.Etcd].Resume(ctx), d.healthy(ctx))
	})

	d.Step("MariaDB is backed up", func(ctx context.Context) error {
		return errors.Join(d.servers[config.MySQL].Backup(ctx), d.healthy(ctx))
	})
	d.Step("secrets are stored", d.store(100))
	d.Step("under load, MariaDB is restored: n1 notices, changes owners, and repairs", d.underLoad(d.rollBack, d.healthy))
	d.Step("a shard is damaged in etcd, and n2 repairs it", d.damageRow)
	d.Step("under load, dsvctl keys rotate n3 leaves no row under the old key", d.underLoad(d.rotateRows))

	d.Step("everything is killed, and the nodes start without their data directories", func(ctx context.Context) error {
		err := d.c.PowerOff()
		for i := range d.c.Nodes() {
			err = errors.Join(err, os.RemoveAll(d.c.DataDir(i)))
		}
		return errors.Join(err, d.sealed(ctx))
	})
	d.unseal()
	d.Step("n4 and n5 are off, and every secret is read", d.readThree)
	d.Step("they have stopped cleanly, and keep their store ids", func(ctx context.Context) error {
		err := d.healthy(ctx)
		if strings.Contains(d.c.Node(3).OutputSinceStart(), "takes a new store id") {
			return errors.New("n4 has taken a new one")
		}
		return err
	})
}

// statusSays waits for some words among the reasons or the warnings of n1.
func (d *drill) statusSays(words string) action {
	return func(ctx context.Context) error {
		return cluster.Retry(ctx, time.Minute, func() error {
			status, err := d.nodes[0].Status(ctx)
			if err != nil {
				return err
			}
			said := strings.Join(slices.Concat(status.Why, status.Warnings), "\n")
			if !strings.Contains(said, words) {
				return fmt.Errorf("status says %q", said)
			}
			d.Note("\n%s", said)
			return nil
		})
	}
}

func (d *drill) configOf(i int) (config.Config, error) {
	return config.Load(d.c.Layout().NodeConfig(d.c.NodeID(i)), nil)
}

func (d *drill) notReady(ctx context.Context, i int, reason string) error {
	cfg, err := d.configOf(i)
	if err != nil {
		return err
	}
	if err := node.Probe(ctx, cfg); err == nil || !strings.Contains(err.Error(), reason) {
		return fmt.Errorf("the probe says %v", err)
	}
	return nil
}

func (d *drill) rollBack(ctx context.Context) error {
	changes := func() int { return strings.Count(d.c.Node(4).OutputSinceStart(), "a member has a new data directory") }
	before := changes()
	if err := d.servers[config.MySQL].Restore(ctx); err != nil {
		return err
	}
	return cluster.Retry(ctx, time.Minute, func() error {
		if !d.c.Node(0).HasPrinted("has gone back in time") || changes() == before {
			return errors.New("n1 has not noticed, or n5 has seen no change of owners")
		}
		return nil
	})
}

// editRows passes the rows of node i, as its database has them, to edit, and writes the rows that edit returns.
func (d *drill) editRows(ctx context.Context, i int, edit func([]store.Row) []store.Row) error {
	cfg, loadErr := d.configOf(i)
	client, _, clientErr := cfg.StoreClient()
	if err := errors.Join(loadErr, clientErr); err != nil {
		return err
	}
	db, err := d.servers[cfg.Store.Driver].Connect(ctx, client.Namespace)
	if err != nil {
		return err
	}
	defer db.Close()
	snapshot, err := db.Snapshot(ctx)
	if err != nil {
		return err
	}
	defer snapshot.Close()
	rows, err := snapshot.Scan(ctx, []byte("row/"), []byte("row0"), 1<<20)
	if err != nil {
		return err
	}
	if rows = edit(rows); rows == nil {
		return nil
	}
	return db.Commit(ctx, snapshot.Head(), snapshot.Head(), rows)
}

// splitKey returns the id of the root key and the store's own key of a row in a database.
func splitKey(row store.Row) (id, key string) {
	id, key, _ = strings.Cut(strings.TrimPrefix(string(row.Key), "row/"), "/")
	return id, key
}

func (d *drill) damageRow(ctx context.Context) error {
	const garbage = "garbage"
	damage := func(rows []store.Row) []store.Row {
		i := slices.IndexFunc(rows, func(row store.Row) bool {
			_, key := splitKey(row)
			return strings.HasPrefix(key, state.ShardRows)
		})
		return []store.Row{{Key: rows[i].Key, Value: []byte(garbage)}}
	}
	n2 := d.c.Node(1)
	err := errors.Join(n2.Kill(), cluster.Retry(ctx, time.Minute, func() error { return d.editRows(ctx, 1, damage) }), n2.Start())
	if err != nil {
		return err
	}
	err = errors.Join(
		d.awaitMember(ctx, 1, func(m dsv.MemberStatus) bool { return m.Whole }),
		d.awaitNoRow(ctx, 1, func(row store.Row) bool { return string(row.Value) == garbage }),
	)
	return errors.Join(err, n2.Stop(), n2.Start()) // The restart ends the alarm about the damage.
}

func (d *drill) awaitNoRow(ctx context.Context, i int, unwanted func(store.Row) bool) error {
	return cluster.Retry(ctx, time.Minute, func() error {
		var found error
		err := d.editRows(ctx, i, func(rows []store.Row) []store.Row {
			if at := slices.IndexFunc(rows, unwanted); at >= 0 {
				found = fmt.Errorf("the database still has %q", rows[at].Key)
			}
			return nil
		})
		return errors.Join(err, found)
	})
}

func (d *drill) rotateRows(ctx context.Context) error {
	var old string
	err := d.editRows(ctx, 2, func(rows []store.Row) []store.Row {
		old, _ = splitKey(rows[0])
		return nil
	})
	rotate := d.newKey(2, func(ctx context.Context) error {
		if err := d.mayStop(ctx, 2); err != nil {
			return err
		}
		if out, err := d.c.Ctl(ctx, "keys", "rotate", "n3").CombinedOutput(); err != nil {
			return fmt.Errorf("%w: %s", err, out)
		}
		return nil
	})
	if err := errors.Join(err, rotate(ctx)); err != nil {
		return err
	}
	return d.awaitNoRow(ctx, 2, func(row store.Row) bool {
		id, _ := splitKey(row)
		return id == old
	})
}
