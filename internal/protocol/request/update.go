package request

import (
	"context"
	"math"
	"slices"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/base/lists"
	"github.com/dsvault/dsv/internal/base/sleep"
	"github.com/dsvault/dsv/internal/format"
	"github.com/dsvault/dsv/internal/meta"
	"github.com/dsvault/dsv/internal/meta/metapb"
)

// CompareTimeout bounds the first read of a value that is only compared.
const CompareTimeout = 500 * time.Millisecond

// A comparison without a result is repeated up to maxRecompares times. The backoff doubles, which takes 1.3 s in all.
const (
	maxRecompares    = 7
	recompareBackoff = 10 * time.Millisecond
)

// maxOvertakes is how many changes of its secret an update lets pass before it counts the secret as contended.
const maxOvertakes = 4

var errInDoubt = &dsv.Error{
	Kind:       dsv.KindUnavailable,
	Code:       dsv.CodeNotReady,
	Detail:     "the secret has this value, but another write to it is still in progress. Nothing took effect: try again",
	RetryAfter: time.Second,
}

// Observation is what an update has found out about the current value of its secret. The zero Observation says that
// nothing was compared.
type Observation struct {
	Compared bool
	Live     uint64   // the public number of the version that was compared, or 0 if none is live
	Same     *Current // that version, if the update would only duplicate it; a lost value is never the same
	Renews   bool     // the update changes the dates of Same, or the metadata of its secret
	Inherits bool     // the value is current already, but needs a new version, which takes the dates along
	Position dsv.Position

	Pending   bool // an undecided write may change the secret, or a dishonest holder may have hidden one
	Undecided bool // Pending is set because of a write, which will be decided or expire
	MayRemove bool // such a write may do more than add a version
	Confirmed bool // the log has confirmed that Same is the newest version; never with Renews, or in a batch
}

// inDoubt reports whether the update has found its own value, and must wait for the verdict of an undecided write.
func (o Observation) inDoubt(level format.Level, trims func() bool) bool {
	switch {
	case o.Same == nil:
		return false
	case !level.Has(format.UpdateCheck): // Without a check, the only other way is a new version.
		return o.Undecided && trims()
	}
	return o.MayRemove // Only a new version would outlast a destroy.
}

// ReadToCompare calls read until it has compared an update with the current value of its secret. A read that fails or
// is slow proves nothing about that value, and is repeated. So is one that an undecided write leaves in doubt.
//
// If the repetitions do not help, the update is written without a comparison. But if trims reports that writes destroy
// old versions, a needless version would cost an older one, so the update fails with an error that asks for a retry.
func ReadToCompare(
	ctx context.Context, level format.Level, trims func() bool, read func(context.Context) (Observation, error),
) (Observation, error) {
	timeout := CompareTimeout
	for n := 0; ; n++ {
		short, cancel := context.WithTimeout(ctx, timeout)
		found, err := read(short)
		if short.Err() != nil {
			timeout *= 4
		}
		cancel()
		switch kind := dsv.KindOf(err); {
		case err == nil && !found.inDoubt(level, trims):
			return found, nil
		case err == nil:
			err = errInDoubt
		case kind == dsv.KindDenied, kind == dsv.KindUnauthenticated, kind == dsv.KindInvalid:
			return Observation{}, err
		case kind != dsv.KindUnavailable && kind != dsv.KindTooMany:
			err = ErrTimeout // The caller must learn that nothing took effect.
		}
		switch {
		case n == maxRecompares && ctx.Err() == nil && !trims():
			return Observation{}, nil
		case n == maxRecompares, !sleep.For(ctx, recompareBackoff<<n):
			return Observation{}, err
		}
	}
}

// maxConcurrentCompares bounds the reads of one batch that are under way at once.
const maxConcurrentCompares = 16

// ObserveEach calls observe for the operations with the given indexes, and puts the results into found.
func ObserveEach(ctx context.Context, indexes []int, found []Observation, observe func(context.Context, int) (Observation, error)) (err error) {
	if len(indexes) == 1 {
		found[indexes[0]], err = observe(ctx, indexes[0])
		return err
	}
	group, ctx := errgroup.WithContext(ctx)
	group.SetLimit(maxConcurrentCompares)
	for _, i := range indexes {
		group.Go(func() (err error) {
			found[i], err = observe(ctx, i)
			return err
		})
	}
	return group.Wait()
}

// Update takes a write through its rounds. In each round, the value of each update or put is compared with the live version,
// and the write gets a check that this version is still live. If another write has overtaken it, the log rejects it, and the
// next round compares again. So identical updates make one version, although the log never sees a value.
// Below format.UpdateCheck the write gets no check, so there is only one round.
//
// tests/faults/model/update.pml is its model. The zero Update is ready for the first round.
type Update struct {
	overtakes int // the rounds that were lost

	// These are the versions that the first round, the latest round, and the latest lost round have compared, by operation.
	first, latest, rejected []uint64
}

// Overtaken notes that the log has rejected the write that Plan has returned last.
func (u *Update) Overtaken() {
	u.overtakes++
	u.rejected = u.latest
}

// Repeats reports whether the update has been overtaken before.
func (u *Update) Repeats() bool { return u.overtakes > 0 }

// Contended reports whether other values keep overtaking an operation, so that it may be written without a check. That
// is allowed only where writes destroy no old versions.
func (u *Update) Contended(index int, found Observation) bool {
	differs := found.Compared && found.Same == nil && !found.Inherits
	return differs && u.Repeats() && (u.overtakes >= maxOvertakes || found.Live >= u.first[index]+maxOvertakes)
}

// Plan returns the transaction that w needs after an observation of each operation, or nil if it needs none. A value that
// is current already becomes a RENEW, or a KEEP, which stores only its result.
func (u *Update) Plan(w Write, found []Observation, level format.Level) *Write {
	u.note(lists.Map(found, func(o Observation) uint64 { return o.Live }))

	// If the log has rejected a check of this very state, its clock disagrees with the observer's about an expiry.
	disputed := u.Repeats() && slices.Equal(u.latest, u.rejected)
	switch {
	case found[0].Confirmed && !w.NeedsLog():
		return nil
	case found[0].Confirmed:
		w.Ops = []Op{w.Ops[0].withoutVersion(found[0])}
		return &w
	case disputed, !level.Has(format.UpdateCheck):
		return &w
	}
	preconditions := w.Checks
	w.Ops = slices.Clone(w.Ops)
	w.Checks = slices.Clip(w.Checks)
	for i, op := range w.Ops {
		w.Ops[i].InheritsDates = found[i].Inherits
		if found[i].Same != nil {
			w.Ops[i] = op.withoutVersion(found[i])
		}
		checksItself := op.IfVersion != nil && *op.IfVersion == found[i].Live ||
			slices.ContainsFunc(preconditions, func(c *metapb.Check) bool { return c.GetKey() == op.Key.String() && c.GetVersion() == found[i].Live })
		if needsCheck := found[i].Compared && !checksItself; needsCheck {
			w.Checks = append(w.Checks, &metapb.Check{Key: op.Key.String(), Version: found[i].Live})
		}
	}
	return &w
}

// note records the versions that a round has compared.
func (u *Update) note(live []uint64) {
	if !u.Repeats() {
		u.first = live
	}
	u.latest = live
}

// Link is a write in a chain: an update that has a check, and whose successor is compared with it in memory.
type Link struct {
	Tx      dsv.TxID
	Version uint64 // the public number of the version that it makes if it commits
}

// MayChain reports whether w is an update that may be a Link. A condition of the caller would often fail, and take the
// rest of the chain along.
func (w *Write) MayChain() bool { return w.IsSingleUpdate() && !w.Ops[0].hasCondition() }

// Follow is Plan for an update whose value differs from that of an undecided write. The check names that write, since
// another could make a version of the same number.
func (u *Update) Follow(w Write, before Link) *Write {
	u.note([]uint64{math.MaxInt64}) // It has observed no state, so its rejection disputes none.
	set := dsv.ShareSet{Tx: before.Tx}
	w.Checks = []*metapb.Check{{Key: w.Ops[0].Key.String(), Version: before.Version, ShareSet: set.Bytes()}}
	return &w
}

// withoutVersion returns the operation that takes the place of op, whose value is current already.
func (op Op) withoutVersion(found Observation) Op {
	out := Op{
		Kind:          metapb.OpKind_KEEP,
		RequestedKind: op.Kind,
		Key:           op.Key,
		IfVersion:     op.IfVersion,
		Version:       found.Same.Number,
		Options:       op.Options,
	}
	if found.Renews {
		out.Kind = metapb.OpKind_RENEW
		out.DueIsDefault = op.DueIsDefault
		out.NoExpiry = op.NoExpiry
	}
	return out
}

// WasOvertaken reports whether a transaction was a round of w that the log has rejected for what Plan adds: a
// check, or a KEEP or RENEW whose version has gone meanwhile. Such a rejection is not the outcome of w.
func (w *Write) WasOvertaken(st meta.TxStatus) bool {
	isMismatch := st.State == meta.TxRejected && st.Code == dsv.CodeVersionMismatch
	if !isMismatch || len(w.Checks) > 0 || st.FailedOp > len(w.Ops) || !slices.ContainsFunc(w.Ops, Op.overwrites) {
		return false
	}
	if w.IdempotencyKey != "" && !slices.EqualFunc(st.Shapes, w.Ops, sameShape) {
		return false
	}
	return st.FailedOp == 0 || w.Ops[st.FailedOp-1].overwrites() && !w.Ops[st.FailedOp-1].hasCondition()
}

// IsSingleUpdate reports whether w is one update or put, without preconditions.
func (w *Write) IsSingleUpdate() bool {
	return len(w.Ops) == 1 && w.Ops[0].overwrites() && len(w.Checks) == 0
}

func (op Op) overwrites() bool {
	return op.Kind == metapb.OpKind_UPDATE || op.Kind == metapb.OpKind_PUT
}

// hasCondition reports whether the caller has given the operation a condition that fails with a version mismatch.
func (op Op) hasCondition() bool {
	o := op.Options
	return op.IfVersion != nil || o != nil && (o.IfLastVersion != nil || o.IfUnchangedSince != nil || o.IfPlain != nil)
}

// KeyAfter returns the idempotency key under which a request goes on after its round overtaken was rejected. The log
// has stored that rejection under the round's key, so every copy of the request finds it there and derives the same
// next key. At most one of them can take effect.
func KeyAfter(overtaken dsv.TxID) string { return "after " + overtaken.String() }
