package coordinator

import (
	"cmp"
	"context"
	"encoding/hex"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/meta"
)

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

// Status is the cluster as this node sees it.
func (c *Coordinator) Status(ctx context.Context, s *Session) (dsv.Status, error) {
	if err := s.Caller.AllowObserve(); err != nil {
		return dsv.Status{}, err
	}
	return c.status(ctx)
}

func (c *Coordinator) status(ctx context.Context) (dsv.Status, error) {
	st := dsv.Status{Node: c.rep.Node(), Quorum: c.rep.Quorum(), Cluster: c.rep.ClusterID(), Store: c.rep.StoreID().String(),
		Why: []string{}, Keepers: []dsv.KeeperStatus{}, Alarms: []string{}, Warnings: []string{}, Log: dsv.LogStatus{Brokers: []string{}}}
	rs := c.rep.Stats()
	var self dsv.MemberStatus
	if c.cfg.Probe != nil {
		self = c.cfg.Probe.Self()
	}
	st.Level, self.Level = int(rs.Level), meta.Level
	self.Node, self.State, self.Shards, self.Holes, self.Staged = c.rep.Node(), "alive", rs.Shards, rs.Holes, rs.Staged
	ends := c.logEnds(ctx)
	var wrong time.Duration
	for _, p := range rs.Partitions {
		wrong = max(wrong, ahead(p.Head.T))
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
		st.Partitions = append(st.Partitions, ps)
	}
	if wrong > 0 {
		st.Alarms = append(st.Alarms, fmt.Sprintf("the log has records that are dated %v later than it is on this node: correct the clocks of the brokers and nodes; "+
			"what is written until then gets a later time too", wrong.Round(time.Second)))
	}
	if c.rep.Cut() {
		st.Alarms = append(st.Alarms, cut+": if this stays for more than some minutes, `dsvctl log rebuild --close` makes the log anew")
	}
	for _, err := range []error{c.rep.Sound(), c.rep.Stuck()} {
		if err != nil {
			st.Alarms = append(st.Alarms, err.Error())
		}
	}
	if rs.Damaged > 0 {
		st.Alarms = append(st.Alarms, fmt.Sprintf("%d damaged shard rows were read on this node since its start", rs.Damaged))
	}
	c.addLog(&st)
	self.Whole, self.Stalled = c.rep.Whole(), c.rep.Stalled()
	c.addMembers(ctx, &st, self)
	c.setState(&st)
	c.setMustRun(&st)
	if err := c.addStolen(&st); err != nil {
		return dsv.Status{}, err
	}
	return st, ctx.Err()
}

// cut is what is wrong with a log that is Cut.
const cut = "the log has lost its first records, so a node with an empty disk could not start"

// statusTimeout bounds each question that Status asks the log or a node.
const statusTimeout = 300 * time.Millisecond

// logEnds asks the log for the end of each partition. A partition without an
// answer in time is left out.
func (c *Coordinator) logEnds(ctx context.Context) map[dsv.Partition]int64 {
	ctx, cancel := context.WithTimeout(ctx, statusTimeout)
	defer cancel()
	ends := map[dsv.Partition]int64{}
	for p := range dsv.Partition(c.rep.Partitions()) {
		if c.rep.Log().Silent(p) {
			continue
		}
		end, err := c.rep.Log().EndOffset(ctx, p)
		if err != nil {
			break
		}
		ends[p] = end
	}
	return ends
}

func (c *Coordinator) addLog(st *dsv.Status) {
	ls := c.rep.Log().Stats()
	st.Log.Available, st.Log.Good, st.Log.OldestWait = !c.rep.Log().Down(), ls.Good, dsv.MillisOf(ls.Oldest)
	st.Log.Brokers = append(st.Log.Brokers, ls.Brokers...)
}

// addMembers adds what Probe knows.
func (c *Coordinator) addMembers(ctx context.Context, st *dsv.Status, self dsv.MemberStatus) {
	var rest []dsv.MemberStatus
	if c.cfg.Probe != nil {
		st.Software = self.Software
		rest = c.cfg.Probe.Members()
		st.Keepers = append(st.Keepers, c.cfg.Probe.Keepers()...)
		st.Alarms = append(st.Alarms, c.cfg.Probe.Alarms()...)
		st.Warnings = append(st.Warnings, c.cfg.Probe.Warnings()...)
	}
	st.Warnings = append(st.Warnings, c.askMembers(ctx, rest, self.Position)...)
	st.Members = append([]dsv.MemberStatus{self}, rest...)
	conf := c.rep.Config()
	for i := range st.Members {
		m := &st.Members[i]
		if c.answers(*m) {
			st.Reachable++
		}
		m.Owns, m.Inherits = conf.Work(m.Node)
	}
	// A positive margin counts only members that are known to have all their shards. It turns negative
	// only for members that do not answer or lack most of their shards.
	good := c.fewest(st, func(m dsv.MemberStatus) bool { return c.answers(m) && !mostlyEmpty(m) })
	whole := c.fewest(st, func(m dsv.MemberStatus) bool { return c.answers(m) && m.Whole })
	st.Margin = max(whole-st.K, min(0, good-st.K))
}

// fewest is how many of a secret's holders pass the test is, for the secret that has the fewest.
func (c *Coordinator) fewest(st *dsv.Status, is func(dsv.MemberStatus) bool) int {
	var list []dsv.NodeID
	for _, m := range st.Members {
		if is(m) {
			list = append(list, m.Node)
		}
	}
	return c.rep.Config().Fewest(list)
}

// answers reports whether a member serves requests of this node.
func (c *Coordinator) answers(m dsv.MemberStatus) bool {
	return m.Node == c.rep.Node() || !m.Sealed && c.peers.Reachable(m.Node)
}

// mostlyEmpty reports whether a member lacks most of its shards: it has begun with an empty disk.
func mostlyEmpty(m dsv.MemberStatus) bool { return m.Holes > m.Shards }

// askMembers asks every other member about its copy. A member that does not
// answer in time keeps what it said before, with shards and holes unknown. It returns their warnings.
func (c *Coordinator) askMembers(ctx context.Context, members []dsv.MemberStatus, applied int64) []string {
	ctx, cancel := context.WithTimeout(ctx, statusTimeout)
	defer cancel()
	var wg sync.WaitGroup
	warnings := make([]string, len(members))
	for i := range members {
		m := &members[i]
		wg.Go(func() {
			info, err := c.peers.Info(ctx, m.Node)
			switch {
			case err == nil:
				m.Shards, m.Holes, m.Staged, m.Position = info.Shards, info.Holes, info.Staged, info.Position
				m.Lag, m.Sealed = max(0, applied-info.Position), false
				m.KeyAtRisk, m.DiskFree, m.DiskFloor = info.KeyAtRisk, info.DiskFree, info.DiskFloor
				m.StaleKeepers, m.Whole, m.Stalled, m.Level = info.StaleKeepers, info.Whole, info.Stalled, int(info.Level)
				m.People = fmt.Sprintf("%.40s", info.People)
				if info.Warning != "" {
					warnings[i] = fmt.Sprintf("%s %.300s", m.Node, info.Warning)
				}
			case dsv.CodeOf(err) == dsv.CodeSealed:
				m.Sealed = true
			}
		})
	}
	wg.Wait()
	return slices.DeleteFunc(warnings, func(w string) bool { return w == "" })
}

// setState sums the status up as one state, with the reasons for it.
func (c *Coordinator) setState(st *dsv.Status) {
	why := func(state, reason string, args ...any) {
		if order[state] > order[st.State] {
			st.State = state
		}
		st.Why = append(st.Why, fmt.Sprintf(reason, args...))
	}
	st.State = dsv.Healthy
	for _, m := range st.Members {
		switch {
		case m.Sealed && m.State == "alive":
			why(dsv.Degraded, "%s is sealed: dsvctl status --addr https://%s says why", m.Node, m.Addr)
		case m.Node != st.Node && !c.peers.Reachable(m.Node):
			why(dsv.Degraded, "%s does not answer (%s)", m.Node, m.State)
		case stalled(st, m) && !full(m):
			why(dsv.Degraded, "%s takes no writes: it cannot follow the log, or it waits for nodes that are off to learn of a new store or member", m.Node)
		case mostlyEmpty(m):
			why(dsv.Degraded, "%s has %d holes and %d shards: unless it is new, restored from a backup or has a new root key, stop it, mount its disk and start it again. Do so with the next one only when this one has no holes, or what was written meanwhile is lost", m.Node, m.Holes, m.Shards)
		case m.Holes > 0:
			why(dsv.Degraded, "%s misses %d shards", m.Node, m.Holes)
		case !m.Whole && !st.Log.Available:
			why(dsv.Degraded, "%s cannot tell yet whether it has everything: it waits for the log", m.Node)
		case !m.Whole:
			why(dsv.Degraded, "%s reads the log, checks its disk, or finds a part of the log damaged or unlike what the others have read", m.Node)
		}
		if m.StaleKeepers {
			why(dsv.Healthy, "the configuration file of %s names other keepers or another threshold than those in force: copy keepers.yaml of its data directory into the file, and send SIGHUP to its process", m.Node)
		}
		if m.KeyAtRisk {
			why(dsv.KeyAtRisk, "one restart from needing people for %s: no more keepers hold a share of its root key than it takes; dsvctl status --addr https://%s shows which", m.Node, m.Addr)
		}
		if m.DiskFree < 2*m.DiskFloor && m.DiskFree >= 0 {
			why(dsv.Degraded, "the disk of %s fills up: %d MiB are free, and below %d MiB it takes no new writes", m.Node, m.DiskFree>>20, m.DiskFloor>>20)
		}
	}
	for _, k := range st.Keepers {
		if !k.Holds || k.Problem != "" {
			why(dsv.Degraded, "keeper %s: %s", k.Keeper, cmp.Or(k.Problem, "holds no share of this node"))
		}
	}
	if text := unlikePeople(st.Members); text != "" {
		why(dsv.Degraded, "%s", text)
	}
	for _, v := range versions(st) {
		why(dsv.Healthy, "%s", v)
	}
	if takes := c.fewest(st, func(m dsv.MemberStatus) bool { return c.answers(m) && !full(m) && !stalled(st, m) }); takes < st.W {
		why(dsv.ReadOnly, "of some secrets only %d holders answer and take writes, and writes need %d", takes, st.W)
	}
	if !st.Log.Available {
		why(dsv.ReadOnly, "the ordered log does not answer or takes no records: look at the brokers and their disks")
	}
	if st.Margin < 0 {
		why(dsv.Unavailable, "of some secrets only %d holders answer with a shard and reads need %d", st.Margin+st.K, st.K)
	}
	for _, a := range st.Alarms {
		why(dsv.Degraded, "%s", a)
	}
}

// unlikePeople tells who opens which nodes, unless the same people open all.
func unlikePeople(members []dsv.MemberStatus) string {
	nodes := map[string][]string{}
	for _, m := range members {
		if m.People != "" {
			nodes[m.People] = append(nodes[m.People], string(m.Node))
		}
	}
	if len(nodes) < 2 && nodes[dsv.Nobody] == nil {
		return ""
	}
	var list []string
	for who, ids := range nodes {
		slices.Sort(ids)
		list = append(list, fmt.Sprintf("%s by %s", strings.Join(ids, " "), who))
	}
	slices.Sort(list)
	return fmt.Sprintf("after a power cut, one group of people could not open all nodes (%s): give each node the same people.pub, and name it in keys.people", strings.Join(list, "; "))
}

// versions tells what an upgrade still lacks: nodes that run another version, then a higher level.
func versions(st *dsv.Status) (todo []string) {
	level := meta.Level
	for _, m := range st.Members {
		if m.Software != "" && m.Software != st.Software {
			todo = append(todo, fmt.Sprintf("%s runs %s, and %s runs %s", m.Node, m.Software, st.Node, st.Software))
		}
		level = min(level, m.Level)
	}
	if level > st.Level {
		todo = append(todo, fmt.Sprintf("all nodes understand records of level %d, and level %d is in force: once no node has to go back to an older version, run dsvctl log upgrade", level, st.Level))
	}
	return todo
}

// stalled ignores a stalled member if the log is down here too, because status reports the log once.
func stalled(st *dsv.Status, m dsv.MemberStatus) bool { return m.Stalled && st.Log.Available }

func full(m dsv.MemberStatus) bool { return m.DiskFree < m.DiskFloor && m.DiskFree >= 0 }

// setMustRun tells which members must keep running: without such a member, some secret would have
// fewer than w holders that have their shard and take writes.
func (c *Coordinator) setMustRun(st *dsv.Status) {
	bad := map[dsv.NodeID]string{}
	for _, m := range st.Members {
		switch {
		case !c.answers(m):
			bad[m.Node] = fmt.Sprintf("%s does not answer", m.Node)
		case !m.Whole:
			bad[m.Node] = fmt.Sprintf("%s does not have all its shards yet", m.Node)
		case full(m):
			bad[m.Node] = fmt.Sprintf("the disk of %s is full", m.Node)
		case stalled(st, m):
			bad[m.Node] = fmt.Sprintf("%s takes no writes", m.Node)
		}
	}
	for i := range st.Members {
		m := &st.Members[i]
		m.MustRun = []string{}
		if c.fewest(st, func(o dsv.MemberStatus) bool { return o.Node != m.Node && bad[o.Node] == "" }) < st.W {
			for _, o := range st.Members {
				if why := bad[o.Node]; why != "" && o.Node != m.Node {
					m.MustRun = append(m.MustRun, why)
				}
			}
			if len(m.MustRun) == 0 {
				m.MustRun = append(m.MustRun, fmt.Sprintf("writes need %d of %d holders", st.W, st.N))
			}
		}
		if m.KeyAtRisk {
			m.MustRun = append(m.MustRun, "too few keepers hold a share of its root key: it might not start again without people")
		}
		if c.rep.Cut() {
			m.MustRun = append(m.MustRun, cut)
		}
		if !st.Log.Available {
			m.MustRun = append(m.MustRun, "the log does not answer: a node that starts now cannot read what it missed")
		}
		if c.rep.Sound() != nil {
			m.MustRun = append(m.MustRun, "a part of the log is damaged: a node that starts with an empty disk cannot read it")
		}
	}
}

// order of the states, from good to bad.
var order = map[string]int{dsv.Healthy: 0, dsv.Degraded: 1, dsv.ReadOnly: 2, dsv.KeyAtRisk: 3, dsv.Unavailable: 4}
