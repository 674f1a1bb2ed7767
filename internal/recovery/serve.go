package recovery

import (
	"context"
	"crypto/tls"
	"encoding/json"
	"errors"
	"io"
	"log/slog"
	"math"
	"slices"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/access/auth"
	"github.com/dsvault/dsv/internal/base/crypt"
	"github.com/dsvault/dsv/internal/meta"
	"github.com/dsvault/dsv/internal/meta/metapb"
	"github.com/dsvault/dsv/internal/protocol/proof"
	"github.com/dsvault/dsv/internal/store"
)

// requestTimeout is how long a connection may last before its request is authorized.
const requestTimeout = 5 * time.Second

// Serve answers one request, and closes conn. It calls authorized once it has verified the request's signature. from
// is nil before the store is open.
func Serve(conn *tls.Conn, authorized func(), from *Source, log *slog.Logger) {
	defer conn.Close()
	_ = conn.SetDeadline(time.Now().Add(requestTimeout))
	q := new(request)
	frame, err := readFrame(conn, maxRequest)
	if err != nil || json.Unmarshal(frame, q) != nil {
		return
	}
	fields, err := q.signedFields(conn)
	if err != nil {
		return
	}
	if q.Prove {
		if err := writeFrame(conn, from.sign(proof.Answer, fields...)); err != nil {
			return
		}
	}
	authorize := func() error { return from.authorize(conn, q, fields) }
	err = authorize()
	from.recordAudit(conn, q, err)
	if err != nil {
		_ = writeReport(conn, Report{}, err)
		return
	}

	authorized()
	if q.Want == Snapshot || q.Want == wantBackup {
		log.Warn("this node gives a copy of what it has", "to", q.Author, "what", q.Want, "partition", q.Partition)
	}
	_ = conn.SetDeadline(time.Now().Add(transferTimeout))
	if err := from.answer(conn, q, authorize); err != nil {
		log.Warn("the copy was not sent whole", "err", err)
	}
}

// authorize verifies the signature of q over fields. An active operator key may ask for anything. The node's own
// backup job, and a token with the verb backup or admin, may ask only for backups.
func (s *Source) authorize(conn *tls.Conn, q *request, fields [][]byte) error {
	if s == nil {
		return ErrStoreNotOpen
	}
	signedBy := func(key []byte) bool { return proof.Verify(key, q.Signature, proof.Command, s.ClusterID, fields...) }
	if q.Author != auth.Operator {
		switch {
		case !q.isForBackups():
			return errNeedsOperator
		case s.Replica == nil:
			return errNotServing
		case q.Author == JobAuthor:
			return s.verifyJob(conn, signedBy)
		}
		return s.Replica.VerifyBackup(q.Author, signedBy)
	}

	conf, err := s.newestConfig()
	if err != nil {
		return err
	}
	if conf.Epoch == 0 {
		return ErrEmptyNode
	}
	if !slices.ContainsFunc(conf.Operators, signedBy) {
		return ErrOperatorKey
	}
	return nil
}

// newestConfig returns the newest CONFIG of any partition. It avoids the store where it can, since unauthenticated
// clients cause this call, and the store has a CONFIG for each partition.
func (s *Source) newestConfig() (conf meta.Config, err error) {
	if s.Replica != nil {
		return s.Replica.Config(), nil
	}
	err = store.View(context.Background(), s.Store, func(tx store.Txn) (err error) {
		_, conf, err = readConfigs(tx)
		return err
	})
	return conf, err
}

// answer carries out an authorized request. It returns an error if it could not send the whole answer. A long answer
// ends as soon as authorize fails.
func (s *Source) answer(conn *tls.Conn, q *request, authorize func() error) error {
	stream := authorizedWriter{conn: conn, authorize: authorize}
	switch q.Want {
	case wantReport:
		r, err := s.reportFor(q)
		return writeReport(conn, r, err)
	case wantBrokers:
		r, err := s.Host.NextLog(q.Generation)
		return writeReport(conn, r, err)
	case wantAdvice:
		r, err := s.advise(q)
		return writeReport(conn, r, err)
	case wantAudit:
		return writeReport(conn, Report{Missing: int(min(s.Audit.Leave(), math.MaxInt32))}, nil)
	case wantSegments:
		return s.sendSegments(conn, stream)
	case wantClose:
		return writeReport(conn, Report{}, s.closeLog(conn))
	case Snapshot, Tail, Shards:
		return s.Rows(context.Background(), q.Want, q.Partition, func(chunk *metapb.Chunk) error {
			return writeFrame(stream, crypt.Must(proto.Marshal(chunk)))
		})
	case wantBackup:
		select {
		case s.Backups <- struct{}{}:
			h, err := s.sendBackup(stream)
			<-s.Backups
			if err == nil && h.Shares != nil { // Otherwise it was refused.
				s.awaitReceipt(conn, h)
			}
			return err
		default:
			return writeReport(conn, Report{}, errors.New("this node gives other backups just now: try again later"))
		}
	}
	return nil
}

// reportFor answers Client.Report, Client.FreshReport, Client.Leave and Client.MayClose.
func (s *Source) reportFor(q *request) (Report, error) {
	if q.Closing {
		return Report{}, s.mayClose()
	}
	if q.Leave && s.Replica != nil {
		s.Replica.Leave(q.Generation)
	}
	fresh := true
	if q.Fresh {
		fresh = s.Replica != nil && s.Replica.InSync() && s.Replica.Fresh(false)
	}
	r, err := s.Report()
	r.InSync = r.InSync && fresh
	return r, err
}

// writeReport sends r, with failure as its Error unless that is nil.
func writeReport(w io.Writer, r Report, failure error) error {
	if failure != nil {
		r.Error = failure.Error()
		r.Denied = dsv.KindOf(failure) == dsv.KindUnauthenticated || dsv.KindOf(failure) == dsv.KindDenied
	}
	return writeJSON(w, r)
}

// authorizedWriter authorizes the request again before each write, so that a transfer ends when the receiver's key is
// revoked. Each write has a deadline of its own.
type authorizedWriter struct {
	conn      *tls.Conn
	authorize func() error
}

func (w authorizedWriter) Write(b []byte) (int, error) {
	if err := w.authorize(); err != nil {
		return 0, err
	}
	_ = w.conn.SetDeadline(time.Now().Add(transferTimeout))
	return w.conn.Write(b)
}
