package query

import (
	"encoding/binary"

	"google.golang.org/protobuf/proto"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/access/auth"
	"github.com/dsvault/dsv/internal/audit/auditpb"
	"github.com/dsvault/dsv/internal/base/lists"
)

// Changes is the history of access. Audit records only name their change, so a role of any size shows in full.
type Changes interface {
	// Describe returns what a change has replaced, and by what. Both are empty if no change has the name.
	Describe(name string) (before, after string)
	// OfOperator returns a record for each change that the operator has signed, the oldest first. Their
	// sequence numbers count on from the first offset of each log.
	OfOperator() []*auditpb.Record
}

func (q *Query) change(r *auditpb.Record) (before, after string) {
	if r.Change == "" || q.cfg.Changes == nil || !q.cfg.Scope.All() {
		return "", ""
	}
	return q.cfg.Changes.Describe(r.Change)
}

// operatorRecords returns the operator's changes that a filter matches.
func (q *Query) operatorRecords(f *auditpb.Filter) []record {
	timeless := &auditpb.Filter{Namespace: f.Namespace, Caller: f.Caller, Operation: f.Operation, Outcome: f.Outcome}
	sample := &auditpb.Record{Operation: string(dsv.AuditAdmin), Caller: auth.Operator}
	if q.cfg.Changes == nil || !q.cfg.Scope.Matcher(timeless)(sample) { // Most queries need not read the history.
		return nil
	}
	matches := q.cfg.Scope.Matcher(f)
	return lists.FilterMap(q.cfg.Changes.OfOperator(), func(r *auditpb.Record) (record, bool) {
		return record{Record: r, node: dsv.AuditLogNode}, matches(r)
	})
}

// exportOperatorRecords adds up to limit of the operator's changes to a page. For them, the cursor has a sequence
// number in place of a time.
func (q *Query) exportOperatorRecords(page *dsv.AuditRecords, c *cursor, f dsv.AuditFilter, limit int) {
	for _, r := range q.operatorRecords(encodeFilter(f)) {
		if int64(r.Sequence) <= c.exportedUntil[dsv.AuditLogNode] {
			continue
		}
		if limit == 0 {
			page.More = true
			return
		}
		limit--
		page.Records = append(page.Records, q.exported(inChainOfItsLog(r)))
		c.exportedUntil[dsv.AuditLogNode] = int64(r.Sequence)
	}
}

// inChainOfItsLog numbers an operator's change as exports number all records: from 1 on in each chain.
func inChainOfItsLog(r record) record {
	generation := uint32(r.Sequence / dsv.LogPlaces)
	r.Record = proto.CloneOf(r.Record)
	r.Sequence %= dsv.LogPlaces
	r.chain = string(binary.BigEndian.AppendUint32(nil, generation))
	return r
}
