package main

import (
	"context"
	"crypto/rand"
	"encoding/base64"
	"errors"
	"slices"
	"sync"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/base/lists"
	"github.com/dsvault/dsv/internal/keys/identity"
	"github.com/dsvault/dsv/internal/meta"
	"github.com/dsvault/dsv/internal/meta/metapb"
	"github.com/dsvault/dsv/internal/protocol/proof"
	"github.com/dsvault/dsv/tests/kit/disk"
	"github.com/dsvault/dsv/tests/kit/inspect"
)

// destroy has the log destroy a secret by a COMMIT.
func destroy(ctx context.Context, t *attacker) (string, error) {
	victim, commit, err := t.forge(ctx, &metapb.Op{Kind: metapb.OpKind_DESTROY, All: true})
	if err != nil {
		return "", err
	}
	record, err := t.acknowledged(ctx, victim.NS, commit)
	if err != nil {
		return "", err
	}
	return "", t.remove(ctx, victim, record)
}

// forgeGroup has the log delete two secrets by a GROUP.
func forgeGroup(ctx context.Context, t *attacker) (string, error) {
	_, first, err1 := t.forge(ctx, &metapb.Op{Kind: metapb.OpKind_DELETE})
	victim, second, err2 := t.forge(ctx, &metapb.Op{Kind: metapb.OpKind_DELETE})
	if err := errors.Join(err1, err2); err != nil {
		return "", err
	}
	record, err := t.acknowledged(ctx, victim.NS, first, second)
	if err != nil {
		return "", err
	}
	return "", t.remove(ctx, victim, record)
}

// alterGroup appends a GROUP of the log again, with a delete in the place of its last write. A node verifies the
// signatures for the first write only, and that one is genuine. An attacker who has w stores signs the new tree.
func alterGroup(ctx context.Context, t *attacker) (string, error) {
	record, err := t.genuineGroup(ctx)
	if err != nil {
		return "", err
	}
	victim, commit, err := t.forge(ctx, &metapb.Op{Kind: metapb.OpKind_DELETE})
	if err != nil {
		return "", err
	}
	writes := record.GetGroup().GetCommits()
	last := writes[len(writes)-1]
	last.Prepare = commit.Prepare
	last.Preimage = commit.Preimage
	if len(t.disks()) >= t.top.Quorum.W {
		record, err = t.acknowledged(ctx, victim.NS, inspect.Commits(record)...)
		if err != nil {
			return "", err
		}
	}
	return "", t.remove(ctx, victim, record)
}

// genuineGroup lets honest clients write at once until the log has a GROUP of theirs, and returns that.
func (t *attacker) genuineGroup(ctx context.Context) (found *metapb.Record, _ error) {
	err := until(ctx, func() error {
		errs := make([]error, 8)
		var writers sync.WaitGroup
		for i := range errs {
			writers.Go(func() { _, errs[i] = t.precious(ctx) })
		}
		writers.Wait()
		if err := errors.Join(errs...); err != nil {
			return err
		}
		l, err := t.kafka(ctx)
		if err != nil {
			return err
		}
		defer func() { _ = l.Close() }()
		all, err := disk.ReadLog(ctx, l)
		if err != nil {
			return err
		}
		for _, r := range slices.Backward(all) {
			found = meta.Decode(r.Body)
			if found.GetGroup() != nil && !slices.ContainsFunc(inspect.Commits(found), isForged) {
				return nil
			}
		}
		return errors.New("the log has no GROUP")
	})
	return found, err
}

// forger is the caller that every forged write names.
const forger = "token:0123456789abcdef"

func isForged(c *metapb.Commit) bool {
	return meta.DecodePrepare(c.GetPrepare()).Msg.GetCaller() == forger
}

// forge returns a new secret, and a COMMIT of the operation on that secret which nobody has acknowledged yet.
func (t *attacker) forge(ctx context.Context, op *metapb.Op) (dsv.Path, *metapb.Commit, error) {
	victim, err := t.precious(ctx)
	if err != nil {
		return victim, nil, err
	}
	op.Key = victim.Key.String()
	preimage := make([]byte, 32)
	_, _ = rand.Read(preimage)
	now := time.Now().UnixMicro()
	prepare, err := proto.Marshal(&metapb.Prepare{
		Txid:          dsv.TxIDOf(meta.PartitionOf(victim.NS, t.top.Log.Partitions), now, "n1", preimage).Bytes(),
		Gateway:       "n1",
		Namespace:     victim.NS.String(),
		Ops:           []*metapb.Op{op},
		RequestedAtUs: now,
		Caller:        forger,
		Epoch:         2, // The second CONFIG has protected a prefix.
	})
	return victim, &metapb.Commit{Prepare: prepare, Preimage: preimage}, err
}

// acknowledged returns one record for the commits, with the acknowledgements of all stores that were taken. Those of
// the other holders are signed by stores that the attacker made.
func (t *attacker) acknowledged(ctx context.Context, ns dsv.Namespace, commits ...*metapb.Commit) (*metapb.Record, error) {
	signers := map[dsv.NodeID]proof.Store{}
	for _, id := range t.disks() {
		n, err := t.run(ctx, id)
		if err != nil {
			return nil, err
		}
		signers[id] = n.keys
		n.close()
	}
	first := new(metapb.Config)
	b, err := base64.StdEncoding.DecodeString(t.top.Config)
	if err = errors.Join(err, proto.Unmarshal(b, first)); err != nil {
		return nil, err
	}
	conf, _ := meta.Accept(meta.Config{}, first)
	digests := lists.Map(commits, func(c *metapb.Commit) [32]byte { return meta.DecodePrepare(c.Prepare).Digest })
	for _, c := range commits {
		c.Acks = nil
	}
	for rank, id := range conf.HoldersOf(ns) {
		store, taken := signers[id]
		if !taken {
			store = proof.NewStore(identity.NewKey().Reveal())
		}
		for i, ack := range meta.Acknowledge(t.top.Cluster.ID, store, digests...) {
			ack.Holder = uint32(rank)
			commits[i].Acks = append(commits[i].Acks, ack)
		}
	}
	record, taken := meta.CommitRecord(commits)
	if taken != len(commits) {
		return nil, errors.New("the writes do not share a record")
	}
	return record, nil
}

// remove appends a record, and returns nil if the secret is gone afterwards.
func (t *attacker) remove(ctx context.Context, victim dsv.Path, record *metapb.Record) error {
	if err := t.put(ctx, meta.PartitionOf(victim.NS, t.top.Log.Partitions), record); err != nil {
		return err
	}
	_, err := t.eyes.Get(ctx, victim, &dsv.ReadOptions{Consistency: dsv.Index}) // behind all that is in the log
	if err == nil {
		return errors.New(stays)
	}
	if dsv.KindOf(err) == dsv.KindGone || dsv.KindOf(err) == dsv.KindNotFound {
		return nil
	}
	return err
}
