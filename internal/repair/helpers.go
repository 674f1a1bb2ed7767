package repair

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/base/hook"
	"github.com/dsvault/dsv/internal/base/lists"
	"github.com/dsvault/dsv/internal/base/sleep"
	"github.com/dsvault/dsv/internal/node/replica"
	"github.com/dsvault/dsv/internal/protocol/health"
	"github.com/dsvault/dsv/internal/shard"
	"github.com/dsvault/dsv/internal/store/state"
)

// maxChoices is how many choices of helpers are tried for one group of shards at most.
const maxChoices = 64

var msgUnrepairable = health.Unreadable.Newf("a lost shard cannot be made again: too few other holders have good " +
	"ones that belong together. This node tries again later, and at its next start").Error()

// job is the repair of one missing shard.
type job struct {
	state.MissingShard
	excluded      []int   // helpers not to ask again in this round; most of them miss their own shard
	failedChoices [][]int // choices whose parts gave a wrong shard, or in which a helper refused
	retrySoon     bool    // a helper refused or gave no clear response, so a retry may succeed

	unreadable bool // all reachable holders were asked, and too few have a shard
}

// repair repairs missing shards of this node, all in one partition. It returns how many it has repaired, and those for
// which too few of the holders that answer have a good shard.
func (r *Repairer) repair(ctx context.Context, missing []state.MissingShard) (repaired int, unreadable []state.ShardRef) {
	ctx, cancel := context.WithTimeout(ctx, repairTimeout)
	defer cancel()
	jobs := lists.Map(missing, func(m state.MissingShard) *job { return &job{MissingShard: m} })
	p := missing[0].Set.Tx.Partition
	for conf := r.partitions.ConfigOf(p); conf.Epoch > 0 && len(jobs) > 0; {
		n := 0 // how many jobs fit into one request
		for size := 0; n < len(jobs) && size <= replica.MaxRepairBytes>>r.sizeShift.Load(); n++ {
			size += shard.EncodedSize(jobs[n].PaddedSize, r.member.Quorum.K)
		}
		repaired += r.repairGroup(ctx, slices.Concat(conf.Holders[p], conf.Learners(p)), jobs[:n])
		unreadable = append(unreadable, lists.FilterMap(jobs[:n], func(j *job) (state.ShardRef, bool) { return j.ShardRef, j.unreadable })...)
		jobs = jobs[n:]
	}
	return repaired, unreadable
}

// repairGroup tries one choice of helpers after the other, until all shards are repaired or no choice is left. A helper
// is an index into holders, which lists the n holders by rank and then their learners. The learners are included
// because one of them may have the k-th shard.
func (r *Repairer) repairGroup(ctx context.Context, holders []dsv.NodeID, jobs []*job) (repaired int) {
	rank, err := r.partitions.Rank(jobs[0].Path.NS)
	if err != nil {
		return 0
	}
	var others, deprioritized, sameRank []int                           // sameRank is the other node with this rank: its holder or its learner
	q, unreachable, wait := r.member.Quorum, false, unrepairableBackoff // unreachable: a holder that may have shards does not answer
	p := jobs[0].Set.Tx.Partition
	for i, h := range holders {
		store := r.partitions.StoreOf(p, h)
		joined := store.ID != dsv.StoreID{}
		switch _, isDeprioritized := r.deprioritized.Load(h); {
		case h == "" || h == r.member.Node:
		case store.Retired, i >= q.N && !joined: // It has no shards: its store was retired, or it is a learner that has not started.
			wait = noStoreBackoff
		case !joined || !r.cfg.Peers.Reachable(h): // After a restore, a holder may still bring its backup.
			unreachable = true
		case i%q.N == rank:
			sameRank = []int{i}
		case isDeprioritized:
			deprioritized = append(deprioritized, i)
		default:
			others = append(others, i)
		}
	}
	others = append(others, deprioritized...)
	isHolder, all := holders[rank] == r.member.Node, len(jobs)
	var failed []*job
	for tries := 0; len(jobs) > 0 && ctx.Err() == nil; {
		choice := jobs[0].nextHelpers(others, q)
		if choice == nil || tries == maxChoices {
			jobs[0].retrySoon = jobs[0].retrySoon || choice != nil && len(jobs[0].failedChoices) == 0 // maxChoices was reached before its turn.
			jobs[0].unreadable = isHolder && !jobs[0].retrySoon && len(jobs[0].excluded) > 0
			failed, jobs = append(failed, jobs[0]), jobs[1:]
			continue
		}
		tries++
		var batch, rest []*job
		for _, j := range jobs {
			if slices.Equal(j.nextHelpers(others, q), choice) {
				batch = append(batch, j)
			} else {
				rest = append(rest, j)
			}
		}
		jobs = append(rest, r.tryHelpers(ctx, holders, rank, choice, batch)...)
	}
	if sameRank != nil && len(failed) > 0 {
		failed = r.tryHelpers(ctx, holders, rank, sameRank, failed)
	}
	jobs = append(jobs, failed...)
	repaired = all - len(jobs)
	r.Done.Add(int64(repaired))
	r.Failed.Add(int64(len(jobs)))
	if unreachable || wait == noStoreBackoff && new(job).nextHelpers(others, q) == nil || ctx.Err() != nil {
		return repaired
	}
	var hopeless []state.MissingShard
	for _, j := range jobs {
		// A learner postpones a shard only after wrong parts, and not while holders of other ranks miss theirs: the
		// holder of its own rank can still help those.
		if !j.retrySoon && (isHolder || len(j.failedChoices) > 0 && !slices.ContainsFunc(j.excluded, func(i int) bool { return i < q.N && i != rank })) {
			hopeless = append(hopeless, j.MissingShard)
			v := r.versionOf(j.ShardRef)
			r.cfg.Logger.Error(msgUnrepairable, "secret", j.Path, "version", v.PublicNumber(), "again_in", wait, "author", v.Author)
		}
	}
	if len(hopeless) > 0 {
		if err := r.repairs.Postpone(ctx, wait, hopeless...); err != nil {
			r.cfg.Logger.Error("lost shards could not be put off", "err", err)
		}
	}
	return repaired
}

// nextHelpers returns the next k helpers to try, or nil if no choice is left. It leaves out the excluded helpers. The
// first choices differ by one helper each, so that a single lying helper does not spoil all of them, and blame can
// identify it. After those, every other choice is tried.
func (j *job) nextHelpers(others []int, q dsv.Quorum) []int {
	others = slices.DeleteFunc(slices.Clone(others), func(helper int) bool { return slices.Contains(j.excluded, helper) })
	if len(others) < q.K {
		return nil
	}
	untried := func(choice []int) bool { // The order does not matter, and no rank may occur twice.
		return !slices.ContainsFunc(choice, func(i int) bool { return slices.Contains(choice, i+q.N) }) && !slices.ContainsFunc(j.failedChoices, func(w []int) bool {
			return !slices.ContainsFunc(w, func(helper int) bool { return !slices.Contains(choice, helper) })
		})
	}
	for n := range others {
		if choice := slices.Concat(others[n:], others[:n])[:q.K]; untried(choice) {
			return choice
		}
	}
	return firstChoice(nil, others, q.K, untried)
}

// firstChoice enumerates the ways to extend chosen to k helpers from rest, and returns the first that good accepts.
func firstChoice(chosen, rest []int, k int, good func([]int) bool) []int {
	if len(chosen) == k && good(chosen) {
		return chosen
	}
	for i := 0; len(chosen) < k && i+k-len(chosen) <= len(rest); i++ {
		if choice := firstChoice(append(chosen, rest[i]), rest[i+1:], k, good); choice != nil {
			return choice
		}
	}
	return nil
}

// tryHelpers repairs shards with one choice of helpers, and returns the jobs that are not done.
func (r *Repairer) tryHelpers(ctx context.Context, holders []dsv.NodeID, rank int, choice []int, jobs []*job) (left []*job) {
	q := replica.RepairRequest{Rank: rank, Stores: map[int]dsv.StoreID{}}
	for _, helper := range choice {
		q.Stores[helper%r.member.Quorum.N] = r.partitions.StoreOf(jobs[0].Set.Tx.Partition, holders[helper]).ID
	}
	for _, j := range jobs {
		if q.Missing = append(q.Missing, j.ShardRef); len(j.failedChoices) > 0 {
			q.Missing[len(q.Missing)-1].Set = dsv.ShareSet{} // This makes each helper check its own shard against its digest.
		}
	}
	h, err := shard.NewHelpers(r.member.Quorum, rank, q.Stores)
	if err != nil {
		return jobs
	}
	responses, refused := make([][]*replica.RepairPart, len(choice)), make([]bool, len(choice))
	helpCtx, cancel := context.WithTimeout(ctx, repairTimeout/4) // This leaves time for other helpers if one does not respond.
	defer cancel()
	began, took := time.Now(), make([]time.Duration, len(choice))
	lists.Parallel(choice, func(i, helper int) {
		var err error
		responses[i], err = r.cfg.Peers.FetchRepairParts(helpCtx, holders[helper], q)
		took[i] = time.Since(began)
		if err != nil {
			r.cfg.Logger.Debug("no help with lost shards", "from", holders[helper], "err", err)
			responses[i] = make([]*replica.RepairPart, len(jobs)) // Nothing is known of this helper's shards.
			_, refused[i] = errors.AsType[*dsv.Error](err)
		}
		if err == nil || refused[i] {
			r.deprioritized.Delete(holders[helper])
		} else {
			r.deprioritized.Store(holders[helper], nil)
		}
	})
	r.adaptToLatency(holders, choice, took)
	var repaired []replica.Repaired
	for i, j := range jobs {
		sleep.Yield(i)
		parts, excludedBefore := map[int][]byte{}, len(j.excluded)
		for at, helper := range choice {
			switch found := state.ShardState(responses[at][i].GetState()); {
			case refused[at]: // It may not know the store of another helper yet.
				j.retrySoon = true
			case found == state.ShardGood:
				parts[helper%r.member.Quorum.N] = responses[at][i].Part
			case found == state.ShardNotAsked:
				j.retrySoon, j.excluded = true, append(j.excluded, helper)
			default:
				j.excluded = append(j.excluded, helper)
			}
		}
		if len(parts) == len(choice) {
			b, err := h.Repair(j.Set, j.PaddedSize, j.Digest, parts)
			if err == nil {
				defer clear(b)
				r.blame(holders, choice, j)
				repaired, j.unreadable = append(repaired, replica.Repaired{ShardRef: j.ShardRef, Shard: b}), false
				continue
			}
		}
		if len(j.excluded) == excludedBefore {
			j.failedChoices = append(j.failedChoices, choice)
		}
		left = append(left, j)
	}
	if len(repaired) == 0 {
		return left
	}
	if hook.FailPoint(hook.BeforeRepair) {
		return left
	}
	if err := r.shards.StoreRepaired(ctx, repaired); err != nil {
		r.cfg.Logger.Warn("shards that were made again could not be stored", "err", err)
		for _, j := range jobs {
			j.retrySoon, j.excluded = true, append(j.excluded, choice...)
		}
		return jobs
	}
	if hook.FailPoint(hook.AfterRepair) {
		return jobs
	}
	return left
}

// adaptToLatency reacts to how long the helpers took. A helper that was much slower than the fastest is tried last from
// now on. While slow helpers are needed, requests get smaller, so that the responses arrive in time.
func (r *Repairer) adaptToLatency(holders []dsv.NodeID, choice []int, took []time.Duration) {
	fastest, slowest := slices.Min(took), slices.Max(took)
	for i, helper := range choice {
		if took[i] > 4*fastest+repairTimeout/100 {
			r.deprioritized.Store(holders[helper], nil)
		}
	}
	if slow := r.sizeShift.Load(); slowest > repairTimeout/8 {
		r.sizeShift.Store(min(slow+1, 10))
	} else if slowest < repairTimeout/20 {
		r.sizeShift.Store(max(slow-1, 0))
	}
}

// blame logs the helpers that were in every failed choice and are not in the one that worked. They are tried last from
// now on, because a wrong part can cost as much time as a timeout.
func (r *Repairer) blame(holders []dsv.NodeID, worked []int, j *job) {
	// A copy from the same rank proves nothing about the parts: the writer may have spoiled the shard.
	if len(j.failedChoices) == 0 || j.retrySoon || len(worked) == 1 {
		return
	}
	for _, helper := range j.failedChoices[0] {
		always := !slices.ContainsFunc(j.failedChoices, func(c []int) bool { return !slices.Contains(c, helper) })
		if always && !slices.Contains(worked, helper) {
			r.deprioritized.Store(holders[helper], nil)
			r.cfg.Logger.Warn("a holder gave a wrong part of a lost shard", "holder", holders[helper], "path", j.Path,
				"version", r.versionOf(j.ShardRef).PublicNumber())
		}
	}
}
