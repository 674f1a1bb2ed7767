package gateway

import (
	"cmp"
	"context"
	"crypto/sha256"
	"encoding/binary"
	"fmt"
	"math"
	"strings"
	"time"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/access/auth"
	"github.com/dsvault/dsv/internal/base/lists"
	"github.com/dsvault/dsv/internal/envfile/dotenv"
	"github.com/dsvault/dsv/internal/format"
	"github.com/dsvault/dsv/internal/meta"
	"github.com/dsvault/dsv/internal/protocol/request"
	"github.com/dsvault/dsv/internal/store"
)

// Environment is all live secrets of one namespace, as of one offset of the log.
type Environment struct {
	Secrets []ReadResult // by key, with their labels; none has an error
	Changed dsv.Time     // when a secret last came, changed or went

	// Objections say why a program must not get these secrets. There are none if [Secrets.RefusesUnsafeReads].
	Objections []string

	// Version is a hash of which versions the secrets have, and of no value. So it is the same on every node, and has
	// no order. It is positive, and fits a signed integer of 32 bits.
	Version uint64
}

// OnEnvironment describes the read of an [Environment]. Rights on only some keys are not enough, because the result
// would lack the others. The decision does not depend on which secrets exist, so a denial reveals none.
func OnEnvironment(ns dsv.Namespace) Access { return OnNamespace(auth.Read|auth.List, ns) }

// RefusesUnsafeReads reports whether a namespace has reached the level from which nodes refuse to give a program an
// incomplete environment, a loader variable or a wrapped value.
func (sec *Secrets) RefusesUnsafeReads(ns dsv.Namespace) bool {
	return sec.partitions.ConfigOf(sec.partitions.PartitionOf(ns)).Level.Has(format.SafeReads)
}

// Environment reads all live secrets of a namespace strictly, or fails. It is [Secrets.List] and [Secrets.Read] on one
// snapshot, and has the limits of a .env file. The caller wipes the values, if it has asked for them.
func (sec *Secrets) Environment(ctx context.Context, s *Session, ns dsv.Namespace, withValues bool) (env Environment, err error) {
	defer func() { err = request.WithOp(err, "environment", ns.String()) }()
	if err := s.Authorize(OnEnvironment(ns)); err != nil {
		return Environment{}, err
	}
	if err := sec.freshness.CheckIsolation(); err != nil { // As for a list, no holder authorizes the names.
		return Environment{}, err
	}
	ctx, cancel := sec.withTimeout(ctx)
	defer cancel()
	batch := sec.newSnapshotRead(s, ns)
	var live []meta.Listed
	lookup := func(tx store.Txn) (_ match, err error) {
		env = Environment{}
		if live, err = sec.listEnvironment(tx, ns, &env); err != nil {
			return match{}, err
		}
		queries := lists.Map(live, func(n meta.Listed) ReadQuery { return ReadQuery{Key: n.Key, Value: withValues} })
		return match{}, batch.lookUp(tx, queries)
	}
	snapshot, err := sec.read(ctx, &query{path: dsv.Path{NS: ns}, session: s, verb: auth.Read, lookup: lookup})
	if err == nil {
		err = cmp.Or(sec.refuseUnsafe(ns, env), checkEnvironment(batch)) // No value is read in vain.
	}
	if err != nil {
		return Environment{}, err
	}
	env.Version = environmentVersion(batch.versions)
	if env.Secrets, err = batch.fetch(ctx, snapshot); err != nil {
		return Environment{}, dsv.AtIndex(err, 0) // The index of a query means nothing to the caller.
	}
	for i, secret := range env.Secrets {
		env.Secrets[i].Labels = live[i].Labels
		if fault, isWrapped := dotenv.WrappedFault(secret.Found); isWrapped {
			env.object(fault.Name + " " + fault.Detail)
		}
	}
	if err := sec.refuseUnsafe(ns, env); err != nil {
		request.Wipe(env.Secrets)
		return Environment{}, err
	}
	return env, nil
}

// object adds an objection, unless there are too many to show.
func (env *Environment) object(text string) {
	const maxObjections = 20
	if len(env.Objections) < maxObjections {
		env.Objections = append(env.Objections, text)
	}
}

// refuseUnsafe returns the error for the objections to an environment. It is no 404, which would say that all is gone.
func (sec *Secrets) refuseUnsafe(ns dsv.Namespace, env Environment) error {
	if len(env.Objections) == 0 || !sec.RefusesUnsafeReads(ns) {
		return nil
	}
	return dsv.E(dsv.KindUnprocessable, dsv.CodeUnprocessable, strings.Join(env.Objections, "\n"))
}

// listEnvironment returns the live secrets of a namespace. It sets Changed in env, and the objections that need no value.
func (sec *Secrets) listEnvironment(tx store.Txn, ns dsv.Namespace, env *Environment) (live []meta.Listed, _ error) {
	var changed int64
	page := meta.ListQuery{NS: ns, Limit: store.PageRows, Deleted: true, Purged: true, WithLabels: true, Now: time.Now().UnixMicro()}
	for {
		names, more, err := meta.List(tx, sec.partitions.PartitionOf(ns), page)
		if err != nil {
			return nil, err
		}
		for _, n := range names {
			page.After = n.Key.String()
			changed = max(changed, n.Boundary)
			path := dsv.Path{NS: ns, Key: n.Key}
			if n.Live {
				live = append(live, n)
			} else if meta.Expired(n.Expires, page.Now) {
				env.object(fmt.Sprintf("%s has expired: store a new value, or delete it", path))
				changed = max(changed, n.Expires)
			}
			if n.Live && dotenv.MayBecomeLoader(n.Key.String()) && !dotenv.AllowsLoader(n.Labels) {
				env.object(fmt.Sprintf("%s can make programs run other code, or leak their token: delete it, or if you intend this, "+
					"run with the right destroy: dsvctl secret label %[1]s %s=true", path, dotenv.AllowLoaderLabel))
			}
		}
		if len(live) > dotenv.MaxSecret {
			return nil, environmentTooLarge(ns, fmt.Sprint(dotenv.MaxSecret, " secrets"))
		}
		if !more {
			env.Changed = dsv.TimeOf(changed)
			return live, nil
		}
	}
}

// checkEnvironment refuses an environment that is too large, or in which a live secret has no value.
func checkEnvironment(batch *snapshotRead) error {
	for _, r := range batch.results {
		switch {
		case dsv.CodeOf(r.Err) == dsv.CodeExpired:
			return &dsv.Error{
				Kind:       dsv.KindUnavailable,
				Code:       dsv.CodeNotReady,
				Detail:     "a secret has expired while it was read: ask again",
				RetryAfter: time.Second,
			}
		case r.Err != nil: // This is no 404, which would say that the whole environment is gone.
			return dsv.E(dsv.KindUnprocessable, dsv.CodeOf(r.Err),
				fmt.Sprintf("%s:%s has no value, because %s: give it a new one, or delete it", r.Namespace, r.Key, dsv.AsError(r.Err).Detail))
		}
	}
	if batch.size > maxBatchPaddedBytes {
		return environmentTooLarge(batch.ns, fmt.Sprint(maxBatchPaddedBytes>>20, " MiB of padded values"))
	}
	return nil
}

func environmentTooLarge(ns dsv.Namespace, limit string) error {
	return dsv.E(dsv.KindTooLarge, dsv.CodeTooLarge,
		fmt.Sprintf("%s has more than %s, which is the most that one read gives: split it, or read the secrets by name", ns, limit))
}

// environmentVersion returns Environment.Version. A share set never stands for two values, whereas the number of a
// version is used again after a purge or a restore.
func environmentVersion(versions []meta.Version) uint64 {
	h := sha256.New()
	for _, v := range versions {
		fmt.Fprintln(h, v.Path.Key, v.ShareSet)
	}
	return 1 + binary.BigEndian.Uint64(h.Sum(nil))%math.MaxInt32
}
