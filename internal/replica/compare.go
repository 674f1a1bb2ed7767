package replica

import (
	"bytes"
	"fmt"
	"slices"
	"time"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/commitlog"
	"github.com/dsvault/dsv/internal/wire"
)

// Nodes compare their copies every second, since Kafka may hold records back from one of them, or give it
// other ones. What fewer than k nodes say does not count: they could lie to keep this node from serving.

// Judging returns an error if this node may not check tokens: its copy of the settings has
// stopped while k others read on, or is older than those of k others. A token that was revoked would be
// valid here. Where all copies have stopped, none can be revoked, and the cluster goes on.
func (r *Replica) Judging() error {
	b := r.behind.Load()
	if d := r.Diverged(commitlog.Control); d != "" && (b == nil || b.readOn >= r.cfg.Quorum.K || d == outvoted) {
		return &dsv.Error{Kind: dsv.KindUnavailable, Code: dsv.CodeLogDiverged, Detail: "this node's copy of the settings no longer matches the log: " + d}
	}
	if b != nil && b.revision > r.Book().Revision() && (!r.control.complete.Load() || time.Since(b.since) >= maxBehind) {
		return &dsv.Error{Kind: dsv.KindUnavailable, Code: dsv.CodeNotReady, RetryAfter: time.Second,
			Detail: "the tokens have changed, and this node cannot read the change from the log; use another node"}
	}
	return nil
}

// maxBehind is how long a node that has read the log once may be behind others.
const maxBehind = 5 * time.Second

// behind says how many others read on in the settings, which revision others have, and since when this
// node has lacked what they have.
type behind struct {
	readOn   int
	revision uint64
	since    time.Time
}

// HeardOf takes what other nodes say of their copies now.
func (r *Replica) HeardOf(said []*wire.Info) {
	for i, p := range r.compared() {
		var others []*wire.Position
		for _, info := range said {
			if list := info.GetPositions(); i < len(list) {
				others = append(others, list[i])
			}
		}
		r.compare(p, others)
	}
	var revisions []uint64
	readOn := 0
	for _, i := range said {
		revisions = append(revisions, i.GetSettings())
		if !i.GetSettingsStopped() {
			readOn++
		}
	}
	slices.Sort(revisions)
	b := behind{readOn: readOn, since: time.Now()}
	if k := r.cfg.Quorum.K; len(revisions) >= k {
		b.revision = revisions[len(revisions)-k]
	}
	if old := r.behind.Load(); old != nil && old.revision > r.Book().Revision() {
		b.revision, b.since = max(b.revision, old.revision), old.since
	}
	r.behind.Store(&b)
}

// outvoted stops a partition whose state k other nodes do not share.
var outvoted = "other nodes have another state at the same place, so this node has read other records than they"

// compare checks a partition against the positions of other nodes in it.
func (r *Replica) compare(p *part, others []*wire.Position) {
	var offsets []int64
	k, lost, differ := r.cfg.Quorum.K, 0, 0
	for _, at := range others {
		if at.GetOffset()/dsv.LogPlaces != int64(r.cfg.Log.Generation()) {
			continue // it follows another log
		}
		offsets = append(offsets, at.GetOffset())
		if at.GetLost() {
			lost++
		} else if differs, _ := r.Differs(at); differs {
			differ++
		}
	}
	// If k nodes have lost records, nobody can write there, and this node does not read the newest state.
	if lost >= k && p != r.control && p.diverged.CompareAndSwap(nil, &lostElsewhere) || differ >= k && p.diverged.CompareAndSwap(nil, &outvoted) {
		r.leaveEnded()
		r.cfg.Logger.Error("a partition of the log stops", "partition", p.id, "why", r.Diverged(p.id))
	}
	slices.Sort(offsets)
	p.mu.Lock()
	defer p.mu.Unlock()
	if len(offsets) >= k && (p.targetAt.IsZero() || p.head.Offset >= p.target) {
		p.target, p.targetAt = offsets[len(offsets)-k], time.Now()
	}
}

// lags reports whether this node lacks records that k others had applied some seconds ago. It does not
// know then which shards it lacks.
func (p *part) lags() bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	return !p.targetAt.IsZero() && p.head.Offset < p.target && time.Since(p.targetAt) >= maxBehind
}

// Stalled reports whether this node acknowledges no writes for now: it cannot follow the log, or too few
// others have read a change of owners.
func (r *Replica) Stalled() bool { return r.cfg.Log.Down() || r.Stuck() != nil || r.ownersUnknown() }

// compared returns the partitions in the order of Positions.
func (r *Replica) compared() []*part { return append(slices.Clip(r.parts), r.control) }

// Positions tells other nodes how far this one is in each partition, and then in the control topic.
func (r *Replica) Positions() (out []*wire.Position) {
	for _, p := range r.compared() {
		p.mu.Lock()
		head, at, digest := p.head, p.digestAt, p.digests[p.digestAt]
		p.mu.Unlock()
		out = append(out, &wire.Position{Partition: uint32(p.id), Offset: head.Offset, HeadDigest: head.Digest[:], DigestOffset: at, Digest: digest[:], Lost: r.Damaged(p.id)})
	}
	return out
}

// Differs reports whether another node has another state than this one at the same offset. ok is false if
// they have no digest at a common offset.
func (r *Replica) Differs(at *wire.Position) (differs, ok bool) {
	id := dsv.Partition(at.GetPartition())
	if id != commitlog.Control && int(id) >= len(r.parts) {
		return false, false
	}
	p := r.part(id)
	p.mu.Lock()
	defer p.mu.Unlock()
	own, theirs := p.digests[at.GetDigestOffset()], at.GetDigest()
	if p.head.Offset == at.GetOffset() {
		own, theirs = p.head.Digest, at.GetHeadDigest()
	}
	var none [32]byte
	ok = own != none && len(theirs) == len(none) && !bytes.Equal(theirs, none[:])
	return ok && !bytes.Equal(own[:], theirs), ok
}

// Name is what messages call a partition.
func Name(p dsv.Partition) string {
	if p == commitlog.Control {
		return "the settings"
	}
	return fmt.Sprintf("partition %d", p)
}
