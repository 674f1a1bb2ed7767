package recovery

import (
	"context"
	"net"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/audit"
)

// recordAudit writes an audit record for a request that copies data or closes the log. refusal is why the request was
// not authorized. The request proceeds even if the audit record cannot be written, since no shard that it returns can
// be decrypted without the key custodians.
func (s *Source) recordAudit(conn net.Conn, q *request, refusal error) {
	e := audit.Entry{Operation: dsv.AuditAdmin}
	switch q.Want {
	case wantBackup:
		e.Operation = dsv.AuditBackup
	case wantSegments:
		e.Operation = dsv.AuditBackup
		e.Detail = "segments of the audit log"
	case wantClose:
		e.Detail = "close the log"
	case Snapshot, Tail, Shards:
		e.Detail = "copy of the metadata"
	default:
		return
	}
	e.Address, _, _ = net.SplitHostPort(conn.RemoteAddr().String())
	switch {
	case refusal != nil:
		e.Outcome = dsv.CodeDenied
	case q.Author == JobAuthor:
		e.Caller = audit.NamedCaller(JobAuthor, string(s.Backup.Node))
	default:
		e.Caller = audit.AuthorCaller(q.Author)
	}
	if s != nil {
		_ = s.Audit.Record(e)
	}
}

// HandOverAudit tells a node that it is about to be removed, so that it copies its last audit records to another
// member, and serves no readers for a moment. It returns how many audit records still wait for a copy.
func (n *Client) HandOverAudit(ctx context.Context) (waiting int, err error) {
	r, err := n.report(ctx, request{Want: wantAudit})
	return r.Missing, err
}
