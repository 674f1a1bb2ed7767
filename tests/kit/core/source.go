package core

import (
	"context"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/commitlog"
	"github.com/dsvault/dsv/internal/meta"
	"github.com/dsvault/dsv/internal/meta/metapb"
	"github.com/dsvault/dsv/internal/node/replica"
	"github.com/dsvault/dsv/internal/protocol/health"
	"github.com/dsvault/dsv/internal/recovery"
	"github.com/dsvault/dsv/internal/store"
	"github.com/dsvault/dsv/internal/store/state"
)

// Follows is a recovery.Host that says whether it follows its log, and could follow any other log.
type Follows bool

// Follows implements recovery.Host.
func (f Follows) Follows() bool { return bool(f) }

// NextLog implements recovery.Host.
func (Follows) NextLog(int) (recovery.Report, error) { return recovery.Report{}, nil }

// AsHost returns a recovery.Host that follows its log as long as the node's replica does.
func (n *Node) AsHost() recovery.Host { return replicaHost{rep: n.Rep} }

type replicaHost struct{ rep *replica.Replica }

func (h replicaHost) Follows() bool                      { return !h.rep.Health.Has(health.LogLost) }
func (replicaHost) NextLog(int) (recovery.Report, error) { return recovery.Report{}, nil }

// FakeReplica is a recovery.Replica whose answers a test chooses. Where a function is nil, it answers as a healthy
// replica would.
type FakeReplica struct {
	// Replica answers Config, Append, Leave and VerifyBackup. Without it, Config is read from Store.
	Replica *replica.Replica
	Store   store.Store

	NotInSync bool
	IsCurrent func() bool
	IsFresh   func(spare bool) bool
	Stops     func(dsv.Partition) state.Stop
}

// Config implements recovery.Replica.
func (f FakeReplica) Config() (conf meta.Config) {
	if f.Replica != nil {
		return f.Replica.Partitions.Config()
	}
	err := store.View(context.Background(), f.Store, func(tx store.Txn) (err error) {
		conf, _, err = meta.ReadConfig(tx, commitlog.Control)
		return err
	})
	if err != nil {
		panic(err)
	}
	return conf
}

// Append implements recovery.Replica.
func (f FakeReplica) Append(p dsv.Partition, rec *metapb.Record, done func(int64, error)) error {
	if f.Replica == nil {
		return recovery.ErrStoreNotOpen
	}
	return f.Replica.Appender.Append(p, rec, done)
}

// VerifyBackup implements recovery.Replica.
func (f FakeReplica) VerifyBackup(id string, signed func(key []byte) bool) error {
	return f.Replica.Settings.VerifyBackup(id, signed)
}

// Leave implements recovery.Replica.
func (f FakeReplica) Leave(generation int) {
	if f.Replica != nil {
		f.Replica.Leave(generation)
	}
}

// StopOf implements recovery.Replica.
func (f FakeReplica) StopOf(p dsv.Partition) state.Stop {
	if f.Stops == nil {
		return state.Stop{}
	}
	return f.Stops(p)
}

// InSync implements recovery.Replica.
func (f FakeReplica) InSync() bool { return !f.NotInSync }

// Current implements recovery.Replica.
func (f FakeReplica) Current() bool { return f.IsCurrent == nil || f.IsCurrent() }

// Fresh implements recovery.Replica.
func (f FakeReplica) Fresh(spare bool) bool { return f.IsFresh == nil || f.IsFresh(spare) }

// CanApply implements recovery.Replica.
func (FakeReplica) CanApply() error { return nil }

// MissingKeepers implements recovery.Replica.
func (FakeReplica) MissingKeepers() int { return 0 }

// OutvotedIf returns a function for FakeReplica.Stops that reports the chosen partitions as outvoted.
func OutvotedIf(chosen func(dsv.Partition) bool) func(dsv.Partition) state.Stop {
	return func(p dsv.Partition) state.Stop {
		if !chosen(p) {
			return state.Stop{}
		}
		return state.Stop{Reason: state.Outvoted}
	}
}
