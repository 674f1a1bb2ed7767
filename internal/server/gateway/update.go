package gateway

import (
	"context"
	"maps"
	"sync"
	"time"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/auth"
	"github.com/dsvault/dsv/internal/meta"
	"github.com/dsvault/dsv/internal/request"
	"github.com/dsvault/dsv/internal/server/replica"
	"github.com/dsvault/dsv/internal/server/txn"
	"github.com/dsvault/dsv/internal/shard"
	"github.com/dsvault/dsv/internal/store"
)

// update is the gateway's side of a request.Update: it compares a write with the current value before each round.
type update struct {
	request.Update
	secrets *Secrets
	session *Session
	req     *txn.Request
	compare request.Comparison

	place     *place // nil unless the update is in the line of its secret
	committed bool
}

var errNoTurn = &dsv.Error{
	Kind:       dsv.KindUnavailable,
	Code:       dsv.CodeNotReady,
	Detail:     "other writes kept changing the secret, which has max_versions. Nothing took effect: try again",
	RetryAfter: time.Second,
}

// plan returns the transaction of the next round, or nil if the value is current already and nothing has to be stored.
// It compares only for a caller who may read the value, so that no other caller can test a guess.
func (u *update) plan(ctx context.Context) (*txn.Request, request.Observation, error) {
	sec := u.secrets
	if u.compare == request.CompareNothing || !u.session.Can(OnSecret(auth.Read, u.path())) {
		return u.req, request.Observation{}, nil
	}
	if err := u.awaitTurn(ctx); err != nil {
		return nil, request.Observation{}, err
	}
	if u.place != nil && u.place.follows != nil {
		before := *u.place.follows
		return u.linked(u.Follow(u.req.Write, before), before.Version), request.Observation{}, nil
	}
	if err := sec.runner.Admit(u.req); err != nil { // Refuse early: the read can take long.
		return nil, request.Observation{}, err
	}
	sec.runner.Announce(u.req)
	found, err := request.ReadToCompare(ctx, u.level(), u.trims, u.observe)
	if err != nil {
		return nil, found, err
	}
	if found.Same != nil {
		u.close() // It changes nothing, so no other write needs to wait for it.
	}
	if u.givesUp(found) {
		return u.req, found, nil
	}
	write := u.Plan(u.req.Write, found, u.level())
	if write == nil {
		return nil, found, nil
	}
	if u.place != nil && found.Undecided {
		sec.turns.noteRival(u.place)
	}
	if u.place != nil && found.Live > 0 && len(write.Checks) > 0 && write.MayChain() {
		sec.runner.Expect(u.req) // The group must wait for the whole chain.
		return u.linked(write, found.Live), found, nil
	}
	return u.running(write), found, nil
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

func (u *update) path() dsv.Path { return u.req.Path(0) }

func (u *update) level() uint32 {
	partitions := u.secrets.partitions
	return partitions.ConfigOf(partitions.PartitionOf(u.req.NS)).Level
}

// needsNewest reports whether a comparison with an outdated version would go unnoticed, and cost an old version.
func (u *update) needsNewest() bool { return u.level() < meta.UpdateCheckLevel && u.trims() }

// close lets the writes go on that wait for this one.
func (u *update) close() {
	if u.place != nil {
		u.secrets.turns.leave(u.place, u.committed)
		u.place = nil
	}
	u.req.Withdraw()
}

// trims reports whether a new version of the secret destroys an old one, or may do so.
func (u *update) trims() bool {
	trims, err := replica.Read(u.secrets.db, func(tx store.Txn) (bool, error) {
		return meta.WritesTrim(tx, u.secrets.partitions.Count(), u.path())
	})
	return trims || err != nil
}

// awaitTurn lines up the updates of a contended secret under max_versions. They never give up comparing, so all but one
// would be staged for nothing. New updates line up too, or they would overtake those that have the turn.
func (u *update) awaitTurn(ctx context.Context) error {
	turns := &u.secrets.turns
	if u.place == nil {
		if contended := u.Repeats() || turns.isContended(u.path()); !contended || !u.trims() {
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

// givesUp reports whether the update is written without a check, because many clients overwrite its secret with
// different values. Once one update has found that out, others that meet a pending write need not lose rounds first.
func (u *update) givesUp(found request.Observation) bool {
	contended := u.Contended(found)
	likelyOvertaken := found.Pending && found.Same == nil && u.secrets.contended.has(u.path())
	if !contended && !likelyOvertaken || u.trims() {
		return false
	}
	if contended {
		u.secrets.contended.add(u.path())
	}
	return true
}

// observe reads the secret strictly, and compares its value. That happens before the write begins, so that nothing is
// staged for an update that changes nothing.
func (u *update) observe(ctx context.Context) (request.Observation, error) {
	sec, op := u.secrets, u.req.Ops[0]
	found := request.Observation{Compared: true}
	newest := sec.versionLookup(u.session, u.path(), dsv.ReadOptions{})
	got, err := sec.read(ctx, &query{
		path:    u.path(),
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
		needValue:   true,
		purpose:     dsv.AuditCompare,
		onlySize:    shard.PaddedSize(op.Value.Len()),
		needsNewest: u.needsNewest,
	})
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
	inherited, err := sec.shards.InheritedLimits(u.req.NS)
	current := request.CurrentOf(got.version, inherited)
	if err != nil || !u.compare.Unchanged(op, current, got.value) {
		return found, err
	}
	found.Same = &current
	u.req.Withdraw()
	found.Confirmed = !got.pending && u.isNewestInLog(ctx, got.version)
	return found, nil
}

// isNewestInLog reports whether v is the live version at the end of the log. Dishonest holders could hide a write.
func (u *update) isNewestInLog(ctx context.Context, v meta.Version) bool {
	f, err := u.secrets.Head(ctx, u.session, u.path(), dsv.ReadOptions{Consistency: dsv.Index})
	return err == nil && f.Version == v.PublicNumber() && f.ValidFrom == foundOf(u.path(), v, time.Time{}).ValidFrom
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
