package cache

import (
	"bytes"
	"context"
	"crypto/ed25519"
	"errors"
	"log/slog"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/access/auth"
	"github.com/dsvault/dsv/internal/access/control"
	"github.com/dsvault/dsv/internal/commitlog"
	"github.com/dsvault/dsv/internal/format"
	"github.com/dsvault/dsv/internal/meta"
	"github.com/dsvault/dsv/internal/meta/metapb"
	"github.com/dsvault/dsv/internal/store"
	"github.com/dsvault/dsv/internal/store/badger"
)

func must(t testing.TB, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

var errAway = errors.New("the database is away")

// faultyStore is a real store whose reads can fail or be slow, and whose Watch can lose commits.
type faultyStore struct {
	store.Store
	commits                *store.Watcher
	feed                   store.Feed
	away, slow, deaf, full atomic.Bool
}

func (s *faultyStore) Watch(ctx context.Context, prefixes ...[]byte) (*store.Watcher, error) {
	return s.feed.Watch(ctx, prefixes...)
}

func (s *faultyStore) Begin(ctx context.Context, mode store.Mode) (store.Txn, error) {
	if mode == store.ReadWrite && s.full.Load() {
		return nil, store.ErrDiskFull
	}
	tx, err := s.Store.Begin(ctx, mode)
	return faultyTxn{tx, s}, err
}

type faultyTxn struct {
	store.Txn
	s *faultyStore
}

func (tx faultyTxn) Scan(prefix []byte, page store.Page) ([]store.Row, bool, error) {
	if tx.s.away.Load() {
		return nil, false, errAway
	}
	if tx.s.slow.Load() {
		time.Sleep(time.Second)
	}
	return tx.Txn.Scan(prefix, page)
}

func (tx faultyTxn) Commit() error {
	if err := tx.Txn.Commit(); err != nil {
		return err
	}
	events, err := tx.s.commits.Take()
	for _, event := range events {
		wrote := map[string][]byte{}
		for _, row := range event.Rows {
			wrote[string(row.Key)] = row.Value
		}
		if !tx.s.deaf.Load() {
			tx.s.feed.Publish(event.Revision, wrote)
		}
	}
	return err
}

// node applies settings with the real state machine, as a replica does.
type node struct {
	*Cache
	t        *testing.T
	st       *faultyStore
	operator ed25519.PrivateKey
	conf     meta.Config
	offset   int64
	log      bytes.Buffer
	stop     func() error // ends Run, and returns its error
}

// withNode runs a test in simulated time.
func withNode(t *testing.T, test func(*testing.T, *node)) {
	synctest.Test(t, func(t *testing.T) {
		st := badger.OpenMemory()
		defer st.Close()
		commits, err := st.Watch(t.Context())
		must(t, err)
		n := &node{t: t, st: &faultyStore{Store: st, commits: commits}, operator: ed25519.NewKeyFromSeed(make([]byte, 32))}
		n.start(Config{})
		defer func() { _ = n.stop() }()

		public := []byte(n.operator.Public().(ed25519.PublicKey))
		n.conf = meta.Config{
			Cluster: "test", Members: []dsv.NodeID{"n1", "n2", "n3"}, Q: dsv.Quorum{K: 2, N: 3, W: 3}, Partitions: 1,
			Level: format.Newest, Operators: [][]byte{public}, MemberKeys: [][]byte{public, public, public},
		}
		signed, err := n.conf.Sign(n.operator, meta.Config{})
		must(t, err)
		n.record(&metapb.Record{Body: &metapb.Record_Config{Config: signed}})
		test(t, n)
	})
}

// start opens a new cache in place of the running one.
func (n *node) start(cfg Config) {
	if n.stop != nil {
		_ = n.stop()
	}
	ctx, cancel := context.WithCancel(n.t.Context())
	cfg.Store = n.st
	cfg.Logger = slog.New(slog.NewTextHandler(&n.log, nil))
	c, err := Open(ctx, cfg)
	must(n.t, err)
	ended := make(chan error, 1)
	go func() {
		ended <- c.Run(ctx)
		close(ended)
	}()
	n.Cache = c
	n.stop = func() error {
		cancel()
		return <-ended
	}
	synctest.Wait()
}

func (n *node) record(m *metapb.Record) {
	n.t.Helper()
	tx, err := n.st.Begin(n.t.Context(), store.ReadWriteReserve)
	must(n.t, err)
	rec := commitlog.Record{Partition: commitlog.Control, Offset: n.offset, AppendTime: time.Now().UnixMicro()}
	n.offset++
	effect, err := control.Apply(tx, "", rec, m)
	if !effect.Changed {
		n.t.Fatalf("the record has no effect: %v", err)
	}
	must(n.t, n.Commit(n.t.Context(), tx))
}

func (n *node) set(s *auth.Setting, err error) (id string) {
	n.t.Helper()
	must(n.t, err)
	auth.SignAs(auth.Operator, n.operator, auth.SigningScope(s, n.conf.Scope()), s)
	n.record(&metapb.Record{Body: &metapb.Record_Setting{Setting: s}})
	return s.GetId()
}

func (n *node) grant(life time.Duration) (id string) {
	return n.set(auth.Issue(auth.NewToken(), auth.TokenRequest{Name: "t", Prefixes: []string{"a"}, Verbs: []string{"read"}, TTL: life}))
}

func (n *node) revoke(id string) { n.set(auth.Revocation(id), nil) }

// tamper writes past the state machine.
func (n *node) tamper(f func(store.Txn) error) {
	n.t.Helper()
	must(n.t, store.Transact(n.t.Context(), n.st, store.ReadWrite, store.Txn.Commit, f))
	synctest.Wait()
}

func (n *node) verify() dsv.StoreReport {
	n.t.Helper()
	report, err := n.Verify(n.t.Context(), 0)
	must(n.t, err)
	return report
}

func (n *node) wantNoDrift() {
	n.t.Helper()
	n.verify()
	if stats := n.Stats(); !stats.LastDriftAt.IsZero() {
		n.t.Errorf("false alarm: %+v", stats)
	}
}
