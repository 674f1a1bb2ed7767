package recovery

import (
	"context"
	"net"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/audit"
)

// record adds a request for a copy, or to close the log, to the audit log. refusal is why it was not authorized.
// A recovery goes on without its record: it gives no shard that opens without the key custodians.
func (s *Source) record(conn net.Conn, q *request, refusal error) {
	e := audit.Entry{Operation: dsv.AuditAdmin}
	switch q.Want {
	case wantBackup:
		e.Operation = dsv.AuditBackup
	case wantClose:
		e.Detail = "close the log"
	case State, Tail, Shards:
		e.Detail = "copy of the metadata"
	default:
		return
	}
	e.Address, _, _ = net.SplitHostPort(conn.RemoteAddr().String())
	if refusal == nil {
		e.Caller = audit.Author(q.Author)
	} else {
		e.Outcome = dsv.CodeDenied
	}
	if s != nil {
		_ = s.Audit.Record(e)
	}
}

// HandOverAudit tells a node that it is about to be removed, so that it copies its last audit records to another member,
// and serves no readers for a moment. It returns how many records still wait for a copy.
// Earlier versions answer with an error.
func (n *Node) HandOverAudit(ctx context.Context) (waiting int, err error) {
	r, err := n.report(ctx, request{Want: wantAudit})
	return r.Lacks, err
}
