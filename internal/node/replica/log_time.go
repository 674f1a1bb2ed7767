package replica

import (
	"context"
	"fmt"
	"math"
	"slices"
	"sync/atomic"
	"time"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/access/auth"
	"github.com/dsvault/dsv/internal/access/control"
	"github.com/dsvault/dsv/internal/commitlog"
	"github.com/dsvault/dsv/internal/meta"
	"github.com/dsvault/dsv/internal/meta/metapb"
	"github.com/dsvault/dsv/internal/protocol/request"
	"github.com/dsvault/dsv/internal/protocol/wire"
	"github.com/dsvault/dsv/internal/store"
)

// clockCatchUpTimeout is the longest that a check of the clock waits for records that this node has yet to apply.
const clockCatchUpTimeout = 500 * time.Millisecond

const (
	// clockTolerance is by how much two clocks may differ and still agree.
	clockTolerance = 10 * time.Second
	// appendTimeAge is how long the append time of a partition's newest record counts as its broker's present time.
	appendTimeAge = time.Second
	// lagReportTime is how long status reports that a broker's clock was found to be behind.
	lagReportTime = 5 * time.Minute
)

// peerClockLead returns how far the median of all nodes' clocks is ahead of this node's clock. Of two middle values it
// takes the later one, which leads to fewer refusals.
func peerClockLead(reports []*wire.Info) time.Duration {
	leads := []time.Duration{0}
	for _, report := range reports {
		if report.GetClock() != 0 {
			leads = append(leads, time.Until(time.Unix(report.GetClock(), 0)))
		}
	}
	slices.Sort(leads)
	median := leads[len(leads)/2]
	if median.Abs() < clockTolerance {
		return 0
	}
	return median
}

// LogClock compares the log's time with the clocks of the nodes, and refuses requests whose result would be wrong
// because the log's time is ahead or behind.
type LogClock struct {
	db         *Database
	partitions *Partitions
	appender   *Appender
	sync       *SyncMonitor

	laggedAt atomic.Pointer[time.Time] // when a broker's clock was last found to be behind, or nil
}

// agreedNow returns the time that most nodes have, in microseconds. So a node with a wrong clock of its own does not
// blame the log.
func (c *LogClock) agreedNow() int64 { return time.Now().Add(c.sync.view().peerClockLead).UnixMicro() }

// ClockAhead returns how far the log time t is ahead of the nodes' clocks, or 0 if they agree with it.
func (c *LogClock) ClockAhead(t int64) time.Duration {
	lead := time.UnixMicro(t).Sub(time.UnixMicro(c.agreedNow()))
	if lead < clockTolerance {
		return 0
	}
	return lead
}

// refreshAppendTime runs a barrier in a quiet partition, since only a new record shows that a broker's clock has
// jumped. If the barrier does not pass soon, the caller uses the time of the last record.
func (c *LogClock) refreshAppendTime(ctx context.Context, p dsv.Partition) {
	if c.partitions.Idle(p) < appendTimeAge {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, clockCatchUpTimeout)
	defer cancel()
	_, _ = c.appender.Barrier(ctx, p)
}

// HasLagged reports whether this node has lately found a broker's clock to be behind.
func (c *LogClock) HasLagged() bool {
	at := c.laggedAt.Load()
	return at != nil && time.Since(*at) < lagReportTime
}

// lagError notes that a broker has dated a record at appended, which was sent at the later time sent.
func (c *LogClock) lagError(kind dsv.Kind, sent, appended int64, consequence string) error {
	c.laggedAt.Store(new(time.Now()))
	lag := time.UnixMicro(sent).Sub(time.UnixMicro(appended)).Round(time.Second)
	// An end-to-end client needs equal responses from all holders, so only the log gets the number.
	return &dsv.Error{Kind: kind, Code: dsv.CodeLogUnavailable, Err: fmt.Errorf("it is %v behind", lag),
		Detail: "a broker's clock is behind those of the nodes, so " + consequence + ". Correct it, and try again: see docs/runbooks/clock-skew.md"}
}

// checkNotBehind refuses if the next record of a partition would be dated over a minute in the past. Nothing could
// correct that date later. Only a new record tells a quiet partition from a slow clock, so a quiet one gets a barrier.
// If that does not pass soon, the request goes on, and meets the log's fault itself.
func (c *LogClock) checkNotBehind(ctx context.Context, p dsv.Partition, consequence string) error {
	now := c.agreedNow()
	if !meta.IsAhead(now, c.partitions.Head(p).AppendTime) {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, clockCatchUpTimeout)
	defer cancel()
	_, err := c.appender.Barrier(ctx, p)
	if appended := c.partitions.Head(p).AppendTime; err == nil && meta.IsAhead(now, appended) {
		return c.lagError(dsv.KindUnavailable, now, appended, consequence)
	}
	return nil
}

// CheckWriteTime refuses a write to which the log's time would give a wrong date, expiry or outcome. Deletes and
// destroys go on while a broker is behind.
func (c *LogClock) CheckWriteTime(ctx context.Context, p *meta.Prepare) error {
	if slices.ContainsFunc(p.Msg.GetOps(), meta.ObeysLimits) {
		if err := c.checkNotBehind(ctx, p.Tx.Partition, "this write would get a wrong date"); err != nil {
			return err
		}
	}
	affectedKeyAt := func(t int64) (dsv.Key, error) {
		return Read(c.db, func(tx store.Txn) (dsv.Key, error) { return p.KeyAffectedByClockLead(tx, c.agreedNow(), t) })
	}
	// The clock may have jumped unnoticed. That matters only if a jump would affect this write.
	if c.partitions.Idle(p.Tx.Partition) >= appendTimeAge {
		key, err := affectedKeyAt(math.MaxInt64)
		if err != nil || key.IsZero() {
			return err
		}
		c.refreshAppendTime(ctx, p.Tx.Partition)
	}
	t := c.partitions.Head(p.Tx.Partition).T
	if !meta.IsAhead(t, c.agreedNow()) {
		return nil
	}
	key, err := affectedKeyAt(t)
	if err != nil || key.IsZero() {
		return err
	}
	return request.ClockAheadError("this write would depend on a wrong expiry of " + key.String())
}

// CheckReadTime refuses a read at an instant, if a change of the secret may be dated to the wrong side of it.
func (c *LogClock) CheckReadTime(tx store.Txn, path dsv.Path, at time.Time) error {
	misdated, err := meta.Misdated(tx, c.partitions.PartitionOf(path.NS), path, at.UnixMicro(), c.agreedNow())
	if err != nil || !misdated {
		return err
	}
	return request.ClockAheadError("it is not known which version " + path.Key.String() + " had at that time")
}

// CheckHistoryTime refuses a query for what has changed in a partition since some time, while its time is ahead.
func (c *LogClock) CheckHistoryTime(tx store.Txn, p dsv.Partition) error {
	head, err := meta.ReadHead(tx, p)
	if err != nil || !meta.IsAhead(head.T, c.agreedNow()) {
		return err
	}
	return request.ClockAheadError("it is not known what has changed since that time")
}

// checkSettingTime refuses a token that would get a wrong expiry. The control topic has no T, so only the present
// clock of its broker matters.
func (c *LogClock) checkSettingTime(ctx context.Context, s *metapb.Setting) error {
	if !control.CreatesExpiringToken(s) {
		return nil
	}
	c.refreshAppendTime(ctx, commitlog.Control)
	if !meta.IsAhead(c.partitions.Head(commitlog.Control).AppendTime, c.agreedNow()) {
		return c.checkNotBehind(ctx, commitlog.Control, "this token would expire too early")
	}
	return request.ClockAheadError("this token would expire too late")
}

// checkLogoutTime returns an error if a logout that was sent at a time, and has been applied, is dated well before
// that. It has ended the logins all the same, but refuses only the JWTs from before its date.
func (c *LogClock) checkLogoutTime(s *metapb.Setting, sent int64) error {
	appended := c.partitions.Head(commitlog.Control).AppendTime
	if s.GetType() != auth.LogoutType || auth.IsAccessor(s.GetId()) || sent-appended < clockTolerance.Microseconds() {
		return nil
	}
	return c.lagError(dsv.KindUnprocessable, sent, appended, "the logins have ended, but a recent JWT can still log in again")
}

// explainVoidSetting returns an error if a setting had no effect only because its author had expired by the broker's
// clock, and otherwise nil.
func (c *LogClock) explainVoidSetting(s *metapb.Setting) error {
	now, at := c.agreedNow(), c.partitions.Head(commitlog.Control).AppendTime
	if !meta.IsAhead(at, now) {
		return nil
	}
	byClock, err := Read(c.db, func(tx store.Txn) (bool, error) {
		conf, _, err := meta.ReadConfig(tx, commitlog.Control)
		return control.Validate(tx, conf, s, now) == nil && control.Validate(tx, conf, s, at) != nil, err
	})
	if err != nil || !byClock {
		return err
	}
	return request.ClockAheadError("the admin token counts as expired, and nothing took effect. " +
		"To make this change now, give --admin-token-file operator-1.key")
}
