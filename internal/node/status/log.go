package status

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/base/hook"
	"github.com/dsvault/dsv/internal/base/lists"
	"github.com/dsvault/dsv/internal/commitlog"
	"github.com/dsvault/dsv/internal/node/replica"
	"github.com/dsvault/dsv/internal/protocol/health"
)

// addLog adds the log and its partitions to the status, and to self how far this node has applied them.
func (r *report) addLog(ctx context.Context, partitions []replica.PartitionStats, self *dsv.MemberStatus) {
	log := r.Log
	ends := r.fetchEndOffsets(ctx)
	latest := r.Partitions.Tokens().LatestChangeMicros()
	for _, p := range partitions {
		latest = max(latest, p.Head.T)
		r.addPartition(p, ends, self)
	}
	self.Lag += max(0, ends[commitlog.Control]-1-r.Partitions.Applied(commitlog.Control))

	if lead := r.Clock.ClockAhead(latest); lead > 0 {
		r.add(health.LogClockAhead.Newf("a broker has dated the log %v ahead of the nodes' clocks. If that exceeds a minute, "+
			"the nodes refuse requests that depend on the time, such as expiries and rollbacks", lead.Round(time.Second)))
	}
	if r.Clock.HasLagged() {
		r.add(health.ClockSkew.Newf("a broker's clock is behind those of the nodes, and requests have failed for that in the last minutes"))
	}
	if r.effort > fromMemory {
		r.add(r.backlog(ctx, ends))
	}
	if wrong := r.inspectTopics(ctx); wrong != "" {
		r.add(health.TopicsChanged.Because(errors.New(wrong)))
	}

	r.st.Log.Disks = log.Disks()

	stats := log.Stats()
	r.st.Log.Available = !log.Down()
	r.st.Log.RestsOnService = lists.Map(log.Reliances(), commitlog.Reliance.String)
	r.st.Log.Good = stats.Healthy
	r.st.Log.OldestWait = dsv.MillisOf(stats.Oldest)
	r.st.Log.Brokers = append(r.st.Log.Brokers, stats.Brokers...)
}

func (r *report) addPartition(p replica.PartitionStats, ends map[dsv.Partition]int64, self *dsv.MemberStatus) {
	ps := dsv.PartitionStatus{
		Partition: p.Partition,
		Begin:     p.Begin,
		Applied:   p.Head.Offset,
		End:       -1,
		T:         dsv.TimeOf(p.Head.T),
		Diverged:  p.Stop.Detail,
		Pending:   p.Staged,
	}
	if end, ok := ends[p.Partition]; ok {
		ps.End = end
		self.Lag += max(0, end-1-p.Head.Offset)
	}
	if p.DigestAt > 0 {
		ps.Digest = fmt.Sprintf("%d:%x", p.DigestAt, p.Digest[:8])
	}
	if hook.ShowNewestDigest() {
		ps.Digest = fmt.Sprintf("%d:%x", p.Head.Offset, p.Head.Digest[:8])
	}
	if p.Stop.Stopped() {
		self.Stopped = append(self.Stopped, p.Partition)
	}
	self.Position += p.Head.Offset + 1
	r.st.Log.Void += p.Head.Void
	r.st.Log.Records += max(p.Head.Offset+1-p.Begin, 0)
	r.st.Partitions = append(r.st.Partitions, ps)
}

// fetchEndOffsets returns the end offsets of the partitions for which Kafka responds in time.
func (r *report) fetchEndOffsets(ctx context.Context) map[dsv.Partition]int64 {
	if r.effort == fromMemory {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, r.Timeout/4)
	defer cancel()
	return r.Log.Ends(ctx)
}

// backlog returns a finding if this node needs more than a quarter of the request timeout to apply the log up to ends,
// or if an end is unknown.
func (r *report) backlog(ctx context.Context, ends map[dsv.Partition]int64) *health.Finding {
	ctx, cancel := context.WithTimeout(ctx, r.Timeout/4)
	defer cancel()
	for _, p := range r.Log.Partitions() {
		if r.Partitions.StopOf(p).Stopped() || r.Partitions.LogClosed(p) || r.Log.Down() {
			continue
		}
		end, known := ends[p]
		if !known {
			return health.Lagging.Newf("Kafka does not say in time where the log ends, so this node may be behind").
				WithNext("Check again in a minute. If the problem remains, check the load and the disks of the brokers.")
		}
		err := r.Partitions.WaitApplied(ctx, dsv.Position{Partition: p, Offset: end - 1})
		if errors.Is(err, context.DeadlineExceeded) {
			return health.Lagging.Newf("this node is behind in reading the log, so its writes and revocations wait")
		}
	}
	return nil
}

// inspectTopics returns what is wrong with the topics now, or was when Kafka last answered in time.
func (r *report) inspectTopics(ctx context.Context) string {
	ctx, cancel := context.WithTimeout(ctx, r.Timeout*3/8) // Inspect sends several requests.
	defer cancel()
	log := r.Log
	if r.effort > fromMemory && !log.Down() {
		_ = log.Inspect(ctx) // ConfigProblem has the result.
	}
	return log.ConfigProblem()
}
