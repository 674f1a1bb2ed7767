package recovery

import (
	"context"
	"crypto/ed25519"
	"crypto/tls"
	"errors"
	"fmt"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/base/crypt"
	"github.com/dsvault/dsv/internal/base/dial"
	"github.com/dsvault/dsv/internal/meta/metapb"
	"github.com/dsvault/dsv/internal/protocol/proof"
)

// Client is a client of one node's recovery protocol. Each call opens a connection of its own.
type Client struct {
	ID      dsv.NodeID
	API     string // host:port
	TLS     *tls.Config
	Cluster string // id
	Author  string // auth.Operator, JobAuthor, or the id of a token that may take backups
	Key     ed25519.PrivateKey
	// Member is the member key whose possession the node must prove, except for a backup. The certificate alone is not
	// enough, since anybody with the CA's key can issue one.
	Member []byte
	Dial   dial.Func
}

// ErrUnreachable means that no TLS connection to the node could be made.
var ErrUnreachable = errors.New("does not answer")

// ErrUnproven means that the peer has the node's certificate, but not the key of Client.Member.
var ErrUnproven = errors.New("does not prove the member key that this directory has for it, " +
	"so its word does not count. Upgrade it or fix its member.key: see docs/runbooks/node-down.md#the-member-key-does-not-match")

const (
	// dialTimeout bounds connecting and the TLS handshake together.
	dialTimeout = 5 * time.Second
	// reportTimeout bounds the wait for a Report or a chunk. The node reads all its metadata for one.
	reportTimeout = 3 * time.Minute
)

// Report asks the node what it has applied.
func (n *Client) Report(ctx context.Context) (Report, error) {
	return n.report(ctx, request{Want: wantReport})
}

// FreshReport is Report, but InSync is set only if the node has just written to each partition and read that back.
// Nothing less is proof: the peers that confirm its digests may be isolated together with it, and so may a stale leader
// that tells it where the log ends.
func (n *Client) FreshReport(ctx context.Context) (Report, error) {
	return n.report(ctx, request{Want: wantReport, Fresh: true})
}

// Leave is Report, but first the node leaves a generation of the log for good, even if Kafka shows that generation
// again.
func (n *Client) Leave(ctx context.Context, generation int) (Report, error) {
	return n.report(ctx, request{Want: wantReport, Leave: true, Generation: generation})
}

// NextLog asks which Brokers and Topics the node's configuration file names now. It fails if the node cannot reach
// those brokers, might not start again, or lacks rights on that generation of the log. With generation 0, no rights are
// tested.
func (n *Client) NextLog(ctx context.Context, generation int) (Report, error) {
	return n.report(ctx, request{Want: wantBrokers, Generation: generation})
}

// MayClose fails unless each partition that is still open accepts a record from the node, and the node can apply
// records.
func (n *Client) MayClose(ctx context.Context) error {
	_, err := n.report(ctx, request{Want: wantReport, Closing: true})
	return err
}

// Close has the node close the log by appending the CONFIG last. The node must be reading that log.
func (n *Client) Close(ctx context.Context, last *metapb.Config) error {
	_, err := n.report(ctx, request{Want: wantClose}, crypt.Must(proto.Marshal(last)))
	return err
}

// report sends a request and then the frames of body, and reads the Report that answers them.
func (n *Client) report(ctx context.Context, q request, body ...[]byte) (Report, error) {
	conn, err := n.connect(ctx, q)
	if err != nil {
		return Report{}, err
	}
	defer conn.Close()
	for _, frame := range body {
		if err := writeFrame(conn, frame); err != nil {
			return Report{}, err
		}
	}
	answer, err := readFrame(conn, maxReport)
	if err != nil {
		return Report{}, err
	}
	var r Report
	err = decodeJSON(answer, &r)
	r.sanitize()
	r.ClockLead = time.Until(time.UnixMicro(r.Clock))
	if err != nil {
		return r, err
	}
	return r, decodeError(r.Error)
}

// Rows calls each with every chunk of a partition's Snapshot, Tail or Shards, in order.
func (n *Client) Rows(ctx context.Context, what string, p dsv.Partition, each func(*metapb.Chunk) error) error {
	conn, err := n.connect(ctx, request{Want: what, Partition: p})
	if err != nil {
		return err
	}
	defer conn.Close()
	for {
		// The new deadline may undo the one that the end of ctx has set, so ctx is checked after it.
		_ = conn.SetDeadline(time.Now().Add(reportTimeout))
		if ctx.Err() != nil {
			return ctx.Err()
		}
		chunk := new(metapb.Chunk)
		if err := readMessage(conn, chunk); err != nil {
			return err
		}
		if err := each(chunk); err != nil {
			return err
		}
		if isLastChunk(what, chunk) {
			return nil
		}
	}
}

// isLastChunk reports whether chunk ends its series. A chunk of a snapshot has the checksum of the rest, if there is
// any. The other series mark their last chunk.
func isLastChunk(what string, chunk *metapb.Chunk) bool {
	if what == Snapshot {
		return len(chunk.GetNextSum()) == 0
	}
	return chunk.GetLast()
}

// Backup asks the node for a backup, and passes it to use. The Reader is valid until use returns. If use reads
// all of it and succeeds, the node counts the backup as stored.
func (n *Client) Backup(ctx context.Context, use func(*Reader) error) error {
	conn, err := n.connect(ctx, request{Want: wantBackup})
	if err != nil {
		return err
	}
	defer conn.Close()
	stop := context.AfterFunc(ctx, func() { _ = conn.Close() })
	defer stop()
	r, err := NewReader(deadlineReader{conn.Conn})
	if err != nil {
		return err
	}
	if !conn.proves(r.memberKey) {
		return errors.New("whoever answers does not prove the member key that the backup names, " +
			"and may send an old backup again. See docs/runbooks/node-down.md#the-member-key-does-not-match")
	}
	if err := use(r); err != nil {
		return err
	}
	if r.trailer != nil {
		_ = conn.SetDeadline(time.Now().Add(dialTimeout))
		_ = writeFrame(conn, []byte(receipt)) // An earlier version has closed the connection, and the backup is good.
	}
	return nil
}

// deadlineReader gives each read a deadline of its own, since a large store takes longer than any fixed limit.
type deadlineReader struct {
	conn *tls.Conn
}

func (r deadlineReader) Read(b []byte) (int, error) {
	_ = r.conn.SetDeadline(time.Now().Add(transferTimeout))
	return r.conn.Read(b)
}

// clientConn is a connection on which a request has been sent.
type clientConn struct {
	*tls.Conn
	// proves reports whether the peer has proven a member key on this connection.
	proves func(memberKey []byte) bool
}

// connect opens a connection and sends q. The caller reads the answer, and closes the connection.
func (n *Client) connect(ctx context.Context, q request) (*clientConn, error) {
	dialCtx, cancel := context.WithTimeout(ctx, dialTimeout)
	defer cancel()
	tcp, err := n.Dial.TCP(dialCtx, n.API)
	if err != nil {
		return nil, fmt.Errorf("%s %w: %w", n.ID, ErrUnreachable, err)
	}
	conn := &clientConn{Conn: tls.Client(tcp, n.TLS)}
	if err := conn.HandshakeContext(dialCtx); err != nil {
		tcp.Close()
		return nil, fmt.Errorf("%s %w: %w", n.ID, ErrUnreachable, err)
	}
	_ = conn.SetDeadline(time.Now().Add(reportTimeout))
	context.AfterFunc(ctx, func() { _ = conn.SetDeadline(time.Unix(1, 0)) })
	if err := n.send(conn, q); err != nil {
		conn.Close()
		return nil, err
	}
	return conn, nil
}

// send signs and sends q, and verifies that the peer has the key of n.Member. A backup job does not know that key, so
// Backup takes it from the backup's header.
func (n *Client) send(conn *clientConn, q request) error {
	fields, err := q.signedFields(conn.Conn)
	if err != nil {
		return err
	}
	q.Author = n.Author
	q.Prove = true
	q.Signature = proof.Sign(n.Key, proof.Command, n.Cluster, fields...)
	if err := writeJSON(conn, q); err != nil {
		return err
	}

	signature, err := readFrame(conn, maxFrame)
	if err != nil {
		return err
	}
	if len(signature) == 0 {
		return ErrStoreNotOpen
	}
	conn.proves = func(memberKey []byte) bool {
		return proof.Verify(memberKey, signature, proof.Answer, n.Cluster, fields...)
	}
	if !q.isForBackups() && !conn.proves(n.Member) {
		return ErrUnproven
	}
	return nil
}
