package replica

import (
	"context"
	"math"
	"slices"
	"time"

	"github.com/dsvault/dsv"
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
// because the log's time is ahead.
type LogClock struct {
	db         *Database
	partitions *Partitions
	appender   *Appender
	sync       *SyncMonitor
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

// CheckWriteTime refuses a write to which the log's time would give a wrong expiry or outcome.
func (c *LogClock) CheckWriteTime(ctx context.Context, p *meta.Prepare) error {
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
		return nil
	}
	return request.ClockAheadError("this token would expire too late")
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
