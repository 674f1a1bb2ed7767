package status

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/lists"
	"github.com/dsvault/dsv/internal/meta"
)

// setState sums the status up as one state, with the reasons for it.
func (c *Reporter) setState(st *dsv.Status) {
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
			why(dsv.Degraded, "%s is sealed: https://%s/readyz?verbose says why", m.Node, m.Addr)
		case m.Node != st.Node && !c.peers.Reachable(m.Node):
			why(dsv.Degraded, "%s does not answer (%s)", m.Node, m.State)
		case m.State == "stopping":
			why(dsv.Degraded, "%s is stopping", m.Node)
		case m.State == "diskless":
			why(dsv.Degraded, "%s says that its store was deleted, moved or mounted over: before you restart it, see \"A store was deleted\" in docs/OPERATIONS.md", m.Node)
		case m.Stopped != nil && m.Node != st.Node:
			why(dsv.Degraded, "%s gives no shards of some or all secrets, since it cannot follow the log: its own log lines say why, or https://%s/readyz?verbose", m.Node, m.Addr)
		case stalled(st, m) && !full(m):
			why(dsv.Degraded, "%s takes no writes: it cannot follow the log, its disk hangs, or it waits for nodes that are off to learn of a new store or member", m.Node)
		case mostlyEmpty(m):
			why(dsv.Degraded, "%s has %d holes and %d shards: unless it is new, takes over from another, has missed most writes, is restored from a backup or has a new root key, it may run without its disk. Before you mount that, see \"A disk was not mounted\" in docs/OPERATIONS.md, or what was written meanwhile can be lost", m.Node, m.Holes, m.Shards)
		case m.Holes > 0:
			why(dsv.Degraded, "%s misses %d shards", m.Node, m.Holes)
		case !m.Whole && !st.Log.Available:
			why(dsv.Degraded, "%s cannot tell yet whether it has everything: it waits for the log", m.Node)
		case !m.Whole:
			why(dsv.Degraded, "%s reads the log, checks its disk, is slow to answer, or finds a part of the log damaged or unlike what the others have read", m.Node)
		}
		if m.StaleKeepers {
			why(dsv.Healthy, "the configuration file of %s names other keepers or another threshold than those in force. If you have changed them, copy keepers.yaml of its data directory into the file; else somebody has an administrator's token", m.Node)
		}
		if m.KeeperAlarm && m.Node != st.Node {
			why(dsv.Degraded, "%s has an ALARM about its keepers: dsvctl status --addr https://%s shows it", m.Node, m.Addr)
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
	nobody := slices.ContainsFunc(st.Members, func(m dsv.MemberStatus) bool { return m.People == dsv.Nobody })
	if list := groups(st.Members, func(m dsv.MemberStatus) string { return m.People }); len(list) > 1 || nobody {
		why(dsv.Degraded, "after a power cut, one group of people could not open all nodes (%s): give each node the same people.pub, and name it in keys.people", strings.Join(list, "; "))
	}
	if list := groups(st.Members, func(m dsv.MemberStatus) string { return m.Keepers }); len(list) > 1 {
		why(dsv.Healthy, "the nodes have different keepers (%s): stop none of them before dsvctl keepers reshare has reached all nodes", strings.Join(list, "; "))
	}
	keepers := lists.Map(st.Keepers, func(k dsv.KeeperStatus) dsv.MemberStatus { return dsv.MemberStatus{Node: k.Keeper, Trusts: k.Trusts} })
	if list := groups(slices.Concat(st.Members, keepers), func(m dsv.MemberStatus) string { return m.Trusts }); len(list) > 1 {
		why(dsv.Healthy, "nodes and keepers trust different authorities (%s): carry the newest ca.crt to each; one that was dropped counts until then", strings.Join(list, "; "))
	}
	for _, v := range versions(st) {
		why(dsv.Healthy, "%s", v)
	}
	if takes := c.fewest(st, func(m dsv.MemberStatus) bool {
		return c.answers(m) && !full(m) && !stalled(st, m) && m.State != "diskless"
	}); takes < st.W {
		why(dsv.ReadOnly, "of some secrets only %d holders answer and are fit for writes, and writes need %d. Some writes may succeed all the same", takes, st.W)
	}
	if !st.Log.Available {
		why(dsv.ReadOnly, "the ordered log does not answer or takes no records: look at the brokers, their disks, the settings of the topics, and the certificates, logins and ACLs for Kafka")
	}
	if st.Margin < 0 {
		why(dsv.Unavailable, "of some secrets only %d holders answer with a shard and reads need %d", st.Margin+st.K, st.K)
	}
	for _, a := range st.Alarms {
		why(dsv.Degraded, "%s", a)
	}
	if alarm, state := unreadable(st); alarm != "" {
		st.Alarms = append(st.Alarms, alarm)
		why(state, "%s", alarm)
	}
}

// unreadable returns the alarm for shards that cannot be made again, and the state that follows. A version that nobody
// can read lacks two shards or more, so the word of one other node alone does not make the cluster unavailable.
func unreadable(st *dsv.Status) (alarm, state string) {
	list := lists.Pick(st.Members, func(m dsv.MemberStatus) (string, bool) {
		return fmt.Sprintf("%d on %s", m.Unreadable, m.Node), m.Unreadable > 0
	})
	alarm, state = "some versions cannot be read", dsv.Unavailable
	switch {
	case len(list) == 0:
		return "", ""
	case len(list) == 1 && st.Members[0].Unreadable <= 0: // the first is this node
		alarm, state = "one node says that "+alarm, dsv.Degraded
	}
	return fmt.Sprintf("%s: too few holders that answer have good shards to make the lost ones again (%s). Start the nodes that are off, and keep all disks and backups, and what nodes have stored under mount points. "+
		"If all answer, the log of such a node names the versions, after \"cannot be made again\", and dsvctl shards shows what is left of each. If a disk comes back then, restart these nodes", alarm, strings.Join(list, ", ")), state
}

// groups returns a text like "n1 n2: x" for each value x that members have told.
func groups(members []dsv.MemberStatus, value func(dsv.MemberStatus) string) (list []string) {
	nodes := map[string][]string{}
	for _, m := range members {
		if x := value(m); x != "" {
			nodes[x] = append(nodes[x], string(m.Node))
		}
	}
	for x, ids := range nodes {
		slices.Sort(ids)
		list = append(list, fmt.Sprintf("%s: %q", strings.Join(ids, " "), x))
	}
	slices.Sort(list)
	return list
}

// versions tells what an upgrade still lacks: nodes that run another version, then a higher level.
func versions(st *dsv.Status) (todo []string) {
	level := meta.Level
	for _, m := range st.Members {
		if m.Software != "" && m.Software != st.Software {
			todo = append(todo, fmt.Sprintf("%s runs %q, and %s runs %q", m.Node, m.Software, st.Node, st.Software))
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
// fewer than w holders that have their shard and take writes; or it might not start again.
func (c *Reporter) setMustRun(st *dsv.Status) {
	bad := map[dsv.NodeID]string{}
	for _, m := range st.Members {
		switch {
		case !c.answers(m):
			bad[m.Node] = fmt.Sprintf("%s does not answer, or is sealed", m.Node)
		case m.State == "stopping" || m.State == "diskless":
			bad[m.Node] = fmt.Sprintf("%s is %s", m.Node, m.State)
		case !m.Whole:
			bad[m.Node] = fmt.Sprintf("%s does not have all its shards yet, or cannot tell", m.Node)
		case full(m):
			bad[m.Node] = fmt.Sprintf("the disk of %s is full", m.Node)
		case stalled(st, m):
			bad[m.Node] = fmt.Sprintf("%s takes no writes", m.Node)
		}
	}
	for i := range st.Members {
		m := &st.Members[i]
		own := m.MustRun
		m.MustRun = []string{}
		if c.fewest(st, func(o dsv.MemberStatus) bool { return o.Node != m.Node && bad[o.Node] == "" }) < st.W {
			m.MustRun = lists.Pick(st.Members, func(o dsv.MemberStatus) (string, bool) { return bad[o.Node], bad[o.Node] != "" && o.Node != m.Node })
			if len(m.MustRun) == 0 {
				m.MustRun = append(m.MustRun, fmt.Sprintf("writes need %d of %d holders: see docs/SMALL.md", st.W, st.N))
			}
		}
		m.MustRun = append(m.MustRun, own...)
		if m.KeyAtRisk {
			m.MustRun = append(m.MustRun, "too few keepers hold a share of its root key: it might not start again without people")
		}
		if c.rep.LogTruncated() {
			m.MustRun = append(m.MustRun, cut)
		}
		if why := c.rep.Log().Wrong(); why != "" {
			m.MustRun = append(m.MustRun, "a node that starts now would not follow the log: "+why)
		}
		if slices.Contains(st.Alarms, lagging) {
			m.MustRun = append(m.MustRun, "the node that answers is behind in reading the log: one that starts now might not catch up")
		}
		if !st.Log.Available || c.rep.Closed() {
			m.MustRun = append(m.MustRun, "the log does not answer, or is closed: a node that starts now cannot read what it missed")
		}
		if c.rep.CheckPartitions() != nil {
			m.MustRun = append(m.MustRun, "a part of the log is damaged: a node that starts with an empty disk cannot read it")
		}
	}
}

// order of the states, from good to bad.
var order = map[string]int{dsv.Healthy: 0, dsv.Degraded: 1, dsv.ReadOnly: 2, dsv.KeyAtRisk: 3, dsv.Unavailable: 4}
