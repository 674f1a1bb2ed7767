// Package format says which rules apply at each format level. Every question about a level is asked here.
//
// Nodes of two releases run side by side while a cluster is upgraded, and must decide alike. So every kind, field and
// rule of records belongs to a level. The CONFIG has the active level, which an operator raises once all members
// understand the next one (dsvctl log upgrade). A node stops before a CONFIG that the operator has signed and whose
// level is above Newest (meta.ErrTooOld), and continues from there once a later release runs.
//
// To add something new:
//
//   - Raise Newest by one, unless no release has that level yet, and add a Rule to the table in rules.go.
//   - Have a new kind of record carry the rule's level as its version, and treat it as void otherwise. For anything
//     else, ask whether the level of the active CONFIG has the rule.
//   - Write it only where that level is active.
//   - If the CONFIG needs another field, add it to metapb.ConfigDocument, never to metapb.Config.
//
// A rule that decides how records replay is never changed or removed, because the control topic is never trimmed, and a
// restore replays the tail of an old log.
package format

import (
	"fmt"

	"github.com/dsvault/dsv"
)

// Level is a format level. Each level has all the rules of the lower ones. The zero Level has none.
type Level uint32

const (
	// First is the level of the records that every release understands.
	First = 1
	// OldestWritable is the lowest level that nodes serve fully. See [Level.CheckWritable].
	OldestWritable = 7
	// OldestPeer is the highest level that release 0.6 understands. No node of an earlier release may run beside a node
	// of this one.
	OldestPeer = 8
	// Newest is the highest level that this release understands, and the level of a new cluster.
	Newest = 9
)

// Has reports whether a rule applies at the level.
func (l Level) Has(r Rule) bool { return l >= r.Since() }

// Includes reports whether the level has all the rules of other. So a node that understands l can run where other is
// active, and a record of the version other counts where l is active.
func (l Level) Includes(other Level) bool { return l >= other }

// IsKnown reports whether this release understands the level.
func (l Level) IsKnown() bool { return l <= Newest }

// Require returns nil if the level has a rule, and otherwise refuses the field of a request that needs it.
func (l Level) Require(r Rule, field string) error {
	if l.Has(r) {
		return nil
	}
	return dsv.Invalid(field, fmt.Sprintf("needs format level %d: upgrade all nodes, then run dsvctl log upgrade", r.Since()))
}

// CheckWritable refuses a change below OldestWritable. There a node only replays, serves reads, makes backups, takes
// revocations, and appends what keeps the cluster together, such as JOIN, BARRIER and CONFIG. The code behind this
// check may therefore assume all rules up to OldestWritable.
func (l Level) CheckWritable() error {
	if l.Includes(OldestWritable) {
		return nil
	}
	return dsv.E(dsv.KindInvalid, dsv.CodeInvalid,
		fmt.Sprintf("the cluster takes no writes and no logins at format level %d: run dsvctl log upgrade", l))
}
