package gateway

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"

	"golang.org/x/sync/errgroup"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/access/auth"
	"github.com/dsvault/dsv/internal/audit"
	"github.com/dsvault/dsv/internal/base/lists"
	"github.com/dsvault/dsv/internal/envfile/dotenv"
	"github.com/dsvault/dsv/internal/meta"
	"github.com/dsvault/dsv/internal/node/replica"
	"github.com/dsvault/dsv/internal/protocol/layers"
	"github.com/dsvault/dsv/internal/protocol/request"
	"github.com/dsvault/dsv/internal/store"
)

// maxAskedLayers bounds the layers that a request names itself.
const maxAskedLayers = 32

// maxSnapshots bounds how often a read begins again because a snapshot has led it to further namespaces.
const maxSnapshots = 8

func checkLayerCount(inherits []dsv.Namespace) error {
	if len(inherits) > maxAskedLayers {
		return dsv.E(dsv.KindTooLarge, dsv.CodeTooLarge, fmt.Sprintf("one request can name at most %d layers", maxAskedLayers))
	}
	return nil
}

// ReadLayers returns the environment of a namespace, from one snapshot. With values, it gives all or fails, and the
// caller wipes them.
func (sec *Secrets) ReadLayers(
	ctx context.Context, s *Session, ns dsv.Namespace, o dsv.EnvironmentOptions, withValues bool,
) (_ dsv.Environment, err error) {
	defer func() { err = request.WithOp(err, "environment", ns.String()) }()
	ctx, cancel := sec.withTimeout(ctx)
	defer cancel()
	r := sec.newLayeredRead(s, o, withValues)
	env, err := r.resolve(ctx, ns, withValues)
	if err == nil && withValues {
		err = layers.Refusal(env)
	}
	if err != nil {
		return dsv.Environment{}, err
	}
	results, err := r.fetch(ctx)
	if err != nil {
		return dsv.Environment{}, err
	}
	for i, result := range results {
		env.Secrets[i] = result.Found
	}
	return env, nil
}

// layeredRead answers a question about several namespaces. Their holders first confirm this node's state, all at once.
// One snapshot then has all partitions.
type layeredRead struct {
	secrets   *Secrets
	session   *Session
	options   dsv.EnvironmentOptions
	needsRead bool // the verb list is not enough

	confirmed map[dsv.Namespace]confirmedLayer

	// These come from the last snapshot of resolve.
	batches map[dsv.Namespace]*snapshotRead
	changed int64
}

type confirmedLayer struct {
	result
	head meta.Head // from before any snapshot that counts
}

func (sec *Secrets) newLayeredRead(s *Session, o dsv.EnvironmentOptions, needsRead bool) *layeredRead {
	return &layeredRead{secrets: sec, session: s, options: o, needsRead: needsRead, confirmed: map[dsv.Namespace]confirmedLayer{}}
}

// resolve returns an environment whose secrets have only their names and labels, and prepares fetch.
func (r *layeredRead) resolve(ctx context.Context, ns dsv.Namespace, withValues bool) (env dsv.Environment, err error) {
	if err := checkLayerCount(r.options.Inherits); err != nil {
		return env, err
	}
	if len(r.options.Keys) > dotenv.MaxSecret {
		return env, environmentTooLarge(ns, fmt.Sprint(dotenv.MaxSecret, " secrets"))
	}
	if !withValues || len(r.options.Keys) == 0 { // No holder authorizes the names.
		if err := r.secrets.freshness.CheckIsolation(); err != nil {
			return env, err
		}
	}
	// This guess saves the snapshot that would only find out which namespaces to confirm.
	guess, err := r.secrets.appliedInheritance(ns)
	if err != nil {
		return env, err
	}
	likely := slices.Concat(guess.Inherits, r.options.Inherits, []dsv.Namespace{ns})
	err = r.run(ctx, likely, func(src *layerSource) (err error) {
		if env, err = layers.Resolve(ctx, src, ns, r.options); err != nil {
			return err
		}
		return r.prepare(src, env, withValues)
	})
	return env, err
}

// run calls visit with snapshots, until it has looked only into namespaces that were confirmed before.
func (r *layeredRead) run(ctx context.Context, likely []dsv.Namespace, visit func(*layerSource) error) error {
	pending := slices.DeleteFunc(likely, func(ns dsv.Namespace) bool { return !r.session.mayKnowLayers(ns) })
	freeScans := 0
	if len(r.options.Keys) > 0 {
		freeScans = 4 // as for the read of a secret
	}
	for range maxSnapshots {
		if err := r.confirm(ctx, pending); err != nil {
			return err
		}
		src := &layerSource{read: r, touched: map[dsv.Namespace]bool{}, matches: map[dsv.Path]match{}, denied: map[*dsv.Error]Access{}}
		err := r.secrets.throttledView(ctx, r.session.Caller.Account, freeScans, func(tx store.Txn) error {
			src.tx = tx
			return visit(src)
		})
		if pending = src.unconfirmed(); len(pending) > 0 {
			continue
		}
		if access, isDenial := src.denied[dsv.AsError(err)]; isDenial {
			return r.session.Authorize(access)
		}
		return err
	}
	return request.ErrTimeout
}

// confirm returns once this node's state is as fresh for each namespace as the read demands.
func (r *layeredRead) confirm(ctx context.Context, pending []dsv.Namespace) error {
	pending = slices.Collect(maps.Keys(lists.Set(pending)))
	confirmed := make([]confirmedLayer, len(pending))
	group, groupCtx := errgroup.WithContext(ctx)
	group.SetLimit(maxConcurrentGets)
	for i, ns := range pending {
		group.Go(func() (err error) {
			confirmed[i], err = r.confirmOne(groupCtx, ns)
			return err
		})
	}
	if err := group.Wait(); err != nil {
		return err
	}
	for i, ns := range pending {
		r.confirmed[ns] = confirmed[i]
		// The caller may have lost rights during the waits.
		now, err := r.secrets.authn.reauthorize(ctx, r.session, r.session.accessToLayers(ns))
		if err != nil {
			return err
		}
		r.session = now
	}
	return nil
}

func (r *layeredRead) confirmOne(ctx context.Context, ns dsv.Namespace) (out confirmedLayer, err error) {
	sec, o := r.secrets, r.options
	p := sec.partitions.PartitionOf(ns)
	if o.Consistency == "" || o.Consistency == dsv.Strict {
		sec.advanceLogClock(ctx, dsv.ReadOptions{At: o.At}, p)
	}
	out.result, err = sec.confirmNamespace(ctx, r.session, ns, dsv.ReadOptions{Consistency: o.Consistency})
	if dsv.CodeOf(err) == dsv.CodeLogUnavailable && len(o.Keys) > 0 && r.needsRead {
		// The undecided write may be to a secret that nobody asks for.
		err = sec.confirmEach(ctx, r.session, ns, lists.Map(o.Keys, func(key dsv.Key) ReadQuery { return ReadQuery{Key: key} }))
	}
	out.head = sec.partitions.Head(p)
	return out, err
}

// confirmNamespace returns once this node's state of a namespace is as fresh as o demands. Holders confirm that only for
// a caller who may read, list or watch. For any other, the end of the log must do.
func (sec *Secrets) confirmNamespace(ctx context.Context, s *Session, ns dsv.Namespace, o dsv.ReadOptions) (result, error) {
	verbs := []auth.Verb{auth.Read, auth.List, auth.Watch}
	if s.EndToEnd != nil { // The client asks the other holders itself.
		verbs = []auth.Verb{auth.SecretVerbs}
	}
	i := slices.IndexFunc(verbs, func(v auth.Verb) bool { return s.Can(AnyOnNamespace(v, ns)) })
	if i < 0 && o.Consistency != dsv.Local {
		o.Consistency = dsv.Index
	}
	fresh, err := sec.waitFresh(ctx, sec.partitions.PartitionOf(ns), o.Consistency, o.MinPosition)
	switch {
	case err != nil:
		return result{}, err
	case i < 0:
		return result{}, sec.freshness.CheckIsolation()
	}
	return sec.read(ctx, &query{path: dsv.Path{NS: ns}, session: s, verb: verbs[i], fresh: fresh, lookup: lookupNothing})
}

func (sec *Secrets) appliedInheritance(ns dsv.Namespace) (dsv.Inheritance, error) {
	return replica.Read(sec.db, func(tx store.Txn) (dsv.Inheritance, error) {
		row, err := meta.LookupLimits(tx, sec.partitions.PartitionOf(ns), ns)
		return describeInheritance(ns, row), err
	})
}

// prepare sorts the secrets of an environment into one batch for each layer.
func (r *layeredRead) prepare(src *layerSource, env dsv.Environment, withValues bool) error {
	if len(env.Secrets) > dotenv.MaxSecret {
		return environmentTooLarge(env.Namespace, fmt.Sprint(dotenv.MaxSecret, " secrets"))
	}
	r.changed = src.changed
	r.batches = map[dsv.Namespace]*snapshotRead{}
	size := 0
	for _, secret := range env.Secrets {
		path := layers.PathOf(secret)
		if r.batches[path.NS] == nil {
			r.batches[path.NS] = &snapshotRead{secrets: r.secrets, session: r.session, ns: path.NS, head: r.confirmed[path.NS].head}
		}
		m := src.matches[path]
		if err := r.batches[path.NS].add(src.tx, ReadQuery{Key: path.Key, At: r.options.At, Value: withValues}, m); err != nil {
			return err
		}
		size += m.version.PaddedSize
	}
	if withValues && size > maxBatchPaddedBytes {
		return environmentTooLarge(env.Namespace, fmt.Sprint(maxBatchPaddedBytes>>20, " MiB of padded values"))
	}
	if !r.needsRead {
		r.session.Recorder.Annotate(audit.Entry{Operation: dsv.AuditList})
	}
	return nil
}

// versions returns the versions that resolve has found, by key.
func (r *layeredRead) versions() (all []meta.Version) {
	for _, batch := range r.batches {
		all = append(all, batch.versions...)
	}
	slices.SortFunc(all, func(a, b meta.Version) int { return strings.Compare(a.Path.Key.String(), b.Path.Key.String()) })
	return all
}

// fetch returns the secrets that resolve has found, by key. The holders of each layer authorize its values.
func (r *layeredRead) fetch(ctx context.Context) ([]ReadResult, error) {
	batches := slices.Collect(maps.Values(r.batches))
	results := make([][]ReadResult, len(batches))
	var group errgroup.Group
	for i, batch := range batches {
		group.Go(func() (err error) {
			snapshot := r.confirmed[batch.ns].result
			snapshot.position.Partition = r.secrets.partitions.PartitionOf(batch.ns)
			results[i], err = batch.fetch(ctx, snapshot)
			return err
		})
	}
	err := group.Wait()
	all := slices.Concat(results...)
	if err != nil {
		request.Wipe(all)
		return nil, dsv.AtIndex(err, 0) // The index of a query means nothing to the caller.
	}
	slices.SortFunc(all, func(a, b ReadResult) int { return strings.Compare(a.Key, b.Key) })
	return all, nil
}
