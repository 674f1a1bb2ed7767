package recovery

import (
	"crypto/tls"
	"errors"
	"fmt"
	"time"

	"github.com/dsvault/dsv"
)

// Protocol is the name of the recovery protocol in TLS (ALPN). A connection carries one request:
//
//  1. The client sends a signed request.
//  2. The node proves its member key with a signature, if the request asks for that.
//  3. The node sends a Report, a series of chunks, or a backup. A refusal is a Report with an Error.
//  4. The client of a backup sends a receipt, once it has stored it.
const Protocol = "dsv-log/1"

// transferTimeout bounds one answer, or each read and write of a long one.
const transferTimeout = 10 * time.Minute

// request is the first frame of a connection.
type request struct {
	Want      string        `json:"want"` // a want constant, or Snapshot, Tail or Shards
	Partition dsv.Partition `json:"partition"`
	Author    string        `json:"author"`    // auth.Operator, or for a backup JobAuthor or the id of a token
	Signature []byte        `json:"signature"` // of signedFields
	Prove     bool          `json:"prove"`     // asks for a proof.Answer, which is empty while the store is not open
	Fresh     bool          `json:"fresh"`     // see Client.FreshReport

	Generation int  `json:"generation"` // see Client.NextLog and Client.Leave
	Closing    bool `json:"closing"`    // see Client.MayClose
	Leave      bool `json:"leave"`      // see Client.Leave

	Place // see Client.Advise
}

// isForBackups reports whether the right to make backups is enough for the request.
func (q *request) isForBackups() bool {
	return q.Want == wantBackup || q.Want == wantAdvice || q.Want == wantSegments
}

const (
	wantReport   = "report"
	wantBackup   = "backup"
	wantSegments = "segments" // of the audit log, whose ids are in the next frame
	wantAdvice   = "advice"   // see Client.Advise
	wantBrokers  = "brokers"  // the Kafka on which the node would look for a rebuilt log
	wantAudit    = "audit"    // see Client.HandOverAudit
	wantClose    = "close"    // close the log with the CONFIG in the next frame
)

// The kinds of rows that Client.Rows and Source.Rows deliver of a partition.
const (
	Snapshot = "state"  // its snapshot: the rows that are the same on every node
	Tail     = "tail"   // its last records, see state.EachTailChunk
	Shards   = "shards" // the list of the node's shards, see state.EachShardListChunk
)

// signedFields returns what both the client and the node sign. It includes keying material of the connection, so a
// signature is worthless on any other.
func (q *request) signedFields(conn *tls.Conn) ([][]byte, error) {
	state := conn.ConnectionState()
	exported, err := state.ExportKeyingMaterial(dsv.CommandExporter, nil, 32)
	return [][]byte{nil, exported, fmt.Appendf(nil, "%s %d", q.Want, q.Partition)}, err
}

// ErrStoreNotOpen is the answer of a node that is starting or sealed.
var ErrStoreNotOpen = errors.New("the node has not opened its store yet, or cannot: its /readyz?verbose says why")

var errNotServing = errors.New("this node does not serve yet: dsvctl status says why")

// These errors cross the wire as their texts. The texts are therefore part of the protocol, and must not change.
var (
	// ErrEmptyNode is the answer of a node with an empty disk.
	ErrEmptyNode = errors.New("the node is new and has nothing yet")
	// ErrOperatorKey is the answer of a node on which the operator's key was replaced, or is not active yet.
	ErrOperatorKey = errors.New("this is not signed by an operator key that this node accepts: " +
		"if it was off while that key was made, use the other one")
	errNeedsOperator = errors.New("this needs an operator key")
)

// decodeError turns Report.Error into an error, so that no caller has to compare texts.
func decodeError(text string) error {
	switch text {
	case "":
		return nil
	case ErrEmptyNode.Error():
		return ErrEmptyNode
	case ErrOperatorKey.Error():
		return ErrOperatorKey
	}
	return fmt.Errorf("it says %#q", text) // The quotes keep a hostile node from posing as the tool's own advice.
}
