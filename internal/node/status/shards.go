package status

import (
	"fmt"
	"slices"
	"strings"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/base/lists"
	"github.com/dsvault/dsv/internal/meta"
	"github.com/dsvault/dsv/internal/protocol/health"
)

// adviceOnUnreadable is the next step for unreadable versions while every member answers.
const adviceOnUnreadable = "No node is down, so waiting will not help. Keep all disks and backups, and follow the runbook."

// missingShards returns the finding about a member that lacks shards. It says to wait only if a repair can succeed.
func (r *report) missingShards(m dsv.MemberStatus) *health.Finding {
	counts := fmt.Sprintf("%s is missing %d shards and has %d", m.Node, m.Holes, m.Shards)
	// Shards that no holder can repair say nothing about this member's disk.
	lostEverywhere := r.allRespond() && m.Unreadable > 0 && m.Holes-m.Unreadable <= m.Shards
	switch {
	case !mostlyEmpty(m) || lostEverywhere || m.Store == storeInMemory:
	case m.StoreServer != "":
		inDatabase := health.DatabaseRolledBack.Newf("its database is new or has gone back in time, or it has missed most writes").
			WithNext(r.adviceOnRepair(m, "Wait: the node repairs its shards. Do not restore or fail over another database meanwhile."))
		return health.MemberEmpty.Newf("%s: %w", counts, inDatabase)
	default:
		return health.MemberEmpty.Newf("%s: it may be running without its disk, unless it is new, "+
			"was restored or has missed most writes. Do not mount the disk yet", counts).WithNext(r.adviceOnRepair(m, ""))
	}
	if m.Unreadable > 0 {
		cannot := health.Unreadable.Newf("cannot repair %d", m.Unreadable).WithNext(r.adviceOnRepair(m, ""))
		return health.MissingShards.Newf("%s is missing %d shards, and %w", m.Node, m.Holes, cannot)
	}
	return health.MissingShards.Newf("%s is missing %d shards", m.Node, m.Holes).WithNext(r.adviceOnRepair(m, ""))
}

// adviceOnRepair returns the next step if something keeps a member from repairing its shards, and otherwise usual.
func (r *report) adviceOnRepair(m dsv.MemberStatus, usual string) string {
	switch {
	case m.Unreadable > 0 && r.allRespond():
		return adviceOnUnreadable
	case !r.allRespond() && (m.Unreadable > 0 || r.minHolders(r.responds) <= r.st.K):
		return "Start the nodes that are down, and keep all disks: the repair needs their shards."
	case diskFull(m):
		return "Free space on that disk, so that the node can repair its shards."
	}
	return usual
}

// unreadable returns the finding about shards that cannot be repaired, or nil. A version that nobody can read lacks two
// shards or more, so the report of a single other node does not make the cluster unavailable.
func (r *report) unreadable() *health.Finding {
	lacking := lists.FilterMap(r.st.Members, func(m dsv.MemberStatus) (dsv.MemberStatus, bool) { return m, m.Unreadable > 0 })
	if len(lacking) == 0 {
		return nil
	}
	counts := lists.Map(lacking, func(m dsv.MemberStatus) string { return fmt.Sprintf("%d on %s", m.Unreadable, m.Node) })
	text := fmt.Sprintf("some versions cannot be read: too few nodes have good shards (%s)", strings.Join(counts, ", "))
	next := adviceOnUnreadable
	if !r.allRespond() {
		text += ". Start the nodes that are down, and keep all disks"
		next = ""
	}
	first := lacking[0]
	switch {
	case first.Node == r.st.Node: // NameUnreadable adds the names.
		return health.Unreadable.Newf("%s", text).WithNext(next)
	case len(lacking) == 1:
		return health.UnreadableClaimed.Newf("one node says that %s. %s", text, adviceForNames(first)).WithNext(next)
	}
	return health.Unreadable.Newf("%s. %s", text, adviceForNames(first)).WithNext(next)
}

func adviceForNames(m dsv.MemberStatus) string {
	return fmt.Sprintf("dsvctl status --addr https://%s lists the affected versions on %s", m.Addr, m.Node)
}

// maxNames is how many unreadable versions a status names.
const maxNames = 20

// NameUnreadable adds to one caller's status the names of the versions that this node cannot repair. Findings
// themselves never name a secret, since everybody who may observe the cluster gets them.
func NameUnreadable(st *dsv.Status, versions []meta.Version, mayName func(dsv.Path) bool) {
	i := health.Index(st.Findings, health.Unreadable)
	if i < 0 || st.Members[0].Unreadable <= 0 {
		return
	}
	names := lists.FilterMap(versions, func(v meta.Version) (string, bool) {
		name := fmt.Sprintf("%s version %d", v.Path, v.PublicNumber())
		if st.Protected.Covers(v.Path.NS.String()) { // There the author has made the shards, and may have spoiled them.
			name += " by " + v.Author
		}
		return name, mayName(v.Path)
	})
	slices.Sort(names)
	names = names[:min(len(names), maxNames)]

	text := fmt.Sprintf("On %s these are %s", st.Node, strings.Join(names, ", "))
	switch more := st.Members[0].Unreadable - int64(len(names)); {
	case len(versions) == 0:
		return
	case len(names) == 0:
		text = "To see their names here, use a token that may list their namespaces, or audit the protected ones"
	case more > 0:
		text += fmt.Sprintf(", and %d more", more)
	}
	st.Findings = slices.Clone(st.Findings) // The node's assessment has the same slice.
	st.Findings[i].Text += ". " + text
}
