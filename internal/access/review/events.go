package review

import (
	"fmt"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/access/auth"
	"github.com/dsvault/dsv/internal/access/control"
	"github.com/dsvault/dsv/internal/audit/auditpb"
	"github.com/dsvault/dsv/internal/meta/metapb"
)

// Events gives one query of the audit log what it needs of the history of access. It reads the history only if it is
// asked, and is not safe for concurrent use.
type Events struct {
	read       func() (control.History, error)
	err        error
	byName     map[string]*metapb.AccessChange
	ofOperator []*auditpb.Record
}

// NewEvents returns Events that call read at most once.
func NewEvents(read func() (control.History, error)) *Events { return &Events{read: read} }

// Err returns the error of reading the history. The query's result is then incomplete.
func (e *Events) Err() error { return e.err }

// Describe returns what a change has replaced, and by what. Both are empty if no change has the name.
func (e *Events) Describe(name string) (before, after string) {
	e.load()
	return describe(e.byName[name])
}

// OfOperator returns a record for each change that the operator has signed, the oldest first. Their sequence
// numbers count on from the first offset of each log, so none is given twice if a restore loses changes.
func (e *Events) OfOperator() []*auditpb.Record {
	e.load()
	return e.ofOperator
}

func (e *Events) load() {
	if e.byName != nil {
		return
	}
	e.byName = map[string]*metapb.AccessChange{}
	var history control.History
	history, e.err = e.read()
	var sequence uint64
	for _, c := range history.Changes {
		e.byName[control.NameOf(c)] = c
		if c.GetBy() != auth.Operator {
			continue
		}
		if before, after := describe(c); before != after {
			logStart := uint64(c.GetOffset() - c.GetOffset()%dsv.LogPlaces)
			sequence = max(sequence, logStart) + 1
			e.ofOperator = append(e.ofOperator, &auditpb.Record{
				Time:      c.GetAtUs(),
				Sequence:  sequence,
				Operation: string(dsv.AuditAdmin),
				Caller:    auth.Operator,
				Detail:    summaryOf(c),
				Change:    control.NameOf(c),
				Count:     1,
			})
		}
	}
}

func summaryOf(c *metapb.AccessChange) string {
	switch {
	case isRestore(c):
		return "restore the cluster from backups"
	case c.GetType() == control.ConfigType:
		return fmt.Sprint("set configuration ", c.GetRevision())
	case c.GetType() == auth.LogoutType:
		return "log out " + auth.TargetOf(decode[metapb.Logout](c.GetAfter())).String()
	case len(c.GetAfter()) == 0:
		return "remove " + c.GetType() + " " + c.GetItem()
	}
	return "set " + c.GetType() + " " + c.GetItem()
}

func isRestore(c *metapb.AccessChange) bool {
	if c.GetType() != control.ConfigType {
		return false
	}
	before, after := decode[metapb.ConfigDocument](c.GetBefore()), decode[metapb.ConfigDocument](c.GetAfter())
	return after.GetGeneration() > before.GetGeneration() && control.FollowsRestore(after)
}
