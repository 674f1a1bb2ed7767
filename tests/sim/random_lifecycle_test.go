package sim

import (
	"context"
	"fmt"
	"math/rand/v2"
	"time"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/node/gateway"
	"github.com/dsvault/dsv/internal/protocol/attachment"
)

// lifecyclePath is the one secret of a lifecycle. No other client uses it, so it is not in the history.
var lifecyclePath = pathOf("life/limited/cycle", "K")

// lifecycle is a client that uses labels, limits, locks, expiry, due dates, flags, purges and imports, one request after the other.
// It knows what its secret must be, and reads it at a random node after each write.
type lifecycle struct {
	*run
	rnd      *rand.Rand
	versions []lifecycleVersion
	labels   dsv.Labels
	keep     int  // the limit of the namespace above
	locked   bool // so is that namespace
	trimmed  int
	written  dsv.Position // of the last write
}

type lifecycleVersion struct {
	datedAhead bool // The log has given it a date in the future.

	value   string // "" if it is destroyed
	deleted bool
	expires dsv.Time
	due     dsv.Time
}

func (r *run) lifecycleClient(ctx context.Context) {
	l := &lifecycle{run: r, rnd: r.random(99)}
	for i := 0; ctx.Err() == nil; i++ {
		time.Sleep(time.Duration(l.rnd.IntN(400)) * time.Millisecond)
		l.step(gateway.Meta{IdempotencyKey: fmt.Sprint("life-", i)})
		l.check()
	}
}

// inherit changes the layers of the namespace that has the limits, which must not touch those, and reads them back.
func (l *lifecycle) inherit() {
	ns := pathOf("life/limited", "K").NS
	r := dsv.InheritsRequest{Remove: l.keep == 1}
	if l.keep > 2 && len(l.versions) > 0 { // A layer must have had a secret.
		r.Inherits = []dsv.Namespace{lifecyclePath.NS}
	}
	m := gateway.Meta{IdempotencyKey: fmt.Sprint("layers-", l.rnd.Uint64())}
	l.insist(func(c *gateway.Gateway, s *gateway.Session) error {
		_, err := c.Secrets.SetInherits(l.ctx, s, ns, r, m)
		return err
	})
	l.insist(func(c *gateway.Gateway, s *gateway.Session) error {
		got, err := c.Secrets.Inheritance(l.ctx, s, ns, dsv.ReadOptions{})
		if err == nil && (got.Recorded == r.Remove || len(got.Inherits) != len(r.Inherits)) {
			l.t.Errorf("after %+v, the record is %+v", r, got)
		}
		return err
	})
}

// insist sends a request to random nodes until one answers it, or the run ends.
func (l *lifecycle) insist(ask func(*gateway.Gateway, *gateway.Session) error) {
	var err error
	for end := time.Now().Add(*length + 15*time.Minute); l.ctx.Err() == nil; time.Sleep(300 * time.Millisecond) {
		if time.Now().After(end) {
			l.t.Errorf("no node answers the lifecycle: %v", err)
			return
		}
		at := pick(l.rnd, *l.asked.Load())
		leave := at.enter()
		c, s, ok := l.sessionAt(at)
		if ok {
			err = ask(c, s)
		}
		leave()
		if ok && err == nil {
			return
		}
		if dsv.CodeOf(err) == dsv.CodeLogClockAhead {
			l.clockRefused.Store(true)
		}
	}
}

func (l *lifecycle) write(op dsv.Op, m gateway.Meta) (w dsv.Written) {
	op.Key = lifecyclePath.Key
	op.IfLastVersion = new(uint64(len(l.versions)))
	l.insist(func(c *gateway.Gateway, s *gateway.Session) (err error) {
		w, err = c.Secrets.Write(l.ctx, s, lifecyclePath.NS, op, m)
		return err
	})
	l.written = w.Position
	l.done.add("(lifecycle: " + string(op.Kind) + ")")
	return w
}

// purge requires that the secret has not changed since the last write. Only a new log may refuse that.
func (l *lifecycle) purge(m gateway.Meta) {
	op := dsv.Op{Kind: dsv.OpPurge, Key: lifecyclePath.Key, IfUnchangedSince: l.written.String()}
	refused := false
	l.insist(func(c *gateway.Gateway, s *gateway.Session) error {
		_, err := c.Secrets.Write(l.ctx, s, lifecyclePath.NS, op, m)
		refused = dsv.CodeOf(err) == dsv.CodeVersionMismatch
		if refused {
			return nil
		}
		return err
	})
	if !refused {
		l.done.add("(lifecycle: purge)")
		return
	}
	since := l.written
	m.IdempotencyKey += "-again"
	w := l.write(dsv.Op{Kind: dsv.OpPurge}, m)
	if l.ctx.Err() == nil && w.Position.Offset/dsv.LogPlaces == since.Offset/dsv.LogPlaces {
		l.t.Errorf("lifecycle: a purge was refused, although nothing has changed since %v", since)
	}
}

// purgeInVain requires that the lock refuses a purge, whichever node gets it.
func (l *lifecycle) purgeInVain(m gateway.Meta) {
	l.insist(func(c *gateway.Gateway, s *gateway.Session) error {
		_, err := c.Secrets.Write(l.ctx, s, lifecyclePath.NS, dsv.Op{Kind: dsv.OpPurge, Key: lifecyclePath.Key}, m)
		if err == nil {
			l.t.Error("lifecycle: a locked secret was purged")
		}
		if dsv.CodeOf(err) == dsv.CodeLocked {
			return nil
		}
		return err
	})
	l.done.add("(lifecycle: locked)")
}

func (l *lifecycle) step(m gateway.Meta) {
	text := fmt.Sprintf("c9-%dK is secret", l.rnd.Uint32())
	value := dsv.SecretOf([]byte(text))
	switch choice := l.rnd.IntN(12); {
	case len(l.versions) == 0:
		past := &dsv.ImportedVersion{Version: 2, Skipped: 1, Last: true, Intervals: []dsv.Interval{{From: dsv.TimeOf(1)}}}
		past.Exposure = dsv.ExposureNear
		l.write(dsv.Op{Kind: dsv.OpImport, Value: value, Import: past}, m)
		l.versions = []lifecycleVersion{{}, {value: text}}
	case choice == 0 && l.locked:
		l.purgeInVain(m)
	case choice == 0:
		l.purge(m)
		l.versions, l.labels, l.trimmed = nil, dsv.Labels{}, 0
	case choice == 1:
		l.labels, _ = dsv.LabelsOf(map[string]string{"step": m.IdempotencyKey, attachment.Label: "life"})
		l.write(dsv.Op{Kind: dsv.OpSetMetadata, Metadata: &dsv.MetadataChange{Labels: l.labels}}, m)
	case choice < 4:
		l.keep = 1 + l.rnd.IntN(4)
		l.locked = l.rnd.IntN(3) == 0
		l.insist(func(c *gateway.Gateway, s *gateway.Session) error {
			_, err := c.Secrets.SetLimits(l.ctx, s, pathOf("life/limited", "K").NS, dsv.LimitsChange{MaxVersions: new(int64(l.keep)), NoDestroy: &l.locked}, m)
			return err
		})
		l.done.add("(lifecycle: limits)")
		l.inherit()
	case choice < 7:
		n := l.rnd.IntN(len(l.versions))
		v := &l.versions[n]
		op := dsv.Op{Kind: dsv.OpDeleteVersions, Versions: []uint64{uint64(n + 1)}, IgnoreMissing: true}
		if v.deleted {
			op.Kind = dsv.OpUndeleteVersions
			op.TTLSeconds = 3600 // It may have expired.
		}
		l.write(op, m)
		v.deleted, v.expires = !v.deleted, dsv.Time{}
	default:
		due := dsv.TimeOf(int64(choice % 3))
		w := l.write(dsv.Op{Kind: dsv.OpPut, Value: value, TTLSeconds: l.rnd.Int64N(3), Due: due}, m)
		datedAhead := w.ValidFrom.After(time.Now())
		l.versions = append(l.versions, lifecycleVersion{value: text, expires: w.Expires, due: due, datedAhead: datedAhead})
		if choice > 9 { // Even a version that has expired meanwhile takes another date.
			due = dsv.TimeOf(int64(choice - 10))
			m.IdempotencyKey += "-due"
			l.write(dsv.Op{Kind: dsv.OpSetMetadata, Metadata: &dsv.MetadataChange{Due: &due}}, m)
			l.versions[len(l.versions)-1].due = due
		}
		if l.keep > 0 && !l.locked {
			l.trimmed = max(l.trimmed, len(l.versions)-l.keep)
		}
	}
}

// check reads one version, which may be the one after the last.
func (l *lifecycle) check() {
	n := l.rnd.IntN(len(l.versions) + 1)
	l.insist(func(c *gateway.Gateway, s *gateway.Session) error {
		asked := time.Now() // by the node's clock
		e, err := c.Secrets.Entry(l.ctx, s, lifecyclePath, uint64(n+1))
		if err != nil && dsv.KindOf(err) != dsv.KindNotFound {
			return err
		}
		if exists := n >= l.trimmed && n < len(l.versions); exists != (err == nil) {
			l.t.Errorf("lifecycle: version %d of %d, of which %d are trimmed: %v", n+1, len(l.versions), l.trimmed, err)
		} else if exists && (e.Labels != l.labels || !l.versions[n].fits(e, asked)) {
			l.t.Errorf("lifecycle: version %d is %+v, want %+v with %v", n+1, e, l.versions[n], l.labels)
		}
		return nil
	})
}

func (v lifecycleVersion) fits(e gateway.Entry, asked time.Time) bool {
	expired := func(at time.Time) bool { return !e.Expires.IsZero() && !at.Before(e.Expires.Time) }
	// A rebuild moves an expiry back that was dated ahead.
	setBack := v.datedAhead && !e.Expires.IsZero() && e.Expires.Before(v.expires.Time)
	switch {
	case !v.expires.IsZero() && e.Expires != v.expires && !setBack, e.Due != v.due:
		return false
	case v.value == "" || v.deleted || expired(asked):
		return !e.Readable
	}
	return string(e.Value.Reveal()) == v.value || !e.Readable && expired(time.Now())
}
