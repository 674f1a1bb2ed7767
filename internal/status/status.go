package status

import (
	"cmp"
	"context"
	"encoding/hex"
	"errors"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"golang.org/x/sync/singleflight"

	"github.com/dsvault/dsv/internal/replica"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/commitlog"
	"github.com/dsvault/dsv/internal/lists"
	"github.com/dsvault/dsv/internal/meta"
	"github.com/dsvault/dsv/internal/peer"
)

// Config of a Reporter. All fields are required.
type Config struct {
	Replica *replica.Replica
	Peers   *peer.Peers
	Probe   Probe
	Timeout time.Duration // of one request
}

// Reporter describes the cluster as this node sees it.
type Reporter struct {
	cfg   Config
	rep   *replica.Replica
	peers *peer.Peers

	clean    sync.Map // dsv.Partition -> place of the newest theft there, once no secret needs a new value for it
	counting singleflight.Group
	counted  atomic.Pointer[stolenCount] // the last one
}

// New returns a Reporter.
func New(cfg Config) *Reporter {
	return &Reporter{cfg: cfg, rep: cfg.Replica, peers: cfg.Peers}
}

// Probe is what Status asks of the rest of the node.
type Probe interface {
	// Members as gossip and the peer connections see them, this node left out.
	Members() []dsv.MemberStatus
	// Keepers are those of this node.
	Keepers() []dsv.KeeperStatus
	// Alarms are divergences and other findings that are not the coordinator's.
	Alarms() []string
	// Warnings are about what will hurt later. They change no state.
	Warnings() []string
	// Self is this node, without what the replica knows.
	Self() dsv.MemberStatus
}

func (c *Reporter) Report(ctx context.Context) (dsv.Status, error) {
	st := dsv.Status{Node: c.rep.Node(), Quorum: c.rep.Quorum(), Cluster: c.rep.ClusterID(), Store: c.rep.StoreID().String(),
		Why: []string{}, Keepers: []dsv.KeeperStatus{}, Alarms: []string{}, Warnings: []string{}, Log: dsv.LogStatus{Brokers: []string{}}}
	rs := c.rep.Stats()
	self := c.cfg.Probe.Self()
	st.Level, self.Level = int(rs.Level), meta.Level
	self.Node, self.State, self.Shards, self.Holes, self.Staged = c.rep.Node(), cmp.Or(self.State, "alive"), rs.Shards, rs.Holes, rs.Staged
	asking, cancel := context.WithTimeout(ctx, c.cfg.Timeout/4)
	defer cancel()
	ends := c.rep.Log().Ends(asking)
	var wrong time.Duration
	for _, p := range rs.Partitions {
		wrong = max(wrong, replica.ClockAhead(p.Head.T))
		ps := dsv.PartitionStatus{Partition: p.Partition, Begin: p.Begin, Applied: p.Head.Offset, End: -1, T: dsv.TimeOf(p.Head.T), Diverged: p.Diverged}
		if end, ok := ends[p.Partition]; ok {
			ps.End = end
			self.Lag += max(0, end-1-p.Head.Offset)
		}
		if p.DigestAt > 0 {
			ps.Digest = fmt.Sprintf("%d:%s", p.DigestAt, hex.EncodeToString(p.Digest[:8]))
		}
		self.Position += p.Head.Offset + 1
		st.Log.Void += p.Head.Void
		st.Log.Records += max(p.Head.Offset+1-p.Begin, 0)
		if st.Partitions = append(st.Partitions, ps); p.Diverged != "" {
			self.Stopped = append(self.Stopped, p.Partition)
		}
	}
	self.Lag += max(0, ends[commitlog.Control]-1-c.rep.Applied(commitlog.Control))
	if wrong > 0 {
		st.Warnings = append(st.Warnings, fmt.Sprintf("the log has records that are dated %v later than it is on this node: check the clocks of the brokers and nodes. "+
			"Even with right clocks this stays until that date: new versions get that date too, so --at with an instant before it can give an older value, also later. The life of new tokens counts from that date: see dsvctl token list", wrong.Round(time.Second)))
	}
	if c.backlog(ctx, ends) {
		st.Alarms = append(st.Alarms, lagging)
	}
	if why := c.inspect(ctx); why != "" {
		st.Alarms = append(st.Alarms, why)
	}
	if ids := c.rep.Log().OutOfSync(); len(ids) > 0 {
		st.Warnings = append(st.Warnings, fmt.Sprintf("the Kafka brokers with the ids %v are off, or lack records of the log: writes may stop if one more does, so stop no other broker now", ids))
	}
	if c.rep.LogTruncated() && c.rep.Stuck() == nil { // else the state that replaces those records may be among the unread
		st.Alarms = append(st.Alarms, cut+": if this stays for more than some minutes, `dsvctl log rebuild --close` makes the log anew")
	}
	if !c.rep.Lost() && c.rep.Closed() {
		st.Alarms = append(st.Alarms, "a part of the log is closed, and writes to it wait: if `dsvctl log rebuild --close` or `log move` was interrupted, run it again")
	}
	for _, err := range []error{c.rep.CheckPartitions(), c.rep.Readable(), c.rep.Stuck()} {
		if err != nil && !slices.Contains(st.Alarms, err.Error()) {
			st.Alarms = append(st.Alarms, err.Error())
		}
	}
	if rs.Damaged > 0 {
		st.Alarms = append(st.Alarms, fmt.Sprintf("%d damaged shard rows were read on this node since its start", rs.Damaged))
	}
	ls := c.rep.Log().Stats()
	st.Log.Available, st.Log.Good, st.Log.OldestWait = !c.rep.Log().Down(), ls.Good, dsv.MillisOf(ls.Oldest)
	st.Log.Brokers = append(st.Log.Brokers, ls.Brokers...)
	self.Whole, self.Stalled = c.rep.Whole() && self.State == "alive", c.rep.Stalled()
	c.addMembers(ctx, &st, self)
	c.setState(&st)
	c.setMustRun(&st)
	st.Warnings = append(st.Warnings, c.stolen()...)
	follow := c.fewest(&st, func(m dsv.MemberStatus) bool { return c.answers(m) && !stalled(&st, m) })
	if t, ok := c.rep.Overdue(); ok && follow >= max(st.K, st.N-st.K+1) { // so many confirm an expiry
		st.Warnings = append(st.Warnings, fmt.Sprintf("this node has waited over a minute for the decision of operation %s. After an outage, or with a new log, that ends by itself within a minute. If other nodes say so for longer while Kafka answers, and the log is not gone or closed, the brokers keep it back, and its secrets take no other write: dsvctl log rebuild --close ends it", t))
	}
	return st, ctx.Err()
}

// cut is what is wrong with a log that is Cut.
const cut = "the log has lost its first records, so a node with an empty disk could not start"

const lagging = "this node is behind in reading the log, Kafka is slow to answer, or a topic is gone, so writes and revocations wait: ask again in ten seconds, and if that stays, see \"The log is flooded\" in docs/OPERATIONS.md"

// backlog reports whether this node needs more than a quarter of a request's time for the records that are in the log now, or cannot tell.
func (c *Reporter) backlog(ctx context.Context, ends map[dsv.Partition]int64) (behind bool) {
	ctx, cancel := context.WithTimeout(ctx, c.cfg.Timeout/4)
	defer cancel()
	for _, p := range c.rep.Log().Partitions() {
		if end, told := ends[p]; c.rep.Diverged(p) == "" && !c.rep.Ended(p) && !c.rep.Log().Down() {
			behind = behind || !told || errors.Is(c.rep.WaitApplied(ctx, dsv.Position{Partition: p, Offset: end - 1}), context.DeadlineExceeded)
		}
	}
	return behind
}

// inspect returns what is wrong with the topics now, or when Kafka last answered in time.
func (c *Reporter) inspect(ctx context.Context) string {
	ctx, cancel := context.WithTimeout(ctx, c.cfg.Timeout*3/8) // it asks several questions
	defer cancel()
	if !c.rep.Log().Down() {
		_ = c.rep.Log().Inspect(ctx)
	}
	return c.rep.Log().Wrong()
}

// addMembers adds what Probe knows.
func (c *Reporter) addMembers(ctx context.Context, st *dsv.Status, self dsv.MemberStatus) {
	st.Software = self.Software
	rest := c.cfg.Probe.Members()
	st.Keepers = append(st.Keepers, c.cfg.Probe.Keepers()...)
	st.Alarms = append(st.Alarms, c.cfg.Probe.Alarms()...)
	st.Warnings = append(st.Warnings, c.cfg.Probe.Warnings()...)
	if w := c.rep.Displaced(); w != "" {
		st.Warnings = append(st.Warnings, fmt.Sprintf("%s %s", st.Node, w))
	}
	st.Warnings = append(st.Warnings, c.askMembers(ctx, rest, self.Position)...)
	st.Members = append([]dsv.MemberStatus{self}, rest...)
	st.Reachable = lists.Count(st.Members, c.answers)
	conf := c.rep.Config()
	for i := range st.Members {
		m := &st.Members[i]
		m.Owns, m.Inherits = conf.Work(m.Node)
		if m.Inherits > 0 {
			st.Warnings = append(st.Warnings, fmt.Sprintf("%s is to take over from another member, and counts for no read and no backup until then: if dsvctl member replace or remove was interrupted, run it again", m.Node))
		}
	}
	// A positive margin counts only members that are known to have all their shards. It turns negative only for
	// what is known to be missing: a hole alone says little while it is being filled, and with k holders it cannot be.
	spare := c.fewest(st, c.answers) > st.K
	good := c.fewest(st, func(m dsv.MemberStatus) bool {
		return c.answers(m) && !mostlyEmpty(m) && m.Unreadable <= 0 && (spare || m.Holes <= 0)
	})
	whole := c.fewest(st, func(m dsv.MemberStatus) bool { return c.answers(m) && m.Whole })
	st.Margin = max(whole-st.K, min(0, good-st.K))
}

// fewest is how many of a secret's holders read its partition and pass the test is, for the secret that has the fewest.
func (c *Reporter) fewest(st *dsv.Status, is func(dsv.MemberStatus) bool) int {
	conf := c.rep.Config()
	least := conf.Q.N
	for p, owners := range conf.Owners {
		least = min(least, lists.Count(st.Members, func(m dsv.MemberStatus) bool {
			return slices.Contains(owners, m.Node) && !slices.Contains(m.Stopped, dsv.Partition(p)) && is(m)
		}))
	}
	return least
}

// answers reports whether a member serves requests of this node.
func (c *Reporter) answers(m dsv.MemberStatus) bool {
	return m.Node == c.rep.Node() || !m.Sealed && c.peers.Reachable(m.Node)
}

// mostlyEmpty reports whether a member lacks most of its shards: it has begun with an empty disk.
func mostlyEmpty(m dsv.MemberStatus) bool { return m.Holes > m.Shards }

// askMembers asks every other member about its copy. A member that does not
// answer in time keeps what it said before, with shards and holes unknown. It returns their warnings.
func (c *Reporter) askMembers(ctx context.Context, members []dsv.MemberStatus, applied int64) []string {
	ctx, cancel := context.WithTimeout(ctx, 450*time.Millisecond) // a far node answers in time, and all limits of status stay below that of a request
	defer cancel()
	warnings := make([]string, 2*len(members))
	lists.AtOnce(members, func(i int, _ dsv.MemberStatus) {
		m := &members[i]
		info, err := c.peers.Info(ctx, m.Node)
		switch {
		case err == nil:
			m.Shards, m.Holes, m.Staged, m.Position = info.Shards, info.Holes, info.Staged, info.Position
			m.Lag, m.Sealed = max(0, applied-info.Position), false
			m.Whole = info.Whole && (info.Epoch == 0 || info.Epoch >= c.rep.Config().Epoch) && !slices.ContainsFunc(info.Positions, c.rep.Differs) // with an older CONFIG it may not know that it is an owner
			m.Stalled, m.Level = info.Stalled, int(info.Level)
			info.Refusing = info.Refusing || info.Stalled && info.Settings < c.rep.Tokens().Revision() // it would wait for the tokens of this node
			peer.SetStatus(m, info)
			if w := cmp.Or(info.Displaced, info.Warning); w != "" {
				warnings[2*i] = fmt.Sprintf("%s says of itself: %#q", m.Node, w) // quoted: a hostile node would give advice about others
			}
			if off := time.Since(time.Unix(info.Clock, 0)).Abs(); info.Clock != 0 && off > 10*time.Second {
				warnings[2*i+1] = fmt.Sprintf("the clocks of %s and %s differ by %v: set them right, since each node ends tokens and certificates by its own", m.Node, c.rep.Node(), off.Truncate(time.Second))
			}
		case dsv.CodeOf(err) == dsv.CodeSealed:
			m.Sealed = true
		case c.peers.Reachable(m.Node):
			m.MustRun = []string{"it has not told in time whether it could start again: ask once more"}
		}
	})
	return slices.DeleteFunc(warnings, func(w string) bool { return w == "" })
}
