package meta

import (
	"bytes"
	"slices"

	"github.com/dsvault/dsv/internal/base/lists"
	"github.com/dsvault/dsv/internal/format"
	"github.com/dsvault/dsv/internal/meta/metapb"
	"github.com/dsvault/dsv/internal/protocol/proof"
)

const (
	// MaxGroupOps bounds the operations of all transactions in a GROUP. So a record never adds more outcomes than
	// it can remove.
	MaxGroupOps = cleanupsPerRecord
	// MaxGroupedPrepare bounds each PREPARE in a GROUP, in bytes. So a GROUP always fits a record.
	MaxGroupedPrepare = 8 << 10
)

// GroupOps returns how many operations a GROUP may have where a value has n shards.
func GroupOps(n int) int { return min(MaxGroupOps, maxShards/n) }

// Groupable reports whether a GROUP may have this transaction at a level: it reads and changes only a few rows.
func (p *Prepare) Groupable(level format.Level) bool {
	maxChecks := 0
	switch {
	case level.Has(format.GroupedBatch):
		maxChecks = len(p.Keys)
	case level.Has(format.GroupedCheck):
		maxChecks = 1
	}
	small := len(p.Bytes) <= MaxGroupedPrepare && len(p.Msg.GetChecks()) <= maxChecks
	return p.void == "" && small && !slices.ContainsFunc(p.Msg.GetOps(), needsOwnRecord)
}

func needsOwnRecord(op *metapb.Op) bool {
	kind := op.GetKind()
	plain := isPut(kind) || kind == metapb.OpKind_DELETE || keepsVersion(kind)
	return !plain || op.GetOptions().GetMetadata() != nil
}

// CommitRecord returns a record with as many of the leading commits as can share one, and their number. If there are
// several commits, they must be groupable, of one partition, and within GroupOps together. Their acknowledgements must
// be validly signed.
func CommitRecord(commits []*metapb.Commit) (_ *metapb.Record, taken int) {
	first := commits[0]
	for taken < len(commits) && sharesTree(commits[taken], first) {
		taken++
	}
	if taken < 2 {
		return &metapb.Record{Body: &metapb.Record_Commit{Commit: first}}, 1
	}
	group := &metapb.Group{Size: first.Acks[0].Size}
	for _, a := range first.Acks {
		group.Acks = append(group.Acks, &metapb.GroupAck{Holder: a.Holder, StoreId: a.StoreId, Signature: a.Signature})
	}
	for _, c := range commits[:taken] {
		leaf := c.Acks[0]
		group.Commits = append(group.Commits,
			&metapb.GroupCommit{Prepare: c.Prepare, Preimage: c.Preimage, Index: leaf.Index, Path: leaf.Path})
	}
	return &metapb.Record{Version: uint32(format.Group.Since()), Body: &metapb.Record_Group{Group: group}}, taken
}

// sharesTree reports whether all holders of c have signed the same Merkle tree, and other has the same signatures.
func sharesTree(c, other *metapb.Commit) bool {
	return slices.EqualFunc(c.Acks, other.Acks, func(a, b *metapb.Ack) bool {
		return sameLeaf(a, c.Acks[0]) && a.Holder == b.Holder && bytes.Equal(a.Signature, b.Signature)
	})
}

func expand(group *metapb.Group, c *metapb.GroupCommit) *metapb.Commit {
	acks := lists.Map(group.GetAcks(), func(a *metapb.GroupAck) *metapb.Ack {
		return &metapb.Ack{
			Holder:    a.GetHolder(),
			StoreId:   a.GetStoreId(),
			Signature: a.GetSignature(),
			Size:      group.GetSize(),
			Index:     c.GetIndex(),
			Path:      c.GetPath(),
		}
	})
	return &metapb.Commit{Prepare: c.GetPrepare(), Preimage: c.GetPreimage(), Acks: acks}
}

// DecodeCommits reads the COMMITs of a record as DecodeCommit does. A malformed GROUP has none. read must be
// DecodePrepare, or a cache of it.
func DecodeCommits(rec *metapb.Record, n int, signed func(Root) bool, read func([]byte) *Prepare) []*Commit {
	if body, ok := rec.GetBody().(*metapb.Record_Commit); ok {
		return []*Commit{DecodeCommit(body.Commit, n, signed, read)}
	}
	return readGroup(rec.GetGroup(), n, signed, read)
}

// readGroup verifies the signatures for the first COMMIT only. They hold for the others, since each path must lead
// to the same root. What depends on the active level is left to machine.group.
func readGroup(group *metapb.Group, n int, signed func(Root) bool, read func([]byte) *Prepare) []*Commit {
	if len(group.GetAcks()) > n {
		return nil
	}
	var commits []*Commit
	var signedRoot [32]byte
	ops := 0
	for i, c := range group.GetCommits() {
		commit := &Commit{preimage: c.GetPreimage()}
		if i == 0 {
			commit = DecodeCommit(expand(group, c), n, signed, read)
		} else {
			commit.Prepare = read(c.GetPrepare())
			commit.acks = commits[0].acks
		}
		root, ok := proof.RootOf(commit.Digest, c.GetIndex(), group.GetSize(), c.GetPath())
		if i == 0 {
			signedRoot = root
		}
		ops += len(commit.Keys)
		if !ok || root != signedRoot || !commit.Groupable(format.Newest) || ops > GroupOps(n) {
			return nil
		}
		commits = append(commits, commit)
	}
	return commits
}

// commitsOfRecord returns the COMMITs of the current record.
func (m *machine) commitsOfRecord(conf Config) []*Commit {
	if m.in.Commits != nil {
		return m.in.Commits
	}
	return DecodeCommits(m.in.Record, conf.Q.N, func(r Root) bool { return r.Signed(conf.ClusterID) }, DecodePrepare)
}

// group applies the COMMITs of a GROUP in order. The record is void if all of them are, or if one could never count.
func (m *machine) group(conf Config) error {
	if !format.Level(m.in.Record.GetVersion()).Has(format.Group) {
		return m.void(VoidVersion)
	}
	commits := m.commitsOfRecord(conf)
	neverCounts := func(c *Commit) bool { return c.Void(conf) != "" || c.Tx.Partition != m.p || !c.Groupable(conf.Level) }
	if slices.ContainsFunc(commits, neverCounts) {
		return m.void(VoidMalformed)
	}
	all := Effects{Void: VoidMalformed, Grouped: make([]CommitResult, len(commits))}
	for i, c := range commits {
		m.eff = Effects{}
		if err := m.commit(&conf, c); err != nil {
			return err
		}
		all.Grouped[i] = m.eff.ResultOf(0)
		if all.Void != "" {
			all.Void = m.eff.Void
		}
	}
	m.eff = all
	return nil
}

// CommitResult is the effect of one COMMIT, alone or in a GROUP.
type CommitResult struct {
	Void    string    // why it had no effect
	Decided *Decision // nil if it had none
}

// ResultOf returns the effect of one of the record's COMMITs, by its index in DecodeCommits.
func (e *Effects) ResultOf(i int) CommitResult {
	if i < len(e.Grouped) {
		return e.Grouped[i]
	}
	return CommitResult{Void: e.Void, Decided: e.Decided}
}
