package status

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/base/lists"
	"github.com/dsvault/dsv/internal/commitlog"
	"github.com/dsvault/dsv/internal/format"
	"github.com/dsvault/dsv/internal/node/replica"
	"github.com/dsvault/dsv/internal/protocol/health"
)

// setState sets the cluster's state to that of the worst finding, and lists the findings as its reasons.
func (r *report) setState() {
	var reasons []*health.Finding
	for _, m := range r.st.Members {
		reasons = append(reasons, r.memberFindings(m)...)
	}
	r.add(r.unreadable())
	reasons = slices.Concat(reasons, r.keeperFindings(), r.disagreements(), r.upgradeFindings())
	r.reasons = slices.Concat(r.reasons, reasons, r.quorumFindings())
	reasons = slices.Concat(r.reasons, r.alarms)

	worst := health.Notice
	for _, f := range reasons {
		worst = max(worst, f.Kind.Severity())
	}
	r.st.State = worst.State()
	r.st.Why = health.Messages(reasons)
}

// memberFindings returns all that is wrong with one member.
func (r *report) memberFindings(m dsv.MemberStatus) []*health.Finding {
	var found []*health.Finding
	if f := r.memberCondition(m); f != nil {
		found = append(found, f)
	}
	if r.pullsFromPeers(m) {
		found = append(found, throughPeers(m.Node, commitlog.Cause(r.infoOf(m).GetOutage())))
	}
	if m.AuditFailing {
		f := health.AuditFailing.Newf("%s cannot write its audit log, so it serves no shards for reads: its log says why", m.Node)
		if diskFull(m) {
			f = f.DueTo(health.DiskFillsUp)
		}
		found = append(found, f)
	}
	if m.StaleKeepers {
		found = append(found, health.KeepersStale.Newf("the configuration file of %s does not match the keepers or the threshold in use. "+
			"If you changed them, copy keepers.yaml into that file", m.Node))
	}
	if m.KeeperAlarm && m.Node != r.st.Node {
		found = append(found, health.KeeperAlarm.Newf(
			"%s has an ALARM about its keepers: dsvctl status --addr https://%s shows it", m.Node, m.Addr))
	}
	switch {
	case diskFull(m):
		found = append(found, health.DiskFillsUp.Newf("the disk of %s is too full for new writes: %d MiB are free, "+
			"and they need %d MiB", m.Node, m.DiskFree>>20, m.DiskFloor>>20))
	case replica.FillsUp(m.DiskFree, m.DiskFloor):
		found = append(found, health.DiskFillsUp.Newf("the disk of %s is filling up: %d MiB are free, "+
			"and below %d MiB it takes no new writes", m.Node, m.DiskFree>>20, m.DiskFloor>>20))
	}
	found = lists.Map(found, func(f *health.Finding) *health.Finding { return f.About(string(m.Node), r.plural(m, f.Kind)) })
	if m.KeyAtRisk {
		found = append(found, r.keyAtRisk(m))
	}
	return found
}

// keyAtRisk returns the finding about a member whose root key has no spare keeper, or too few keepers.
func (r *report) keyAtRisk(m dsv.MemberStatus) *health.Finding {
	tooFew := r.memberInfos[m.Node].GetTooFewKeepers()
	if m.Node == r.st.Node {
		tooFew = r.NodeView.MissingKeepers() > 0
	}
	if tooFew {
		return health.RootKeyAtRisk.Newf("%s needs the key custodians if it restarts: "+
			"too few keepers hold a share of its root key. dsvctl status --addr https://%s shows which", m.Node, m.Addr).
			About(string(m.Node), "too few keepers hold a share of the root keys of %s: a restart needs the key custodians")
	}
	return health.RootKeyAtRisk.Newf("if one more keeper restarts, %s will need the key custodians to start: "+
		"no spare keeper holds a share of its root key. dsvctl status --addr https://%s shows the keepers", m.Node, m.Addr).
		About(string(m.Node), "no spare keeper holds a share of the root keys of %s")
}

// plural returns the text that combines a member's finding with those of other members, or "" if it is shown alone.
func (r *report) plural(m dsv.MemberStatus, kind *health.Kind) string {
	switch {
	case kind == health.MemberSealed:
		return r.sealReasonOf(m).plural
	case kind == health.MemberDown && r.runsDisconnected(m):
		return "%s run, but have no connection to " + string(r.st.Node)
	case kind == health.MemberStalled && r.tooOld(m):
		return "%s take no writes: their versions of DSV are too old for the cluster's format level"
	}
	return plurals[kind]
}

// plurals has the texts of the findings that are shown once for all members that have them.
var plurals = map[*health.Kind]string{
	health.MemberDown:          "%s do not answer",
	health.DiskFull:            "the disks of %s are full: they apply no changes, and refuse all callers after a change of access",
	health.MemberStopping:      "%s are stopping",
	health.MemberDiverged:      "%s cannot serve some or all secrets, since they cannot follow the log",
	health.MemberStalled:       "%s take no writes",
	health.MemberUnjoined:      "%s did not stop cleanly, and cannot take part in strict reads or writes until they have reached Kafka",
	health.MemberUnsure:        "%s cannot tell yet whether they have all their shards",
	health.DatabaseUnreachable: "%s wait for their databases",
	health.AuditFailing:        "%s cannot write their audit logs, so they serve no shards for reads",
	health.KeepersStale:        "the configuration files of %s do not match the keepers or the threshold in use",
}

// memberCondition returns the most basic reason why a member does not do its full work, or nil if it does.
func (r *report) memberCondition(m dsv.MemberStatus) *health.Finding {
	other := m.Node != r.st.Node
	switch {
	case m.Sealed && m.State == stateAlive:
		return r.sealReasonOf(m).finding(m)
	case r.runsDisconnected(m):
		return health.MemberDown.Newf("%s runs, but has no connection to %s", m.Node, r.st.Node)
	case other && !r.Peers.Reachable(m.Node):
		return health.MemberDown.Newf("%s does not answer", m.Node)
	case m.State == stateStopping:
		return health.MemberStopping.Newf("%s is stopping", m.Node)
	case m.State == stateDiskless:
		return health.StoreDeleted.Newf(
			"%s says that its store was deleted, moved or mounted over. Do not restart it yet", m.Node)
	case m.StoreAway:
		return health.DatabaseUnreachable.Newf("%s waits for its database: its log output says why", m.Node)
	case r.tooOld(m):
		return health.MemberStalled.Newf("%s takes no writes: %w", m.Node,
			health.VersionTooOld.Newf("its version of DSV is too old for level %d", r.st.Level))
	case r.stalled(m) && replica.TooFullToApply(m.DiskFree, m.DiskFloor):
		return health.DiskFull.Newf("the disk of %s is full: it applies no changes, and refuses all callers after a change of access", m.Node)
	case other && r.hasDiverged(m):
		return health.MemberDiverged.Newf("%s cannot serve some or all secrets, since it cannot follow the log: for the cause, "+
			"see its own log output or https://%s/readyz?verbose", m.Node, m.Addr)
	case other && m.Stopped != nil:
		return r.stalledMember(m)
	case r.unjoined(m):
		return health.MemberUnjoined.Newf("%s did not stop cleanly, and cannot take part in strict reads or writes until "+
			"it has reached Kafka", m.Node)
	case r.stalled(m) && !diskFull(m):
		return r.stalledMember(m)
	case m.Holes > 0:
		return r.missingShards(m)
	case !m.Whole:
		return r.unsureMember(m)
	}
	return nil
}

func (r *report) keeperFindings() []*health.Finding {
	unreachable := "keepers %s do not answer"
	if !slices.ContainsFunc(r.st.Keepers, func(k dsv.KeeperStatus) bool { return k.Reachable }) {
		unreachable = "no keeper answers (%s)"
	}
	var found []*health.Finding
	for _, k := range r.st.Keepers {
		if k.Holds && k.Problem == "" {
			continue
		}
		plural := ""
		if !k.Reachable {
			plural = unreachable
		}
		f := health.KeeperDown.Newf("keeper %s: %s", k.Keeper, cmp.Or(k.Problem, "holds no share of this node"))
		if r.NodeView.MissingKeepers() > 0 {
			f = f.WithNext("Start or fix the keepers. Do not restart a node until then, because only the key custodians could unseal it.")
		}
		found = append(found, f.About(string(k.Keeper), plural))
	}
	return found
}

// disagreements returns the findings about settings that should be the same everywhere.
func (r *report) disagreements() []*health.Finding {
	custodians, keepers, cas := nodesByValue{}, nodesByValue{}, nodesByValue{}
	for _, m := range r.st.Members {
		custodians.add(m.People, m.Node)
		keepers.add(m.Keepers, m.Node)
		cas.add(m.Trusts, m.Node)
	}
	for _, k := range r.st.Keepers {
		cas.add(k.Trusts, k.Keeper)
	}

	var found []*health.Finding
	if len(custodians) > 1 || custodians[dsv.Nobody] != nil {
		found = append(found, health.CustodiansDiffer.Newf("after a power cut, "+
			"one group of key custodians could not unseal all nodes (%s): "+
			"give each node the same people.pub, and name it in keys.people", custodians))
	}
	if len(keepers) > 1 {
		found = append(found, health.KeepersDiffer.Newf("the nodes have different keepers (%s): "+
			"stop none of them before dsvctl keepers reshare has reached all nodes", keepers))
	}
	if len(cas) > 1 {
		found = append(found, health.CAsDiffer.Newf("nodes and keepers trust different CAs (%s): copy the newest ca.crt to each of them. "+
			"Until then, a CA that you removed is still trusted", cas))
	}
	return found
}

// nodesByValue lists the nodes that report each value of one setting.
type nodesByValue map[string][]string

// add ignores a value that is not known.
func (g nodesByValue) add(value string, node dsv.NodeID) {
	if value != "" {
		g[value] = append(g[value], string(node))
	}
}

// String returns a text like `n1 n2: "x"; n3: "y"`.
func (g nodesByValue) String() string {
	var list []string
	for value, nodes := range g {
		sorted := slices.Sorted(slices.Values(nodes))
		list = append(list, fmt.Sprintf("%s: %q", strings.Join(sorted, " "), value))
	}
	slices.Sort(list)
	return strings.Join(list, "; ")
}

// upgradeFindings returns what an upgrade still lacks: first that all nodes run one version, then a higher level.
func (r *report) upgradeFindings() []*health.Finding {
	var found []*health.Finding
	level := format.Newest
	for _, m := range r.st.Members {
		if m.Software != "" && m.Software != r.st.Software {
			found = append(found, health.VersionsDiffer.Newf(
				"%s runs %q, and %s runs %q", m.Node, m.Software, r.st.Node, r.st.Software).
				About(string(m.Node), fmt.Sprintf("%%s run %q, and %s runs %q", m.Software, r.st.Node, r.st.Software)))
		}
		level = min(level, m.Level)
	}
	switch active := format.Level(r.st.Level); {
	case active != 0 && active.CheckWritable() != nil:
		found = append(found, health.LevelTooOld.Because(active.CheckWritable()))
	case !active.Includes(format.Level(level)):
		found = append(found, health.LevelBehind.Newf("all nodes support format level %d, and the cluster uses level %d: "+
			"when you are sure that you will not roll back, run dsvctl log upgrade",
			level, r.st.Level))
	}
	return found
}

// quorumFindings returns the reasons why writes or reads fail.
func (r *report) quorumFindings() []*health.Finding {
	var found []*health.Finding
	writable := r.minHolders(r.takesWrites)
	if writable < r.st.W {
		f := health.NoWriteQuorum.Newf("for some secrets only %d nodes answer and can take writes, "+
			"and writes need %d. Some writes may succeed all the same", writable, r.st.W)
		found = append(found, r.attributeToUnjoined(f, r.st.W-writable))
	}
	if !r.logWorks() {
		found = append(found, logDown(r.Log.Outage(), r.ledBy()))
	}
	if r.st.Margin < 0 {
		f := health.NoReadQuorum.Newf("for some secrets only %d nodes answer with a shard, and reads need %d", r.st.Margin+r.st.K, r.st.K)
		found = append(found, r.attributeToUnjoined(f, -r.st.Margin))
	}
	if r.allRespond() {
		for i, f := range found {
			if f.Kind != health.LogDown {
				found[i] = f.WithNext("No node is down: keep all disks, and fix the findings about individual nodes.")
			}
		}
	}
	return found
}

// attributeToUnjoined names the members that wait for Kafka as the cause of a missing quorum, if they are at least as
// many as the quorum lacks. After a power cut, the operator then learns that Kafka is the obstacle, and not a machine
// that has stayed off.
func (r *report) attributeToUnjoined(f *health.Finding, lacking int) *health.Finding {
	waiting := lists.Count(r.st.Members, func(m dsv.MemberStatus) bool { return r.responds(m) && r.unjoined(m) })
	if waiting < lacking || r.logWorks() {
		return f
	}
	return f.DueTo(health.MemberUnjoined)
}
