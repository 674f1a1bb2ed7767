package audit

import (
	"bytes"
	"cmp"
	"context"
	"crypto/ed25519"
	"encoding/binary"
	"slices"
	"sync/atomic"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/audit/auditpb"
	"github.com/dsvault/dsv/internal/audit/chain"
	"github.com/dsvault/dsv/internal/base/limit"
	"github.com/dsvault/dsv/internal/base/lists"
	"github.com/dsvault/dsv/internal/base/sleep"
	"github.com/dsvault/dsv/internal/protocol/proof"
	"github.com/dsvault/dsv/internal/protocol/wire"
)

const (
	headsFile = "heads"
	// headTimeout is how long a member has to return its head.
	headTimeout = time.Second
	// headPeriods is the number of periods into which a witness divides Config.Keep. For each, it keeps the last head of
	// each run.
	headPeriods = 90
	// maxRuns bounds the heads of one node in one period, so that restarts push no earlier head out.
	maxRuns = 8
	// maxChains bounds the chains of which a witness learns from others.
	maxChains = MaxCopies
	// maxRunsReported bounds the earlier runs whose heads a witness reports back to their node.
	maxRunsReported = 16
)

// Cluster gives access to the audit logs of all members, this node included.
type Cluster interface {
	Members() []dsv.NodeID
	// Removed returns the former members.
	Removed() []dsv.NodeID
	// HasOriginalStore reports whether a member still has the store with which it has joined: that was never replaced,
	// and the cluster was not restored since. known is false while the Kafka log does not show it yet.
	HasOriginalStore(dsv.NodeID) (original, known bool)
	// FirstWrite returns when the first version of any secret was committed, in microseconds, or math.MaxInt64 if
	// there is none. known is false while this node may lack that version.
	FirstWrite() (micros int64, known bool)
	// KeyOf returns the public key of a member, and nil for any other node.
	KeyOf(dsv.NodeID) []byte
	Query(context.Context, dsv.NodeID, *auditpb.Request) (*auditpb.Response, error)
}

// witness keeps heads of the other members' chains.
//
// A head covers all records before it, so it replaces an earlier one of the same run, which is the time from one
// opening of the chain to the next. The last head of an earlier run stays, because the files may have been rewritten
// while the node was stopped.
type witness struct {
	newest atomic.Pointer[map[ChainName]*auditpb.Head]   // of each chain; the map is never changed
	runs   atomic.Pointer[map[ChainName][]*auditpb.Head] // see earlierRuns; the map is never changed

	lock    limit.Queue // guards the fields below, also during I/O
	heads   []*auditpb.Head
	loaded  bool
	unsaved bool
}

// Witness collects the heads of the other members every minute, until ctx ends.
func (l *Log) Witness(ctx context.Context, cluster Cluster) {
	for sleep.For(ctx, time.Minute) {
		_, _ = l.collectHeads(ctx, cluster) // The next round tries again.
	}
}

// collectHeads asks the other members for their heads, and returns all that this node keeps then.
func (l *Log) collectHeads(ctx context.Context, cluster Cluster) ([]*auditpb.Head, error) {
	return l.storeHeads(ctx, l.fetchHeads(ctx, cluster), true)
}

// storeHeads adds heads that are already verified, and returns all that this node keeps. Unless save is set, they stay
// in memory until a later call.
func (l *Log) storeHeads(ctx context.Context, fresh []*auditpb.Head, save bool) ([]*auditpb.Head, error) {
	w := &l.witness
	unlock, err := w.lock.Lock(ctx, "")
	if err != nil {
		return nil, err
	}
	defer unlock()
	// While the log fails, its earlier keys may not be loaded, and the file would seem to be damaged.
	hasFiles := !l.inMemory.Load() && l.writer.err() == nil
	if hasFiles && !w.loaded {
		if err := l.loadHeads(); err != nil {
			return nil, err
		}
	}
	for _, h := range fresh {
		w.add(h, l.cfg.Keep.Microseconds()/headPeriods)
	}
	oldest := time.Now().Add(-l.cfg.Keep).UnixMicro()
	w.heads = slices.DeleteFunc(w.heads, func(h *auditpb.Head) bool { return h.Seen < oldest })
	w.publish()
	// On a full disk, the heads stay in memory until there is room.
	if save && hasFiles && w.unsaved && !l.cfg.Detached() {
		w.unsaved = l.storeSealed(headsFile, l.keys.all()[0], wire.Marshal(&auditpb.Heads{Heads: w.heads})) != nil
	}
	return slices.Clone(w.heads), nil
}

func (w *witness) publish() {
	newest := map[ChainName]*auditpb.Head{}
	for _, h := range w.heads {
		if name := NameOfHead(h); h.Sequence > newest[name].GetSequence() {
			newest[name] = h
		}
	}
	runs := map[ChainName][]*auditpb.Head{}
	for _, h := range slices.Backward(w.heads) {
		name := NameOfHead(h)
		sameRun := func(other *auditpb.Head) bool { return bytes.Equal(other.GetRun(), h.Run) }
		if len(runs[name]) < maxRunsReported && !sameRun(newest[name]) && !slices.ContainsFunc(runs[name], sameRun) {
			runs[name] = append(runs[name], h)
		}
	}
	w.newest.Store(&newest)
	w.runs.Store(&runs)
}

// earlierRuns returns the last head of each recent run of a chain, besides that of its newest head.
func (w *witness) earlierRuns(name ChainName) []*auditpb.Head {
	if runs := w.runs.Load(); runs != nil {
		return (*runs)[name]
	}
	return nil
}

func (w *witness) newestHeads() map[ChainName]*auditpb.Head {
	if newest := w.newest.Load(); newest != nil {
		return *newest
	}
	return nil
}

// learnHeads keeps the heads in the members' inventories that are newer than its own. So the knowledge that a chain
// has existed, and how far it went, outlasts the disks of its first witnesses.
func (l *Log) learnHeads(ctx context.Context, cluster Cluster, reported []*auditpb.Head) {
	known := l.witness.newestHeads()
	var fresh []*auditpb.Head
	newChains := 0
	for _, h := range reported {
		name := NameOfHead(h)
		own := name == l.ownName()
		tooMany := known[name] == nil && len(known)+newChains >= maxChains
		if own || tooMany || h.Sequence <= known[name].GetSequence() {
			continue
		}
		keyIsGone := wellFormed(h) && slices.Contains(cluster.Removed(), name.Node)
		if !keyIsGone && !SignedBy(h, l.cfg.Cluster, cluster.KeyOf(name.Node)) {
			continue
		}
		now := time.Now().UnixMicro()
		h = proto.CloneOf(h)
		h.Seen = min(cmp.Or(h.Seen, now), now)
		fresh = append(fresh, h)
		if known[name] == nil {
			newChains++
		}
	}
	if len(fresh) > 0 || known == nil {
		_, _ = l.storeHeads(ctx, fresh, newChains > 0) // The next round tries again.
	}
}

// fetchHeads returns the valid heads of the members that answer.
func (l *Log) fetchHeads(ctx context.Context, cluster Cluster) []*auditpb.Head {
	ctx, cancel := context.WithTimeout(ctx, headTimeout)
	defer cancel()
	members := cluster.Members()
	heads := make([]*auditpb.Head, len(members))
	lists.Parallel(members, func(i int, node dsv.NodeID) {
		if node == l.cfg.Node {
			return
		}
		query := &auditpb.Request_OwnHead{OwnHead: &auditpb.OwnHead{}}
		response, err := cluster.Query(ctx, node, &auditpb.Request{Question: query})
		if err != nil || len(response.Heads) != 1 {
			return
		}
		if h := response.Heads[0]; h.Node == string(node) && SignedBy(h, l.cfg.Cluster, cluster.KeyOf(node)) {
			heads[i] = proto.CloneOf(h)
			heads[i].Seen = time.Now().UnixMicro()
		}
	})
	return slices.DeleteFunc(heads, func(h *auditpb.Head) bool { return h == nil })
}

func (l *Log) loadHeads() error {
	content, err := l.loadSealed(headsFile, l.keys.all()...)
	if err != nil {
		return err
	}
	var stored auditpb.Heads
	if err := wire.Unmarshal(content, &stored, 0); err != nil {
		return err
	}
	l.witness.heads = append(stored.Heads, l.witness.heads...)
	l.witness.loaded = true
	return nil
}

// add adds a head, which may replace one of the same period. period is the length of a period in microseconds.
func (w *witness) add(h *auditpb.Head, period int64) {
	replace := -1
	runs := 0
	for i, kept := range w.heads {
		if kept.Node != h.Node {
			continue
		}
		sameRun := bytes.Equal(kept.Chain, h.Chain) && bytes.Equal(kept.Run, h.Run)
		if sameRun && h.Sequence <= kept.Sequence {
			return
		}
		if kept.Seen/period == h.Seen/period {
			runs++
			if sameRun || runs == maxRuns {
				replace = i
			}
		}
	}
	if replace >= 0 {
		w.heads = slices.Delete(w.heads, replace, replace+1)
	}
	w.heads = append(w.heads, h)
	w.unsaved = true
}

// sign returns the head as other members keep it. The caller must not change it.
func (l *Log) sign(head chain.Head) *auditpb.Head {
	if h := l.signed.Load(); h != nil && bytes.Equal(h.Hash, head.Hash[:]) && bytes.Equal(h.Run, head.Run[:]) {
		return h
	}
	h := &auditpb.Head{
		Node:     string(l.cfg.Node),
		Chain:    head.Chain[:],
		Run:      head.Run[:],
		Sequence: head.Sequence,
		Hash:     head.Hash[:],
		Time:     head.Time,
	}
	key := ed25519.NewKeyFromSeed(l.cfg.MemberKey.Reveal())
	defer clear(key)
	h.Signature = proof.Sign(key, proof.Audit, l.cfg.Cluster, signedFields(h)...)
	l.signed.Store(h)
	return h
}

// SignedBy reports whether a head is well-formed, and signed with a member's key.
func SignedBy(h *auditpb.Head, cluster string, key []byte) bool {
	return wellFormed(h) && proof.Verify(key, h.Signature, proof.Audit, cluster, signedFields(h)...)
}

func wellFormed(h *auditpb.Head) bool {
	var form chain.Head
	names := len(h.Chain) == len(form.Chain) && len(h.Run) == len(form.Run)
	return names && len(h.Hash) == len(form.Hash) && len(h.Signature) == ed25519.SignatureSize
}

func signedFields(h *auditpb.Head) [][]byte {
	sequence := binary.BigEndian.AppendUint64(nil, h.Sequence)
	at := binary.BigEndian.AppendUint64(nil, uint64(h.Time))
	return [][]byte{[]byte(h.Node), h.Chain, h.Run, sequence, h.Hash, at}
}
