package gateway

import (
	"context"
	"time"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/access/auth"
	"github.com/dsvault/dsv/internal/meta"
	"github.com/dsvault/dsv/internal/protocol/request"
	"github.com/dsvault/dsv/internal/repair"
	"github.com/dsvault/dsv/internal/store"
)

// Get reads one version with its value.
func (sec *Secrets) Get(ctx context.Context, s *Session, path dsv.Path, o dsv.ReadOptions) (dsv.Found, error) {
	return sec.get(ctx, s, path, o, true)
}

// Head reads one version without its value. With dsv.Local this node answers
// alone.
func (sec *Secrets) Head(ctx context.Context, s *Session, path dsv.Path, o dsv.ReadOptions) (dsv.Found, error) {
	return sec.get(ctx, s, path, o, false)
}

// minClockAdvanceInterval is how often reads of a point in time may advance the clock of an idle partition. It bounds
// how fast such reads make the log grow, however many there are.
const minClockAdvanceInterval = time.Second

// get is Get if needValue is set, and otherwise Head. For a strict read fresh is false, so read has the holders confirm
// the version.
func (sec *Secrets) get(
	ctx context.Context, s *Session, path dsv.Path, o dsv.ReadOptions, needValue bool,
) (_ dsv.Found, err error) {
	defer func() { err = request.WithOp(err, "get", path.String()) }()
	if err := s.Authorize(OnSecret(auth.Read, path)); err != nil {
		return dsv.Found{}, err
	}
	if err := o.Check(); err != nil {
		return dsv.Found{}, err
	}
	ctx, cancel := sec.withReadTimeout(ctx)
	defer cancel()
	p := sec.partitions.PartitionOf(path.NS)
	fresh, err := sec.waitFresh(ctx, p, o.Consistency, o.MinPosition)
	if err != nil {
		return dsv.Found{}, err
	}
	if !fresh {
		sec.advanceLogClock(ctx, o, p)
	}
	notFinal := sec.notFinal(o, sec.partitions.Head(p))
	r, err := sec.read(ctx, &query{
		path:      path,
		session:   s,
		verb:      auth.Read,
		lookup:    sec.withLabels(sec.versionLookup(s, path, o)),
		fresh:     fresh,
		needValue: needValue,
		version:   o.Version,
	})
	if err != nil {
		return dsv.Found{}, err
	}
	if needValue && sec.repair != nil {
		sec.repair.Observe(ctx, repair.ReadResult{Version: &r.version, States: r.states})
	}
	f := foundOf(path, r.version, o.At)
	f.Value = r.value
	f.Labels = r.labels
	f.TTLSeconds = sec.limitTTL(r.version)
	f.Position = r.position
	f.NotFinal = notFinal
	f.Lag = sec.freshness.Lag(p)
	return f, nil
}

func asksForLatest(o dsv.ReadOptions) bool { return o.Version == 0 && o.At.IsZero() }

// advanceLogClock appends a BARRIER if a read asks for an instant (o.At) that the log clock of an idle partition has
// not passed. For any other read it does nothing.
func (sec *Secrets) advanceLogClock(ctx context.Context, o dsv.ReadOptions, p dsv.Partition) {
	if sec.notFinal(o, sec.partitions.Head(p)) && sec.partitions.Idle(p) >= minClockAdvanceInterval {
		_, _ = sec.appender.Barrier(ctx, p)
	}
}

// notFinal reports whether the result of a read may still change, because it asks for an instant that the log clock has
// not passed at this node. While the log clock runs ahead of real time, no such read is final.
func (sec *Secrets) notFinal(o dsv.ReadOptions, head meta.Head) bool {
	return !o.At.IsZero() && (o.At.UnixMicro() >= head.T || sec.clock.ClockAhead(head.T) > 0)
}

// versionLookup returns a lookup of the version that o asks for.
func (sec *Secrets) versionLookup(s *Session, path dsv.Path, o dsv.ReadOptions) func(store.Txn) (match, error) {
	p := sec.partitions.PartitionOf(path.NS)
	return func(tx store.Txn) (m match, err error) {
		var ok bool
		var expiry int64
		switch {
		case o.Version > 0:
			m.version, ok, err = meta.LookupByPublicNumber(tx, p, path, o.Version)
		case !o.At.IsZero():
			if err := sec.clock.CheckReadTime(tx, path, o.At); err != nil {
				return match{}, err
			}
			m.version, ok, err = meta.AsOf(tx, p, path, o.At.UnixMicro())
			if !ok && err == nil {
				expiry, err = meta.ExpiryBefore(tx, p, path, o.At.UnixMicro())
			}
		default:
			m.version, ok, err = meta.Newest(tx, p, path)
		}
		m.version = m.version.At(time.Now().UnixMicro())
		switch {
		case expiry != 0:
			m.err = dsv.E(dsv.KindNotFound, dsv.CodeExpired, "by that time the secret had expired, at "+dsv.TimeOf(expiry).String())
		case !ok:
			m.err = absenceExplainer{sec.db, sec.partitions, s}.explain(tx, errNotFound, path, o.At)
		case m.version.Destroyed:
			m.err = errDestroyed
		case m.version.Deleted != nil:
			m.err = errDeleted
		case asksForLatest(o) && !m.version.Live():
			m.err = dsv.E(dsv.KindNotFound, dsv.CodeExpired, "the secret has expired at "+dsv.TimeOf(m.version.Expires).String())
		}
		return m, err
	}
}

// storedVersionLookup returns a lookup of a version that was found before, by its meta.Version.Number. Unlike the
// public number that callers see, that number does not start again after a purge.
func (sec *Secrets) storedVersionLookup(path dsv.Path, number uint64) func(store.Txn) (match, error) {
	return func(tx store.Txn) (match, error) {
		v, ok, err := meta.LookupVersion(tx, sec.partitions.PartitionOf(path.NS), path, number)
		switch {
		case !ok:
			return match{err: errNotFound}, err
		case v.Destroyed:
			return match{version: v, err: errDestroyed}, nil
		}
		return match{version: v}, nil
	}
}

var (
	errNotFound  = dsv.E(dsv.KindNotFound, dsv.CodeNotFound, "the secret or version does not exist")
	errDeleted   = dsv.E(dsv.KindNotFound, dsv.CodeDeleted, "the version was deleted, and can be undeleted")
	errDestroyed = dsv.E(dsv.KindGone, dsv.CodeDestroyed, "the version was destroyed")
)

// foundOf returns the result of a read without its value. It has the version's interval that covers at, or else its
// last interval.
func foundOf(path dsv.Path, v meta.Version, at time.Time) dsv.Found {
	f := dsv.Found{
		Namespace:   path.NS.String(),
		Key:         path.Key.String(),
		Version:     v.PublicNumber(),
		State:       stateOf(v),
		RequestedAt: dsv.TimeOf(v.RequestedAt),
		Author:      v.Author,
		PaddedSize:  v.PaddedSize,
		JSON:        v.JSON,
		Expires:     dsv.TimeOf(v.Expires),
		Due:         dsv.TimeOf(v.Due),
	}
	for _, iv := range v.Intervals {
		f.ValidFrom = dsv.TimeOf(iv.From)
		f.ValidTo = dsv.TimeOf(iv.To)
		if !at.IsZero() && iv.Covers(at.UnixMicro()) {
			break
		}
	}
	return f
}

func stateOf(v meta.Version) string {
	switch {
	case v.Destroyed:
		return dsv.VersionDestroyed
	case v.Live():
		return dsv.VersionCurrent
	}
	return dsv.VersionPast
}
