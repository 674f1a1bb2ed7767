package gateway

import (
	"context"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/access/auth"
	"github.com/dsvault/dsv/internal/format"
	"github.com/dsvault/dsv/internal/meta"
	"github.com/dsvault/dsv/internal/node/replica"
	"github.com/dsvault/dsv/internal/node/txn"
	"github.com/dsvault/dsv/internal/protocol/request"
	"github.com/dsvault/dsv/internal/repair"
	"github.com/dsvault/dsv/internal/shard"
	"github.com/dsvault/dsv/internal/store"
)

// update is the gateway's side of a request.Update: it compares a write with the current values before each round.
type update struct {
	request.Update
	secrets *Secrets
	session *Session
	req     *txn.Request

	place     *place // nil unless the update is in the line of its secret
	committed bool
}

var errNoTurn = &dsv.Error{
	Kind:       dsv.KindUnavailable,
	Code:       dsv.CodeNotReady,
	Detail:     "other writes kept changing the secret, which has max_versions. Nothing took effect: try again",
	RetryAfter: time.Second,
}

// plan returns the transaction of the next round. If the one value of the write is current already and nothing has to be
// stored, it returns the result instead. It compares only the values that the caller may read, so that no other caller
// can test a guess.
func (u *update) plan(ctx context.Context) (*txn.Request, []dsv.Written, error) {
	sec := u.secrets
	indexes := slices.DeleteFunc(u.req.Comparable(u.level()), func(i int) bool {
		return !u.session.Can(OnSecret(auth.Read, u.req.Path(i)))
	})
	if len(indexes) == 0 { // This is the way of a create, and of every other write that replaces no value.
		return u.req, nil, nil
	}
	if err := u.awaitTurn(ctx); err != nil {
		return nil, nil, err
	}
	if u.place != nil && u.place.follows != nil {
		before := *u.place.follows
		return u.linked(u.Follow(u.req.Write, before), before.Version), nil, nil
	}
	if err := sec.runner.Admit(u.req); err != nil { // Refuse early: the read can take long.
		return nil, nil, err
	}
	all, err := u.observeAll(ctx, indexes)
	if err != nil {
		return nil, nil, err
	}
	for _, i := range indexes {
		if u.givesUp(i, all[i]) {
			all[i] = request.Observation{}
		}
	}
	found := all[0] // Only a write of one operation can do without the log, or have a place in a line.
	if found.Same != nil {
		u.close() // It makes no version, so no other write needs to wait for it.
	}
	write := u.Plan(u.req.Write, all, u.level())
	if write == nil {
		return nil, u.req.UnchangedResult(found), nil
	}
	if u.place != nil && found.Undecided {
		sec.turns.noteRival(u.place)
	}
	if u.place != nil && found.Live > 0 && len(write.Checks) > 0 && u.req.MayChain() {
		sec.runner.Expect(u.req) // The group must wait for the whole chain.
		return u.linked(write, found.Live), nil, nil
	}
	return u.running(write), nil, nil
}

// observeAll compares the operations with the given indexes, and returns an observation for each operation.
func (u *update) observeAll(ctx context.Context, indexes []int) (found []request.Observation, err error) {
	found = make([]request.Observation, len(u.req.Ops))
	if len(found) == 1 {
		u.secrets.runner.Announce(u.req)
	} else if indexes, err = u.observeChanged(ctx, indexes, found); err != nil {
		return nil, err
	}
	return found, request.ObserveEach(ctx, indexes, found, func(ctx context.Context, i int) (request.Observation, error) {
		trims := func() bool { return u.trims(i) }
		return request.ReadToCompare(ctx, u.level(), trims, func(ctx context.Context) (request.Observation, error) { return u.observe(ctx, i) })
	})
}

// observeChanged observes the operations of a batch whose values differ from the live ones, with one read for all. It
// returns the indexes of the others, and of those that this read could not compare. It does not confirm that this node
// is up to date: if it is behind, the log rejects the checks.
func (u *update) observeChanged(ctx context.Context, indexes []int, found []request.Observation) (rest []int, err error) {
	sec, p := u.secrets, u.secrets.partitions.PartitionOf(u.req.NS)
	var wanted []wantedValue
	size := 0
	err = sec.db.View(func(tx store.Txn) error {
		for _, i := range indexes {
			live, exists, err := meta.Newest(tx, p, u.req.Path(i))
			if err != nil {
				return err
			}
			found[i] = request.Observation{Compared: true}
			if !exists || !live.At(time.Now().UnixMicro()).Live() {
				continue
			}
			found[i].Live = live.PublicNumber()
			if live.PaddedSize != shard.PaddedSize(u.req.Ops[i].Value.Len()) {
				continue
			}
			if live.PaddedSize/sec.member.Quorum.K > maxSmallShard { // It would get a read of its own anyway.
				rest = append(rest, i)
				continue
			}
			if err := (attachmentGuard{sec.db, u.session}).authorize(tx, match{version: live}); err != nil {
				return err
			}
			wanted = append(wanted, wantedValue{version: &live, dst: new(dsv.Secret), reading: new(repair.ReadResult), index: i + 1, compare: &comparison{}})
			size += live.PaddedSize
		}
		if u.Repeats() { // The first round has wiped its values, and its charge stays.
			return nil
		}
		return u.session.Charge(memoryPerValueByte * size)
	})
	if err != nil {
		return nil, err
	}
	ctx, cancel := context.WithTimeout(ctx, request.CompareTimeout)
	defer cancel()
	_ = sec.readValues(ctx, u.session, wanted, nil) // A value that is missing gets a read of its own, which reports why.
	for _, w := range wanted {
		if i := w.index - 1; w.dst.Reveal() == nil || w.dst.Equal(u.req.Ops[i].Value) {
			rest = append(rest, i)
		}
		w.dst.Wipe()
	}
	return rest, nil
}

// running returns the request with the transaction of one round.
func (u *update) running(write *request.Write) *txn.Request {
	toRun := *u.req
	toRun.Write = *write
	return &toRun
}

// linked is running for a write that replaces the given version, and that the next update in line may follow.
func (u *update) linked(write *request.Write, replaces uint64) *txn.Request {
	toRun := u.running(write)
	toRun.OnJoin = func(tx dsv.TxID) {
		u.secrets.turns.extendChain(u.place, request.Link{Tx: tx, Version: replaces + 1})
	}
	return toRun
}

func (u *update) level() format.Level {
	partitions := u.secrets.partitions
	return partitions.ConfigOf(partitions.PartitionOf(u.req.NS)).Level
}

// close lets the writes go on that wait for this one.
func (u *update) close() {
	if u.place != nil {
		u.secrets.turns.leave(u.place, u.committed)
		u.place = nil
	}
	u.req.Withdraw()
}

// trims reports whether a new version of an operation's secret destroys an old one, or may do so.
func (u *update) trims(index int) bool {
	trims, err := replica.Read(u.secrets.db, func(tx store.Txn) (bool, error) {
		return meta.WritesTrim(tx, u.secrets.partitions.Count(), u.req.Path(index))
	})
	return trims || err != nil
}

// awaitTurn lines up the updates of a contended secret under max_versions. They never give up comparing, so all but one
// would be staged for nothing. New updates line up too, or they would overtake those that have the turn.
func (u *update) awaitTurn(ctx context.Context) error {
	turns := &u.secrets.turns
	if u.place == nil {
		if contended := u.Repeats() || turns.isContended(u.req.Path(0)); !contended || !u.req.IsSingleUpdate() || !u.trims(0) {
			return nil
		}
		u.place = newPlace(u.req)
	}
	u.req.Withdraw()
	deadline, _ := ctx.Deadline() // A round that begins at the last moment would end with an unknown outcome.
	ctx, cancel := context.WithDeadline(ctx, deadline.Add(-u.secrets.timeout/4))
	defer cancel()
	if !turns.await(ctx, u.place, u.Repeats()) {
		return errNoTurn
	}
	return nil
}

// givesUp reports whether an operation is written without a check, because many clients overwrite its secret with
// different values. Once one update has found that out, others that meet a pending write need not lose rounds first.
func (u *update) givesUp(index int, found request.Observation) bool {
	contended := u.Contended(index, found)
	likelyOvertaken := found.Pending && found.Same == nil && !found.Inherits && u.secrets.contended.has(u.req.Path(index))
	if !contended && !likelyOvertaken || u.trims(index) {
		return false
	}
	if contended {
		u.secrets.contended.add(u.req.Path(index))
	}
	return true
}

// observe reads an operation's secret strictly, and compares its value. That happens before the write begins, so that nothing is
// staged for an update that changes nothing.
func (u *update) observe(ctx context.Context, index int) (request.Observation, error) {
	sec, op, path := u.secrets, u.req.Ops[index], u.req.Path(index)
	isBatch := len(u.req.Ops) > 1
	found := request.Observation{Compared: true}
	newest := sec.versionLookup(u.session, path, dsv.ReadOptions{})
	q := &query{
		path:    path,
		session: u.session,
		verb:    auth.Read,
		lookup: func(tx store.Txn) (match, error) {
			m, err := newest(tx)
			found.Live = 0
			if m.err == nil {
				found.Live = m.version.PublicNumber()
			}
			return m, err
		},
		needValue: true,
		inBatch:   isBatch,
		compare: &comparison{
			size: shard.PaddedSize(op.Value.Len()),
			// Without a check, a comparison with an outdated version would go unnoticed, and cost an old version.
			needsNewest: func() bool { return !u.level().Has(format.UpdateCheck) && u.trims(index) },
		},
	}
	got, err := sec.read(ctx, q)
	defer got.value.Wipe()
	found.Position = got.position
	found.Pending = got.pending
	found.Undecided = got.undecided
	found.MayRemove = got.mayRemove
	switch {
	case got.lost, dsv.KindOf(err) == dsv.KindNotFound:
		return found, nil
	case err != nil, !got.value.Equal(op.Value):
		return found, err
	}
	inherited, err := sec.db.InheritedLimits(u.req.NS)
	if err != nil {
		return found, err
	}
	found = u.req.Compare(index, found, request.CurrentOf(got.version, inherited), got.value, u.level())
	if found.Same != nil && !found.Renews && !isBatch {
		u.req.Withdraw()
		found.Confirmed = !got.pending && u.isNewestInLog(ctx, got.version)
	}
	return found, nil
}

// isNewestInLog reports whether v is the live version at the end of the log. Dishonest holders could hide a write.
func (u *update) isNewestInLog(ctx context.Context, v meta.Version) bool {
	f, err := u.secrets.Head(ctx, u.session, v.Path, dsv.ReadOptions{Consistency: dsv.Index})
	return err == nil && f.Version == v.PublicNumber() && f.ValidFrom == foundOf(v.Path, v, time.Time{}).ValidFrom
}

// contendedFor is how long a gateway remembers that a secret is contended.
const contendedFor = time.Second

// contention has the secrets on which an update has just given up comparing. The zero value is ready to use.
type contention struct {
	mu    sync.Mutex
	since map[dsv.Path]time.Time
}

func (c *contention) add(path dsv.Path) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.since == nil {
		c.since = map[dsv.Path]time.Time{}
	}
	maps.DeleteFunc(c.since, func(_ dsv.Path, since time.Time) bool { return time.Since(since) >= contendedFor })
	c.since[path] = time.Now()
}

func (c *contention) has(path dsv.Path) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	return time.Since(c.since[path]) < contendedFor
}
