package replica

import (
	"bytes"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"math"
	"slices"
	"strings"
	"time"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/lists"
	"github.com/dsvault/dsv/internal/meta"
	"github.com/dsvault/dsv/internal/meta/metapb"
	"github.com/dsvault/dsv/internal/proof"
	"github.com/dsvault/dsv/internal/sleep"
	"github.com/dsvault/dsv/internal/state"
	"github.com/dsvault/dsv/internal/store"
)

// openStoreKeys reads the keys of the store. It gets new ones, and so a new id, if it has none, if
// the last close was not clean, if the member has a new key, or if another store of this node took
// its place. It keeps the earlier keys that may still be in force, to prove who it is to nodes
// that have not read its JOIN.
func (r *Replica) openStoreKeys() error {
	return r.change(context.Background(), store.ReadWriteReserve, func(tx store.Txn) error {
		seeds, err1 := store.Value(tx, state.SeedsKey())
		home, err2 := store.Value(tx, state.HomeKey())
		elsewhere, err3 := store.Value(tx, state.CopiedSeedsKey())
		unchecked, err4 := store.Value(tx, state.UncheckedKey())
		if err := errors.Join(err1, err2, err3, err4, r.compareKeys(tx)); err != nil {
			return err
		}
		r.cfg.Clean = r.cfg.Clean && (seeds == nil || len(seeds) > 0) && unchecked == nil && !r.rekeyed
		if string(home) != r.cfg.Home {
			if !r.cfg.Clean {
				elsewhere = seeds
			}
			if err := errors.Join(tx.Put(state.HomeKey(), []byte(r.cfg.Home)), tx.Put(state.CopiedSeedsKey(), elsewhere)); err != nil {
				return err
			}
		}
		if len(seeds) == 0 || !r.cfg.Clean {
			var err error
			if seeds, err = r.renewSeeds(tx, seeds); err == nil && !r.cfg.Clean {
				r.tookState, err = len(unchecked) > 0, tx.Put(state.UncheckedKey(), unchecked)
			}
			if err != nil {
				return err
			}
		}
		for seed := range slices.Chunk(seeds, proof.SeedSize) {
			s := proof.NewStore(seed)
			r.former = append(r.former, s)
			if !bytes.Contains(elsewhere, seed) {
				r.exclusive = append(r.exclusive, s)
			}
		}
		r.keys, r.former = r.former[0], r.former[1:]
		return nil
	})
}

// maxSeeds is how many stores of this node are remembered.
const maxSeeds = 4

// renewSeeds draws a new seed. After it come the seeds in force, and then the newest others.
func (r *Replica) renewSeeds(tx store.Txn, old []byte) ([]byte, error) {
	current := map[dsv.StoreID]bool{}
	for _, p := range r.parts {
		stores, err := meta.Stores(tx, p.id)
		if err != nil {
			return nil, err
		}
		current[stores[r.cfg.Node].ID] = true
	}
	fresh := make([]byte, proof.SeedSize)
	_, _ = rand.Read(fresh)
	var inForce, others []byte
	for seed := range slices.Chunk(old, proof.SeedSize) {
		if current[proof.NewStore(seed).ID] {
			inForce = append(inForce, seed...)
		} else {
			others = append(others, seed...)
		}
	}
	seeds := slices.Concat(fresh, inForce, others)
	seeds = seeds[:min(len(seeds), maxSeeds*proof.SeedSize)]
	return seeds, tx.Put(state.SeedsKey(), seeds)
}

// joined reports whether this store is the current one of this node in a partition.
func (r *Replica) joined(p dsv.Partition) bool { return r.CurrentStore(p, r.cfg.Node, r.keys.ID) }

// joinEvery is how often joinLoop looks at the partitions.
const joinEvery = 200 * time.Millisecond

// joinLoop makes this store the current one of this node in every partition. For that it
// applies the log to its end and appends a JOIN with the next number. If another JOIN came
// first, this one is void, and it appends a new one.
func (r *Replica) joinLoop(ctx context.Context) {
	ends := map[dsv.Partition]int64{} // as the log first told them
	for wait := time.Duration(0); sleep.For(ctx, wait); wait = joinEvery {
		r.askEnds(ctx, ends)
		missing := 0
		for _, p := range r.all() {
			joined := p == r.control || r.joined(p.id)
			if joined && p.complete.Load() || p.diverged.Load() != nil {
				continue
			}
			missing++
			if end, told := ends[p.id]; !told || p.headNow().Offset < end-1 || !r.isMember(p) {
				continue
			}
			if err := r.checkMemberKey(r.Config()); err != nil { // the node stays: dsvctl log rebuild may need its state, and a newer log may have its key
				if !r.wrongKey.Swap(true) {
					r.cfg.Logger.Error("this node takes no part", "err", err)
				}
				continue
			}
			p.complete.Store(true)
			// The last JOIN may be applied at any moment. Behind stores that were read before that, another one is void;
			// behind later ones it would replace this store by itself.
			if stores := p.stores.Load(); !joined && stores != nil && !r.joined(p.id) {
				r.joinOne(p, (*stores)[r.cfg.Node])
			}
		}
		if missing == 0 {
			r.waits.Store(false)           // a JOIN can land after its error
			if r.stats.holes.Load() == 0 { // of a new cluster; else repair knows when
				_ = r.EndFilling()
			}
			return
		}
	}
}

// askEnds adds the ends of the partitions that ends lacks. It leaves one out if the log has lost records that this node has applied,
// because appending to such a log could hide the loss.
func (r *Replica) askEnds(ctx context.Context, ends map[dsv.Partition]int64) {
	lacking := slices.DeleteFunc(slices.Clone(r.all()), func(p *part) bool { _, ok := ends[p.id]; return ok || p.diverged.Load() != nil })
	if len(lacking) == 0 {
		return
	}
	applied := lists.Map(lacking, func(p *part) int64 { return p.headNow().Offset })
	told := r.cfg.Log.Ends(ctx)
	for i, p := range lacking {
		if end, ok := told[p.id]; ok && end > applied[i] {
			ends[p.id] = end
		}
	}
}

func (r *Replica) joinOne(p *part, before meta.Store) {
	if conf := p.conf.Load(); conf == nil || r.checkMemberKey(*conf) != nil || p.replaced.Load() || p.headNow().Offset < p.joinAt.Load() || !r.mayFollow(before) {
		return // before joinAt, the last JOIN is still to be applied
	}
	own := before.ID == r.keys.ID || r.wasOwn(before.ID)
	if !own && before.Number > 0 && !before.Ended && !r.Filling() && !r.displaced.Swap(true) {
		r.cfg.Logger.Error("this node " + displaced)
	}
	join := meta.NewJoin(r.cfg.ClusterID, p.id, r.cfg.Node, before.Number+1, r.keys, r.member)
	for _, s := range r.exclusive {
		if s.ID == before.ID {
			meta.GoOn(r.cfg.ClusterID, p.id, join, s)
		}
	}
	p.joinAt.Store(math.MaxInt64) // until the log has answered
	err := r.Append(p.id, &metapb.Record{Body: &metapb.Record_Join{Join: join}}, func(at int64, err error) {
		if err != nil { // it may be in the log all the same, and then one of the two is void
			at = 0
		}
		p.joinAt.Store(at)
	})
	if err != nil {
		p.joinAt.Store(0)
	}
}

// displaced is what a thief leaves behind who has had this node's shards made again for himself, and has gone.
const displaced = "has found that another data directory had taken its place: unless that was an empty disk or a copy of your own, this disk has lost its newest writes, or the node has started three times without Kafka, its folder was stolen, and so were its shards. If that other one is its real disk, see \"A disk was not mounted\" in docs/OPERATIONS.md"

// Displaced tells, in words that follow the node's name, that this store has taken its place back since its start; else "".
func (r *Replica) Displaced() string {
	if r.displaced.Load() {
		return displaced
	}
	return ""
}

// Append encodes a record and hands it to the log. If done is not nil, it is called once the log
// has answered.
func (r *Replica) Append(p dsv.Partition, rec *metapb.Record, done func(int64, error)) error {
	if r.Ended(p) {
		return state.ErrEnded
	}
	body, err := meta.Encode(rec)
	if err != nil {
		return err
	}
	return r.cfg.Log.Append(p, body, done)
}

// send appends a record and waits for its offset. If it was sent, it may be in the log in spite of an error.
// If it lands where k other owners have applied records already, the log has lost those, and the partition stops.
func (r *Replica) send(ctx context.Context, p dsv.Partition, rec *metapb.Record) (offset int64, sent bool, err error) {
	var at int64
	applied, ahead, done := r.Applied(p), r.part(p).ahead.Load(), make(chan error, 1)
	err = r.Append(p, rec, func(offset int64, err error) {
		at = offset
		done <- err
	})
	if err != nil {
		return 0, false, err
	}
	select {
	case err := <-done:
		if err == nil && applied < at && at <= ahead && at/dsv.LogPlaces == ahead/dsv.LogPlaces {
			r.stop(r.part(p), &lostElsewhere)
			return at, true, r.Usable(p)
		}
		return at, true, err
	case <-ctx.Done():
		return 0, true, ctx.Err()
	}
}

// Reading reports whether the log gives this node records that were in it before the start.
func (r *Replica) Reading() bool {
	return slices.ContainsFunc(r.all(), func(p *part) bool { return !p.complete.Load() && !r.cfg.Log.Silent(p.id) && !r.Ended(p.id) })
}

// Ready returns nil when this node has all that it needs: it has read the log, and this store has
// joined every partition that has not stopped. Until then the error says what is missing.
func (r *Replica) Ready() error {
	if err := r.Readable(); err != nil {
		return err
	}
	join := lists.Count(r.parts, func(p *part) bool { return p.diverged.Load() == nil && (!p.complete.Load() || !r.joined(p.id)) })
	switch {
	case slices.ContainsFunc(r.all(), func(p *part) bool { return !r.isMember(p) }):
		return errNotMember
	case join > 0:
		return fmt.Errorf("reading the log: %d of %d partitions are not complete yet; if this stays, and dsvctl log rebuild --close or log move was interrupted, run that again", join, len(r.parts))
	case !r.control.complete.Load() && r.control.diverged.Load() == nil:
		return errors.New("reading the settings from the log")
	}
	return nil
}

// Readable returns nil when this node can answer reads from what it has applied, even if it cannot
// follow the log now: it has read settings, and the configuration of each partition that has not
// stopped. One such partition is enough.
func (r *Replica) Readable() error {
	if err := r.Err(); err != nil {
		return err
	}
	if err := r.checkMemberKey(r.Config()); err != nil && r.wrongKey.Load() {
		return err
	}
	if r.Waits() {
		return errors.New(EmptyDisk(r.cfg.Quorum.K, r.cfg.Node))
	}
	conf := lists.Count(r.parts, func(p *part) bool { return p.diverged.Load() == nil && p.conf.Load() == nil })
	stopped := lists.Count(r.parts, func(p *part) bool { return p.diverged.Load() != nil })
	switch {
	case stopped == len(r.parts):
		return r.CheckPartitions()
	case conf > 0:
		return fmt.Errorf("reading the log: %d of %d partitions have no configuration yet; if this does not change, run dsvctl log rebuild if the cluster has lived or is being restored, else dsvctl init", conf, len(r.parts))
	case r.Tokens().Revision() == 0: // if all are revoked, a key of the operator must be able to make one
		return errors.New("reading the settings from the log: no token is known yet")
	}
	return nil
}

// CheckPartitions returns an error if partitions have stopped for good, or the settings: the log does not
// have any more what this node has applied of them.
func (r *Replica) CheckPartitions() error {
	var stopped []string
	why := ""
	for _, p := range r.all() {
		if d := p.diverged.Load(); d != nil {
			name := state.PartitionName(p.id)
			if p == r.control {
				name += ", so no token can be made or revoked"
			}
			stopped, why = append(stopped, name), *d
		}
	}
	if len(stopped) == 0 {
		return nil
	}
	return fmt.Errorf("the log is damaged, and this node refuses what lies there: %s (%s). This stops no other partition. `dsvctl log rebuild --close` makes the log anew", strings.Join(stopped, ", "), why)
}

// Diverged returns why a partition has stopped, "" if it has not.
func (r *Replica) Diverged(p dsv.Partition) string {
	if d := r.part(p).diverged.Load(); d != nil {
		return *d
	}
	return ""
}

// Damaged reports whether the log has lost records of a partition that this node has applied.
func (r *Replica) Damaged(p dsv.Partition) bool {
	d := r.part(p).diverged.Load()
	return d != nil && d != &lostElsewhere && d != &trimmed && d != &outvoted
}

var (
	// lostElsewhere stops a partition that this node reads without a fault.
	lostElsewhere = "other nodes have applied records that the log has lost"
	// trimmed stops a partition whose next record was trimmed away. This node lagged, and knows nothing
	// that the log has lost.
	trimmed = "the log begins after this node's last record; if the log has a checkpoint, this node takes it by itself"
)

// UnknownToken returns an error if a token that this node does not know may be a new one: it
// has not read the settings to their end since its start.
func (r *Replica) UnknownToken() error {
	if r.control.complete.Load() {
		return nil
	}
	return &dsv.Error{Kind: dsv.KindUnavailable, Code: dsv.CodeNotReady, RetryAfter: time.Second,
		Detail: "this node does not know this token, and has not read the newest ones from the log yet; use another node"}
}

// Usable returns an error if a partition has stopped.
func (r *Replica) Usable(p dsv.Partition) error {
	if err := r.Err(); err != nil {
		return &dsv.Error{Kind: dsv.KindUnavailable, Code: dsv.CodeNotReady, Detail: "this node has stopped", Err: err}
	}
	if d := r.Diverged(p); d != "" {
		return &dsv.Error{Kind: dsv.KindUnavailable, Code: dsv.CodeLogDiverged, Detail: "the part of the log that this namespace lies in is damaged (" + d + "); `dsvctl status` says what to do"}
	}
	return nil
}
