package gateway

import (
	"cmp"
	"context"
	"math"
	"slices"
	"time"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/access/auth"
	"github.com/dsvault/dsv/internal/audit"
	"github.com/dsvault/dsv/internal/base/crypt"
	"github.com/dsvault/dsv/internal/base/lists"
	"github.com/dsvault/dsv/internal/meta"
	"github.com/dsvault/dsv/internal/node/replica"
	"github.com/dsvault/dsv/internal/protocol/e2e"
	"github.com/dsvault/dsv/internal/protocol/request"
	"github.com/dsvault/dsv/internal/repair"
	"github.com/dsvault/dsv/internal/shard"
	"github.com/dsvault/dsv/internal/store"
	"github.com/dsvault/dsv/internal/store/state"
)

// runEndToEnd is run for an end-to-end client, and uses only this holder's own evidence. It waits until the writes that it
// has staged are decided and the client's MinOffset is applied, or else for a barrier. It combines no value.
// With only, a query about a namespace waits just for the writes to those secrets.
func (r *quorumRead) runEndToEnd(ctx context.Context, only []keyVersion) (result, error) {
	d := r.q.session.EndToEnd
	r.holdersChangedAt = r.secrets.partitions.Head(r.partition).HoldersChangedAt
	d.ConfigSum = r.secrets.partitions.ConfigOf(r.partition).Sum
	if !r.secrets.partitions.IsActiveStore(r.partition, r.secrets.member.Node, r.secrets.identity.ID()) {
		return result{}, replica.ErrNotJoined
	}
	countedAt := r.secrets.partitions.Applied(r.partition)
	skipped := !r.q.fresh && r.countOwnStaged(only)
	r.pending = skipped
	r.decidedOffset = d.MinOffset
	if err := r.catchUp(ctx); err != nil {
		return result{}, err
	}

	var head meta.Head
	lookup := r.q.lookup
	r.q.lookup = func(tx store.Txn) (_ match, err error) {
		if head, err = meta.ReadHead(tx, r.partition); err != nil {
			return match{}, err
		}
		return lookup(tx)
	}
	if err := r.lookup(ctx); err != nil {
		return result{}, err
	}
	// What was staged before a holder change proves nothing after it.
	if head.HoldersChangedAt != r.holdersChangedAt {
		return result{}, replica.ErrEpoch
	}
	// A later log record may have set a limit, under which the skipped puts trim versions.
	if skipped && head.Offset != countedAt {
		return result{}, request.ErrTimeout
	}
	d.Snapshot = &head
	return r.result(dsv.Secret{})
}

// keyVersion is a secret that an end-to-end client reads. If version is positive, the client accepts an answer that
// ignores the staged puts which leave the version with that public number as it is.
type keyVersion struct {
	key     dsv.Key
	version uint64
}

// countOwnStaged adds what this holder has staged to the confirmation of an end-to-end query. It reports whether it has
// skipped puts that do not affect the versions in only.
func (r *quorumRead) countOwnStaged(only []keyVersion) (skipped bool) {
	if len(only) == 0 {
		r.countReply(r.secrets.shards.Undecided(replica.FetchRequest{Path: r.q.path, Mounts: r.q.mounts, Describe: true}))
	}
	for _, wanted := range only {
		path := dsv.Path{NS: r.q.path.NS, Key: wanted.key}
		own := r.secrets.shards.Undecided(replica.FetchRequest{Path: path, Describe: true})
		if wanted.version > 0 {
			staged := stagedWrites{}
			staged.add(own, own.Store)
			if r.unaffected(path, wanted.version, staged) {
				skipped = true
				continue
			}
		}
		for j, t := range own.Staged {
			onlyAdds := len(only) == 1 && j < len(own.Effects) && own.Effects[j].OnlyAdds
			r.staged[t] = stagedWrite{effect: replica.Effect{Key: wanted.key, OnlyAdds: onlyAdds}, corroborated: true}
		}
		if len(r.staged) >= replica.MaxStaged {
			r.stagedTruncated = true
			break
		}
	}
	return skipped
}

// HolderReadResult is a holder's response to an end-to-end read.
type HolderReadResult struct {
	Items    []e2e.Item
	Progress e2e.Progress
	Shards   [][]byte // by item; empty where there is none
}

// Read answers queries from one snapshot, and writes an audit record for each shard that it returns. The caller wipes
// the shards, even after an error.
func (h EndToEndSession) Read(ctx context.Context, q e2e.Read) (out HolderReadResult, _ error) {
	ns, keys, err := parseRead(q)
	if err != nil {
		return out, err
	}
	if err := h.session.authorizeKeys(auth.Read, ns, keys); err != nil {
		return out, err
	}
	if len(keys) == 1 {
		h.session.Recorder.Annotate(audit.Entry{Path: dsv.Path{NS: ns, Key: keys[0]}})
	}
	matches, err := h.lookupAll(ctx, q, ns, keys, &out.Progress)
	if err != nil {
		return out, err
	}
	for i, m := range matches {
		path := dsv.Path{NS: ns, Key: keys[i]}
		if q.Labels && m.err != nil {
			h.session.Recorder.Record(audit.Entry{Operation: dsv.AuditRead, Outcome: audit.OutcomeOf(m.err), Path: path})
		}
		item, err := h.buildItem(path, q, i, m)
		if err != nil {
			return out, err
		}
		out.Items = append(out.Items, item)
	}
	out.Shards, err = h.collectShards(ctx, out.Items, matches)
	return out, err
}

func parseRead(q e2e.Read) (ns dsv.Namespace, keys []dsv.Key, err error) {
	switch {
	case len(q.Queries) == 0, q.Labels && len(q.Queries) > e2e.MaxGets:
		return ns, nil, e2e.ErrMalformed
	case len(q.Queries) > e2e.MaxReadQueries:
		return ns, nil, errTooManyQueries
	case !slices.Contains([]dsv.Consistency{"", dsv.Strict, dsv.Index, dsv.Local}, q.Consistency):
		return ns, nil, dsv.Invalid("consistency", "must be strict, index or local")
	}
	for _, readQuery := range q.Queries {
		key, err := dsv.ParseKey(readQuery.Key)
		if err = cmp.Or(err, readOptionsOf(readQuery).Check()); err != nil {
			return ns, nil, err
		}
		keys = append(keys, key)
	}
	ns, err = dsv.ParseNamespace(q.Namespace)
	return ns, keys, err
}

func readOptionsOf(q e2e.ReadQuery) dsv.ReadOptions {
	o := dsv.ReadOptions{Version: q.Version}
	if q.AtMicros != nil {
		o.At = time.UnixMicro(*q.AtMicros)
	}
	return o
}

// lookupAll finds the version for each query, and fills in progress.
func (h EndToEndSession) lookupAll(ctx context.Context, q e2e.Read, ns dsv.Namespace, keys []dsv.Key, progress *e2e.Progress) ([]match, error) {
	p := h.server.partitions.PartitionOf(ns)
	if err := h.session.Charge(len(keys) * 2 * versionBytes); err != nil {
		return nil, err
	}
	fresh, err := h.server.secrets.waitFresh(ctx, p, q.Consistency, q.MinPosition)
	if err != nil {
		return nil, err
	}
	options := lists.Map(q.Queries, readOptionsOf)
	if !fresh {
		h.server.secrets.advanceLogClock(ctx, slices.MaxFunc(options, func(a, b dsv.ReadOptions) int { return a.At.Compare(b.At) }), p)
	}
	matches := make([]match, len(keys))
	type pair struct{ record, secret dsv.Path }
	var attached []pair
	lookup := func(tx store.Txn) (_ match, err error) {
		for i, key := range keys {
			path := dsv.Path{NS: ns, Key: key}
			find := h.server.secrets.versionLookup(h.session, path, options[i])
			if number := q.Queries[i].Number; number != 0 {
				find = h.server.secrets.storedVersionLookup(path, number)
			}
			if q.Labels {
				find = h.server.secrets.withLabels(find)
			}
			if matches[i], err = find(tx); err != nil {
				break
			}
			secret, isAttached, err := attachmentGuard{h.server.db, h.session}.secretOf(tx, matches[i])
			if err != nil {
				return match{}, err
			}
			if isAttached && q.Queries[i].Shard {
				attached = append(attached, pair{path, secret})
			}
		}
		return match{}, err
	}
	only := make([]keyVersion, len(keys))
	for i, key := range keys {
		only[i].key = key
		if q.SkipPuts {
			only[i].version = options[i].Version
		}
	}
	read, err := h.server.secrets.beginRead(ctx, &query{path: dsv.Path{NS: ns}, session: h.session, verb: auth.Read, fresh: fresh, lookup: lookup})
	if err != nil {
		return nil, err
	}
	r, err := read.runEndToEnd(ctx, only)
	if err != nil {
		return nil, err
	}
	progress.Pending = r.pending
	progress.OnlyPuts = r.pending && !r.mayRemove
	progress.Lag = h.server.freshness.Lag(p)
	for i, o := range options {
		if h.server.secrets.notFinal(o, *h.session.EndToEnd.Snapshot) {
			progress.NotFinal = append(progress.NotFinal, i)
		}
	}
	// The caller may have lost rights during the waits, and nobody else checks it afterwards.
	now, err := h.server.authn.reauthorize(ctx, h.session, AnyOnNamespace(auth.Read, ns))
	if err == nil && now != h.session {
		err = now.authorizeKeys(auth.Read, ns, keys)
	}
	for _, p := range attached {
		if err == nil {
			err = attachmentGuard{h.server.db, now}.authorizeAttached(p.record, p.secret)
		}
	}
	return matches, err
}

// buildItem returns the result of the query at an index.
func (h EndToEndSession) buildItem(path dsv.Path, q e2e.Read, index int, m match) (e2e.Item, error) {
	if m.err == nil && m.version.Deleted != nil { // A query by Number must not reveal what a delete hides.
		m.err = errDeleted
	}
	if dsv.KindOf(m.err) == dsv.KindNotFound || m.err != nil && q.Queries[index].Number != 0 {
		m = match{err: m.err}
	}
	item := e2e.Item{Found: foundOf(path, m.version, readOptionsOf(q.Queries[index]).At)}
	if m.err != nil {
		item.Problem = new(dsv.AsError(m.err).Problem(""))
		return item, nil
	}
	if err := h.session.Charge(memoryPerValueByte * len(m.labels.String())); err != nil {
		return item, err
	}
	item.Found.Labels = m.labels
	item.Found.TTLSeconds = h.server.secrets.limitTTL(m.version)
	if q.Queries[index].Shard {
		item.ShareSet = m.version.ShareSet.Bytes()
		item.Digests = m.version.Digests
	}
	if !q.Current {
		return item, nil
	}
	inherited, err := h.server.db.InheritedLimits(path.NS)
	item.Current = new(request.CurrentOf(m.version, inherited))
	return item, err
}

// collectShards returns this holder's shard of each item that names a share set.
func (h EndToEndSession) collectShards(ctx context.Context, items []e2e.Item, matches []match) ([][]byte, error) {
	size := 0
	for _, item := range items {
		if item.ShareSet != nil {
			size += item.Found.PaddedSize
		}
	}
	if size > maxBatchPaddedBytes {
		return nil, request.BatchTooLarge("ask for more bytes than one batch may have: read fewer at a time")
	}
	if err := h.session.Charge(size); err != nil {
		return nil, err
	}
	shards, err := h.fetchShards(ctx, items, matches)
	if err != nil {
		return shards, err
	}
	h.triggerRepair(items, matches, shards)
	var served []audit.Entry
	for i, m := range matches {
		if len(shards[i]) > 0 {
			served = append(served, audit.Entry{Path: m.version.Path, Set: m.version.ShareSet, Version: m.version.Number})
		}
	}
	// No shard leaves without its audit record.
	if h.session.Recorder.RecordShards(served...) != nil {
		crypt.Wipe(shards)
		clear(shards)
	}
	return shards, nil
}

// triggerRepair reports the state of this holder's own shards to the repairer, since it sees no others. It does not
// wait for a repair: the client needs this response in order to try another holder.
func (h EndToEndSession) triggerRepair(items []e2e.Item, matches []match, shards [][]byte) {
	first := slices.IndexFunc(items, func(item e2e.Item) bool { return item.ShareSet != nil })
	if first < 0 || h.server.repair == nil {
		return
	}
	rank, err := h.server.partitions.Rank(matches[first].version.Path.NS)
	if err != nil { // This node has lost its rank meanwhile.
		return
	}
	own := map[int]state.ShardState{}
	for i := range items {
		if items[i].ShareSet == nil {
			continue
		}
		own[rank] = state.ShardGood
		if len(shards[i]) == 0 {
			own[rank] = state.ShardMissing
		}
		h.server.repair.Trigger(repair.ReadResult{Version: &matches[i].version, States: own})
	}
}

// fetchShards reads the small shards in one batch, and each other one by itself.
func (h EndToEndSession) fetchShards(ctx context.Context, items []e2e.Item, matches []match) ([][]byte, error) {
	shards := make([][]byte, len(items))
	batch := replica.FetchRequest{ShardOnly: true}
	var indexes []int
	for i, m := range matches {
		switch v := m.version; {
		case items[i].ShareSet == nil:
		case len(items) > 1 && shard.EncodedSize(v.PaddedSize, h.server.member.Quorum.K) <= replica.MaxBatchShard:
			batch.Path.NS = v.Path.NS
			batch.Batch = append(batch.Batch, state.ShardRef{Path: v.Path, Version: v.Number, Set: v.ShareSet})
			indexes = append(indexes, i)
		default:
			single := replica.FetchRequest{Path: v.Path, Set: v.ShareSet, Version: v.Number, ShardOnly: true, Next: math.MaxInt64}
			answer, err := h.server.holder.FetchEndToEnd(ctx, single)
			if err != nil {
				return shards, err
			}
			shards[i] = answer.Shard
		}
	}
	if len(indexes) == 0 {
		return shards, nil
	}
	answer, err := h.server.holder.FetchEndToEnd(ctx, batch)
	for i, b := range answer.Batch {
		shards[indexes[i]] = b
	}
	return shards, err
}
