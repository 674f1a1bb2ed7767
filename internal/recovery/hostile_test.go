package recovery_test

import (
	"bytes"
	"crypto/tls"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"net/http/httptest"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/access/auth"
	"github.com/dsvault/dsv/internal/access/control"
	"github.com/dsvault/dsv/internal/commitlog"
	"github.com/dsvault/dsv/internal/meta"
	"github.com/dsvault/dsv/internal/meta/metapb"
	"github.com/dsvault/dsv/internal/protocol/wire"
	"github.com/dsvault/dsv/internal/recovery"
	"github.com/dsvault/dsv/internal/store"
	"github.com/dsvault/dsv/internal/store/badger"
	"github.com/dsvault/dsv/tests/kit/cluster"
	"github.com/dsvault/dsv/tests/kit/core"
	"github.com/dsvault/dsv/tests/kit/faults"
)

// An admin who was dismissed gets no backup, not even of a node that cannot read that from the log, once enough others
// report that there are newer settings.
func TestBackupForDismissedAdmin(t *testing.T) {
	c := core.New(t, core.Options{Nodes: 4, Quorum: dsv.Quorum{K: 2, N: 4, W: 3}})
	n, admin := c.Nodes[0], c.Admin
	web := httptest.NewTLSServer(nil) // for its certificate
	defer web.Close()
	l, err := tls.Listen("tcp", "127.0.0.1:0", web.TLS)
	c.Must(err)
	defer l.Close()
	backup := func() error {
		s := &recovery.Source{Host: core.Follows(true), Store: n.Store, ClusterID: c.Config().ClusterID, Partitions: 1, Replica: core.FakeReplica{Replica: n.Rep}, Backups: make(chan struct{}, 2),
			Backup: recovery.Backup{Cluster: "test", Node: n.ID, Key: dsv.SecretOf(make([]byte, 32)), Member: n.Config().MemberKey, Shares: func() ([]byte, error) { return nil, nil }}}
		go func() {
			if conn, err := l.Accept(); err == nil {
				recovery.Serve(conn.(*tls.Conn), func() {}, s, slog.New(slog.DiscardHandler))
			}
		}()
		from := recovery.Client{ID: n.ID, API: l.Addr().(*net.TCPAddr).String(), TLS: &tls.Config{InsecureSkipVerify: true}, Cluster: c.Config().ClusterID, Author: admin.ID, Key: admin.Key()}
		return from.Backup(ctx, func(r *recovery.Reader) error { return r.Copy(new(bytes.Buffer), nil) })
	}
	c.Must(backup())
	c.CutLog(0)
	c.RevokeToken(admin.ID)
	newest := n.Rep.Partitions.Tokens().Revision() + 1
	n.ObserveInfo(&wire.Info{Settings: newest}, &wire.Info{Settings: newest})
	time.Sleep(5 * time.Second)
	if backup() == nil {
		t.Error("he got one")
	}
}

// Somebody with the log key poses as the tool, and writes among the chunks of a snapshot. Nodes that need the snapshot
// still find the right one.
func TestForgedChunksOfASnapshot(t *testing.T) {
	bubble(t, func(c *core.Cluster) {
		a, empty := c.Nodes[0], c.Nodes[1]
		write(c, "K", "v", a, empty)
		for _, n := range c.Nodes {
			n.Stop()
		}
		m := begin(c, 0)
		m.beside = func(p dsv.Partition) {
			if p != commitlog.Control {
				for _, key := range []string{"m\x00\x00x", "something else"} {
					chunk := &metapb.Chunk{Rows: []*metapb.Row{{Key: []byte(key), Value: []byte("x")}}}
					c.AppendAs(m.Log, p, &metapb.Record{Body: &metapb.Record_Chunk{Chunk: chunk}})
				}
			}
		}
		m.fill(c, a.Store)
		c.Must(empty.Store.Close())
		empty.Store = nil
		follow(c, empty)
		if x, y := logStartOf(c, a.Store, 0), logStartOf(c, empty.Store, 0); x != y {
			t.Errorf("it has %v, and the log %v", y, x)
		}
	})
}

// A tool has written its CONFIG and broken off. Whoever has the key of the log copies it into the control topic, with
// the true settings. Nodes must not drop their snapshots for a log that has none.
func TestAttackerCompletesANewLog(t *testing.T) {
	bubble(t, func(c *core.Cluster) {
		a := c.Nodes[0]
		a.Stop()
		m := begin(c, 0)
		m.unauthenticated = true
		m.fill(c, a.Store, 0)
		newest(c, 0)
	})
}

// A snapshot has a forged admin token, and also a tombstone for it. The token can still be revoked. dsvctl does so with
// all tokens of a backup.
func TestForgedTokenInASnapshot(t *testing.T) {
	bubble(t, func(c *core.Cluster) {
		a := c.Nodes[0]
		for _, n := range c.Nodes {
			n.Stop()
		}
		tx, err := a.Store.Begin(ctx, store.ReadWriteReserve)
		c.Must(err)
		row, err := tx.Get([]byte("dtoken:" + c.Admin.ID))
		c.Must(err)
		c.Must(errors.Join(tx.Put([]byte("dremoved-token:"+c.Admin.ID), row), core.ForgeSettingsDigest(tx, 'x', row), tx.Commit()))
		begin(c, 0).fill(c, a.Store)
		follow(c, a)
		a.Start()
		a.Ready()
		s := auth.Revocation(c.Admin.ID)
		auth.SignAs(auth.Operator, c.Operator, c.Config().ClusterID, s)
		if _, _, err := a.Rep.Settings.PutSetting(ctx, s, nil); err != nil || a.Rep.Partitions.Tokens().Has(c.Admin.ID) {
			t.Errorf("he stays: %v", err)
		}
		a.Stop()
		c.Must(a.Open(a.Config())) // the digest of the settings fits
	})
}

// Whoever has the key of the log writes into each new one before the tool does, also what the operator has signed for
// one that was given up. The log is made all the same, and its partitions have one CONFIG.
func TestAttackersInANewLog(t *testing.T) {
	bubble(t, func(c *core.Cluster) {
		a := c.Nodes[0]
		write(c, "K", "old", c.Nodes...)
		for _, n := range c.Nodes {
			n.Stop()
		}
		begin(c, 0).fill(c, a.Store, commitlog.Control)
		m := begin(c, 0)
		old := c.Config()
		given := old
		given.Generation, given.Starts = 1, []meta.LogStart{{Next: 1}, {Next: 1}}
		pb, err := given.Sign(c.Operator, old)
		c.Must(err)
		cfg := c.LogConfig("stranger", dsv.NewIncarnation())
		cfg.Generation = m.generation
		l, err := commitlog.Open(ctx, cfg)
		c.Must(err)
		defer l.Close()
		for _, p := range l.Partitions() {
			for _, x := range append(configs(c, a.Store), pb) {
				c.AppendAs(l, p, &metapb.Record{Body: &metapb.Record_Config{Config: x}})
			}
		}
		m.fill(c, a.Store)
		newest(c, m.generation)
		for _, n := range c.Nodes {
			follow(c, n)
			n.Start()
		}
		for _, n := range c.Nodes {
			n.Ready()
		}
		write(c, "K", "new", c.Nodes...)
	})
}

func configs(c *core.Cluster, st store.Store) (all []*metapb.Config) {
	view(c, st, func(tx store.Txn) (err error) {
		all, err = control.Configs(tx)
		return err
	})
	return all
}

// An attacker makes a log with an operator key that was replaced. A node that knows the CONFIG that replaced it ignores
// that log.
func TestNewLogOfAnAttacker(t *testing.T) {
	bubble(t, func(c *core.Cluster) {
		for _, n := range c.Nodes {
			n.Stop()
		}
		begin(c, 0).fill(c, c.Nodes[0].Store)
		newest(c, 1)
		own := c.Config()
		for range 3 { // his list of CONFIGs is as long, or shorter
			own.Epoch, own.Sum = own.Epoch+1, [32]byte{1}
			if g, err := recovery.NewestGeneration(ctx, logConfig(c), own); err != nil || g != 0 {
				t.Errorf("at epoch %d the newest log is %d, %v", own.Epoch, g, err)
			}
		}
	})
}

// Whatever time the broker gives the records, they stay for as long as the nodes are told, and go then.
func TestTrimmingIgnoresTheBrokersClock(t *testing.T) {
	for _, jump := range []time.Duration{-24 * time.Hour, 24 * time.Hour} {
		synctest.Test(t, func(t *testing.T) {
			const keep = time.Minute
			c := core.New(t, core.Options{Nodes: 4, Quorum: dsv.Quorum{K: 2, N: 4, W: 3}, KeepLog: keep})
			c.Broker.AdvanceClock(jump)
			began := time.Now()
			for range 100 {
				c.AppendBarrier(0)
			}
			l := c.OpenLog("tool", dsv.NewIncarnation())
			c.Eventually(10*keep, func() error {
				time.Sleep(time.Second)
				if at, err := faults.FirstOffset(ctx, l, 0); err != nil || at == 0 {
					return fmt.Errorf("after a jump of %v the log begins at %d: %v", jump, at, err)
				}
				return nil
			})
			if took := time.Since(began); took < keep {
				t.Errorf("after a jump of %v records went after %v", jump, took)
			}
		})
	}
}

// Somebody has a node's certificate and an old backup of it, and answers in its place.
func TestAnOldBackupIsNotSentAgain(t *testing.T) {
	c := core.New(t, core.Options{})
	n, id, old := c.Nodes[0], c.Config().ClusterID, new(bytes.Buffer)
	web := httptest.NewTLSServer(nil) // for its certificate
	defer web.Close()
	backup := func(serve func(*tls.Conn), to *bytes.Buffer) error {
		l, err := tls.Listen("tcp", "127.0.0.1:0", web.TLS)
		c.Must(err)
		defer l.Close()
		go func() {
			if conn, err := l.Accept(); err == nil {
				defer conn.Close()
				serve(conn.(*tls.Conn))
			}
		}()
		from := recovery.Client{ID: n.ID, API: l.Addr().String(), TLS: &tls.Config{InsecureSkipVerify: true}, Cluster: id, Author: c.Admin.ID, Key: c.Admin.Key()}
		return from.Backup(ctx, func(r *recovery.Reader) error { return r.Copy(to, nil) })
	}
	s := &recovery.Source{Host: core.Follows(true), Store: n.Store, ClusterID: id, Partitions: 1, Replica: core.FakeReplica{Replica: n.Rep}, Backups: make(chan struct{}, 1),
		Backup: recovery.Backup{Node: n.ID, Key: dsv.SecretOf(make([]byte, 32)), Member: n.Config().MemberKey, Shares: func() ([]byte, error) { return nil, nil }}}
	c.Must(backup(func(conn *tls.Conn) { recovery.Serve(conn, func() {}, s, slog.New(slog.DiscardHandler)) }, old))
	replay := func(member dsv.Secret) error {
		return backup(func(conn *tls.Conn) {
			if _, err := cluster.ImpersonateNode(conn, id, member); err == nil {
				_, _ = conn.Write(old.Bytes())
			}
		}, new(bytes.Buffer))
	}
	c.Must(replay(n.Config().MemberKey)) // with the key it works
	if err := replay(dsv.SecretOf(make([]byte, 32))); err == nil || !strings.Contains(err.Error(), "does not prove") {
		t.Errorf("without the key: %v", err)
	}
}

// An unauthenticated client claims to be the operator. A node that serves refuses it without reading the CONFIG of each
// partition.
func TestAnUnauthenticatedClientMakesANodeReadNoRows(t *testing.T) {
	c := core.New(t, core.Options{})
	n, id := c.Nodes[0], c.Config().ClusterID
	web := httptest.NewTLSServer(nil) // for its certificate
	defer web.Close()
	l, err := tls.Listen("tcp", "127.0.0.1:0", web.TLS)
	c.Must(err)
	defer l.Close()
	closed := badger.OpenMemory()
	c.Must(closed.Close())
	go func() {
		if conn, err := l.Accept(); err == nil {
			recovery.Serve(conn.(*tls.Conn), func() {}, &recovery.Source{Store: closed, ClusterID: id, Replica: core.FakeReplica{Replica: n.Rep}, Backup: recovery.Backup{Member: n.Config().MemberKey}}, slog.New(slog.DiscardHandler))
		}
	}()
	to := recovery.Client{API: l.Addr().String(), TLS: &tls.Config{InsecureSkipVerify: true}, Cluster: id, Author: auth.Operator, Key: c.Admin.Key(), Member: c.Config().KeyOf(n.ID)}
	if _, err := to.Report(ctx); err == nil || !strings.Contains(err.Error(), "not signed by an operator key") {
		t.Error(err)
	}
}
