package rebuild

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/access/auth"
	"github.com/dsvault/dsv/internal/access/control"
	"github.com/dsvault/dsv/internal/commitlog"
	"github.com/dsvault/dsv/internal/meta"
	"github.com/dsvault/dsv/internal/meta/metapb"
	"github.com/dsvault/dsv/internal/operator/failure"
	"github.com/dsvault/dsv/internal/operator/logio"
	"github.com/dsvault/dsv/internal/recovery"
	"github.com/dsvault/dsv/internal/store"
	"github.com/dsvault/dsv/internal/store/state"
)

// clocks has how far other clocks are ahead of this machine's.
type clocks struct {
	nodes   time.Duration // the median of the nodes and this machine
	brokers time.Duration // the latest of those that lead a partition of the new log
}

// brokersAhead reports whether a broker would put the time of the new log ahead.
func (c clocks) brokersAhead() bool {
	return meta.IsAhead(c.brokers.Microseconds(), c.nodes.Microseconds())
}

// now returns the present in microseconds. It goes by the later clock, so that one which is behind changes no date.
func (c clocks) now() int64 { return time.Now().Add(max(c.nodes, c.brokers)).UnixMicro() }

func (c clocks) describeBrokers() string {
	return fmt.Sprintf("a broker's clock is %v ahead of the nodes and this machine", (c.brokers - c.nodes).Round(time.Second))
}

// readClocks compares the clocks, once for each run. It appends a barrier to each partition of the new log, since Kafka
// tells its time in no other way. The control topic has the claim of this run.
func (l *newLog) readClocks(ctx context.Context, answered []*reported) error {
	if l.clocks != nil {
		return nil
	}
	leads := []time.Duration{0}
	for _, n := range answered {
		if n.Clock != 0 {
			leads = append(leads, n.ClockLead)
		}
	}
	slices.Sort(leads)

	if err := recovery.Append(ctx, l.Log, meta.BarrierRecord(), logio.DataPartitions(l.Log)...); err != nil {
		return failure.Log("topics", err)
	}
	appended := time.Now()
	reader, err := commitlog.Open(ctx, l.cfg)
	if err != nil {
		return failure.Log("topics", err)
	}
	defer func() { _ = reader.Close() }()
	var latest int64
	err = logio.Scan(ctx, reader, l.Partitions(), func(rec commitlog.Record, _ *metapb.Record) (bool, error) {
		latest = max(latest, meta.AppendTime(rec.AppendTime))
		return false, nil
	})
	if err != nil {
		return err
	}
	l.clocks = &clocks{nodes: leads[len(leads)/2], brokers: time.UnixMicro(latest).Sub(appended)}
	return nil
}

// checkClocks refuses to close a log for one whose time would be ahead from its start.
func (b *rebuild) checkClocks(ctx context.Context, l *newLog, nodes []*reported) error {
	if err := l.readClocks(ctx, b.answered(nodes)); err != nil || !l.clocks.brokersAhead() {
		return err
	}
	return dsv.E(dsv.KindConflict, dsv.CodeLogClockAhead, l.clocks.describeBrokers()+", so the log was not closed. "+
		"Correct the clock that is wrong, and run this again: see docs/runbooks/clock-skew.md")
}

// setTimeBack corrects each snapshot whose time is ahead. It makes a copy in st, and puts that into snapshotIDs and from
// instead of the nodes. A log that is lost is rebuilt even on a broker with a wrong clock, since writes wait for it.
func (b *rebuild) setTimeBack(
	ctx context.Context, l *newLog, nodes []*reported, st store.Store, snapshotIDs []meta.LogStart, from [][]*reported,
) error {
	if err := l.readClocks(ctx, b.answered(nodes)); err != nil {
		return err
	}
	if l.clocks.brokersAhead() {
		b.printf("WARNING: %s, so the new log is dated in the future. Correct that clock, then run dsvctl log rebuild --close: "+
			"see docs/runbooks/clock-skew.md", l.clocks.describeBrokers())
		return nil
	}
	now := l.clocks.now()
	for i, same := range from {
		p := recovery.PartitionAt(i, b.partitions())
		changed, err := b.redate(ctx, st, p, same, now)
		if err == nil && changed {
			snapshotIDs[i], err = snapshotIDIn(ctx, st, p)
			from[i] = copyIn(st, same[0], snapshotIDs)
		}
		if err != nil {
			return fmt.Errorf("the dates in %s: %w", state.PartitionName(p), err)
		}
	}
	return nil
}

// redate copies the snapshot that same have into st and corrects it there, if its time is ahead of now.
func (b *rebuild) redate(
	ctx context.Context, st store.Store, p dsv.Partition, same []*reported, now int64,
) (changed bool, err error) {
	latest, err := latestDate(ctx, p, same)
	if err != nil || !meta.IsAhead(latest, now) {
		return false, err
	}
	if err := copySnapshot(ctx, st, p, same...); err != nil { // If st has the copy, this writes the same rows again.
		return false, err
	}
	lead := time.UnixMicro(latest).Sub(time.UnixMicro(now)).Round(time.Second)
	b.printf("%s: its time is %v ahead, and is set back", state.PartitionName(p), lead)
	if p == commitlog.Control {
		return true, b.redateSettings(ctx, st, now)
	}
	return true, b.redateSecrets(ctx, st, p, now)
}

// errHeadRead ends the transfer of a snapshot.
var errHeadRead = errors.New("the head is read")

// latestDate returns T of a partition's snapshot, or the latest date of the settings. The head is among the first rows.
func latestDate(ctx context.Context, p dsv.Partition, same []*reported) (latest int64, err error) {
	read := func(chunk *metapb.Chunk) error {
		for _, row := range chunk.GetRows() {
			if p == commitlog.Control {
				latest = max(latest, control.DateInRow(row))
			} else if t, isHead := meta.TimeInRow(row); isHead {
				latest = t
				return errHeadRead
			}
		}
		return nil
	}
	for _, n := range same {
		err = n.withinBudget(ctx, func(ctx context.Context) error {
			if err := n.snapshot(ctx, p, read); !errors.Is(err, errHeadRead) {
				return err
			}
			return nil
		})
		if err == nil {
			break
		}
	}
	return latest, err
}

// redateSecrets corrects the copy of a partition, and tells the operator which expiries that concerns.
func (b *rebuild) redateSecrets(ctx context.Context, st store.Store, p dsv.Partition, now int64) error {
	var plan *meta.Redating
	err := store.View(ctx, st, func(tx store.Txn) (err error) {
		plan, err = meta.PlanRedating(tx, p, now)
		return err
	})
	for more := true; more && err == nil; {
		err = store.Transact(ctx, st, store.ReadWrite, store.Txn.CommitNoSync, func(tx store.Txn) (err error) {
			more, err = plan.Step(tx)
			return err
		})
	}
	if err != nil {
		return err
	}

	b.printf("%s: secrets whose changes get new dates: %d", state.PartitionName(p), plan.Secrets)
	for _, d := range plan.Deletes {
		b.printf("WARNING: %s was deleted at %s or earlier. A rollback to a time before that brings it back", d.Path, dsv.TimeOf(d.At))
	}
	if plan.Secrets > 0 {
		b.printf("If dsvctl secret import has copied one of them since the jump, it needs --prune once that secret changes again")
	}
	for _, e := range plan.Expiries {
		switch at := dsv.TimeOf(e.Expires); {
		case e.Doubtful:
			b.printf("WARNING: %s expires at %s, which may be later than was asked for. To set the expiry again: "+
				"dsvctl secret undelete %[1]s --versions %[3]d --expires TIME", e.Path, at, e.Version)
		case meta.Expired(e.Expires, now):
			b.printf("%s has expired at %s, since its time to live counts from its new date", e.Path, at)
		default:
			b.printf("%s expires at %s, since its time to live counts from its new date", e.Path, at)
		}
	}
	return nil
}

// redateSettings corrects the copy of the control topic, and tells the operator which tokens and logouts that concerns.
func (b *rebuild) redateSettings(ctx context.Context, st store.Store, now int64) error {
	var future []*metapb.Row
	copied := &recovery.Source{Store: st}
	err := copied.Rows(ctx, recovery.Snapshot, commitlog.Control, func(chunk *metapb.Chunk) error {
		for _, row := range chunk.GetRows() {
			if control.DateInRow(row) > now {
				future = append(future, row)
			}
		}
		return nil
	})
	if err != nil {
		return err
	}
	for _, row := range future {
		var setting proto.Message
		err := store.Transact(ctx, st, store.ReadWrite, store.Txn.CommitNoSync, func(tx store.Txn) (err error) {
			setting, err = control.Redate(tx, row, now)
			return err
		})
		if err != nil {
			return err
		}
		b.printRedated(setting)
	}
	return nil
}

// printRedated names a setting whose new date changes who gets in.
func (b *rebuild) printRedated(setting proto.Message) {
	switch s := setting.(type) {
	case *metapb.Token:
		if s.GetExpiresUs() != 0 {
			b.printf("the token %.40q, named %.64q, expires at %s, since its life counts from now",
				s.GetId(), s.GetName(), dsv.TimeOf(s.GetExpiresUs()))
		}
	case *metapb.Logout:
		b.printf("the logout of %q counts as of now", auth.TargetOf(s))
	}
}
