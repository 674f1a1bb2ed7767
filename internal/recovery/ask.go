package recovery

import (
	"bytes"
	"cmp"
	"context"
	"crypto/ed25519"
	"crypto/tls"
	"encoding/binary"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"strings"
	"time"
	"unicode"

	"google.golang.org/protobuf/proto"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/crypt"
	"github.com/dsvault/dsv/internal/dial"
	"github.com/dsvault/dsv/internal/meta"
	"github.com/dsvault/dsv/internal/meta/metapb"
	"github.com/dsvault/dsv/internal/proof"
)

// Node is how the operator reaches a node.
type Node struct {
	ID      dsv.NodeID
	API     string // host:port
	TLS     *tls.Config
	Cluster string // id
	Author  string // auth.Operator, or an administrator's token id
	Key     ed25519.PrivateKey
	Member  []byte // the public key that the node must prove, except for a backup: whoever has ca.key has its certificate too
	Dial    dial.Func
}

// ErrSilent means that no process has proven to be the node.
var ErrSilent = errors.New("does not answer")

// ErrUnproven means that whoever has answered with the node's certificate does not have the key of Node.Member.
var ErrUnproven = errors.New("does not prove the member key that this directory has for it, or it has none, so its word does not count. If it runs an older version, upgrade it. " +
	"If it got a new key, carry its member.key to where that is missing: to the node, which then needs a restart, or to nodes/ID/ here. Else somebody has its certificate or ca.key")

// Report is what a node has applied.
type Report struct {
	Level       uint32             `json:"level"`        // of records that it understands
	Generation  int                `json:"generation"`   // of the log that it follows
	Epoch       uint64             `json:"epoch"`        // of the CONFIG that it has read in the control topic
	Follows     bool               `json:"follows"`      // it reads that log, or may do so again
	Whole       bool               `json:"whole"`        // it has all its shards, as far as it has read the log: see Node.FreshReport
	Lacks       int                `json:"lacks"`        // shards that it knows to be missing
	Restored    bool               `json:"restored"`     // it was made from a backup and waits for a log
	Ended       []int              `json:"ends"`         // indexes of Places: it has read them to the end of a closed log
	Places      []meta.Place       `json:"places"`       // of each partition, and after them of the control topic; nil if it reads the log
	Undecided   []string           `json:"undecided"`    // secrets with a change that it has staged and whose outcome it does not know
	UndecidedIn []string           `json:"undecided_in"` // the transaction of each
	Unlisted    int                `json:"unlisted"`     // how many more such changes it has
	Configs     [][]byte           `json:"configs"`      // each CONFIG that has counted
	Damaged     []int              `json:"damaged"`      // indexes of Places: the log has lost records that the node has applied
	Outvoted    map[int]meta.Place `json:"outvoted"`     // by index of Places, where these have none: k others have contradicted this state
	Unopened    []int              `json:"unopened"`     // indexes of Places: it has not read the CONFIG with which its log begins
	Error       string             `json:"error"`        // why there is no answer

	Brokers      []string `json:"brokers"`       // the answer to wantBrokers
	Topics       string   `json:"topics"`        // with it: what their names begin with; earlier versions do not tell
	LacksKeepers int      `json:"lacks_keepers"` // how many more must hold its root key before it restarts for a new log
}

// reportTime bounds the wait for a node's Report: it reads all of its metadata for it.
const reportTime = 3 * time.Minute

// Report asks a node what it has applied.
func (n *Node) Report(ctx context.Context) (Report, error) {
	return n.report(ctx, question{Want: wantReport})
}

// FreshReport is Report, but the node is Whole only if it has just written to each partition and read that back.
// Nodes that confirm its state may be cut off with it, and so may a deposed leader that tells it where the log ends.
func (n *Node) FreshReport(ctx context.Context) (Report, error) {
	return n.report(ctx, question{Want: wantReport, Fresh: true})
}

// Leave is Report, but first the node leaves a generation of the log for good, though Kafka may show that again. Earlier versions only report.
func (n *Node) Leave(ctx context.Context, generation int) (Report, error) {
	return n.report(ctx, question{Want: wantReport, Leave: true, Generation: generation})
}

// NextLog asks a node which Brokers and Topics its configuration file names now. It is an error if the node does not
// reach them, might not start again, or lacks rights on a generation of the log there. For 0 it tries none.
func (n *Node) NextLog(ctx context.Context, generation int) (Report, error) {
	return n.report(ctx, question{Want: wantBrokers, Generation: generation})
}

// MayClose returns an error unless each partition that is still open takes a record from the node, and the node can apply records. Earlier versions test nothing.
func (n *Node) MayClose(ctx context.Context) error {
	_, err := n.report(ctx, question{Want: wantReport, Closing: true})
	return err
}

// report asks a question, sends what belongs to it, and reads the answer.
func (n *Node) report(ctx context.Context, q question, with ...[]byte) (r Report, err error) {
	conn, err := n.ask(ctx, q)
	if err != nil {
		return r, err
	}
	defer conn.Close()
	for _, b := range with {
		if err := writeFrame(conn, b); err != nil {
			return r, err
		}
	}
	b, err := readFrame(conn, 64<<20)
	if err == nil {
		err = decode(b, &r)
	}
	r.clean()
	if err != nil || r.Error == "" {
		return r, err
	}
	known := map[string]error{ErrNew.Error(): ErrNew, ErrKey.Error(): ErrKey}
	return r, cmp.Or(known[r.Error], fmt.Errorf("it says %#q", r.Error)) // quoted: a hostile node would give advice about others
}

// Close has a node that reads the log close it with a CONFIG.
func (n *Node) Close(ctx context.Context, last *metapb.Config) error {
	_, err := n.report(ctx, question{Want: wantClose}, crypt.Must(proto.Marshal(last)))
	return err
}

// Rows calls each with every piece of a partition's State, Tail or Shards, in order.
func (n *Node) Rows(ctx context.Context, what string, p dsv.Partition, each func(*metapb.State) error) error {
	conn, err := n.ask(ctx, question{Want: what, Partition: p})
	if err != nil {
		return err
	}
	defer conn.Close()
	for {
		_ = conn.SetDeadline(time.Now().Add(reportTime))
		if ctx.Err() != nil {
			return ctx.Err()
		}
		piece := new(metapb.State)
		err := readMessage(conn, piece)
		if err == nil {
			err = each(piece)
		}
		if err != nil || what != State && piece.GetLast() || what == State && len(piece.GetRest()) == 0 {
			return err
		}
	}
}

// talk is a connection on which a question was asked.
type talk struct {
	*tls.Conn
	signedBy func(member []byte) bool // whoever answers has proven this key
}

func (n *Node) ask(ctx context.Context, q question) (*talk, error) {
	dialing, cancel := context.WithTimeout(ctx, 5*time.Second)
	defer cancel()
	c, err := n.Dial.TCP(dialing, n.API)
	if err != nil {
		return nil, fmt.Errorf("%s %w: %w", n.ID, ErrSilent, err)
	}
	conn := &talk{Conn: tls.Client(c, n.TLS)}
	if err := conn.HandshakeContext(dialing); err != nil {
		c.Close()
		return nil, fmt.Errorf("%s %w: %w", n.ID, ErrSilent, err)
	}
	_ = conn.SetDeadline(time.Now().Add(reportTime))
	context.AfterFunc(ctx, func() { _ = conn.SetDeadline(time.Unix(1, 0)) })
	if err := n.put(conn, q); err != nil {
		conn.Close()
		return nil, err
	}
	return conn, nil
}

// put sends a question, and checks who will answer it. Backup does that by the key that the backup names.
func (n *Node) put(conn *talk, q question) error {
	fields, err := q.fields(conn.Conn)
	q.Author, q.Prove, q.Signature = n.Author, true, proof.Sign(n.Key, proof.Command, n.Cluster, fields...)
	if err = cmp.Or(err, writeJSON(conn, q)); err != nil {
		return err
	}
	signature, err := readFrame(conn, maxFrame)
	conn.signedBy = func(member []byte) bool { return proof.Verify(member, signature, proof.Answer, n.Cluster, fields...) }
	if err == nil && len(signature) == 0 {
		return ErrNotOpen
	} else if err == nil && q.Want != wantBackup && !conn.signedBy(n.Member) {
		return ErrUnproven
	}
	return err
}

// decode reads JSON that may be hostile. It bounds the elements of lists, since a short one takes many times its bytes in memory.
func decode(b []byte, v any) error {
	if bytes.Count(b, []byte(",")) > 1<<18 || json.Unmarshal(b, v) != nil { // a report has about 40,000 for staged changes, and 34 for each partition
		return errors.New("what it tells cannot be read, or is more than a node has") // the error of the decoder can quote all of b
	}
	return nil
}

func writeJSON(w io.Writer, v any) error {
	return writeFrame(w, crypt.Must(json.Marshal(v))) // plain fields always encode
}

// clean makes the texts of a node fit for the operator's terminal: each is one line without control characters.
func (r *Report) clean() {
	line := func(s string) string {
		return strings.Map(func(c rune) rune {
			if unicode.IsPrint(c) {
				return c
			}
			return ' '
		}, fmt.Sprintf("%.1000s", s))
	}
	r.Error, r.Topics = line(r.Error), line(r.Topics)
	for _, list := range [][]string{r.Undecided, r.Brokers} {
		for i := range list {
			list[i] = line(list[i])
		}
	}
}

// writeFrame writes b behind its length. Questions, answers and the parts of a backup are such frames.
func writeFrame(w io.Writer, b []byte) error {
	_, err := w.Write(append(binary.BigEndian.AppendUint32(make([]byte, 0, 4+len(b)), uint32(len(b))), b...))
	return err
}

func readFrame(r io.Reader, most uint32) ([]byte, error) {
	var size [4]byte
	if _, err := io.ReadFull(r, size[:]); err != nil {
		return nil, err
	}
	n := binary.BigEndian.Uint32(size[:])
	if n > most {
		return nil, fmt.Errorf("rescue: an answer of %d bytes", n)
	}
	b := make([]byte, n)
	_, err := io.ReadFull(r, b)
	return b, err
}

func readMessage(r io.Reader, m proto.Message) error {
	b, err := readFrame(r, maxFrame)
	if err != nil {
		return err
	}
	return proto.UnmarshalOptions{DiscardUnknown: true}.Unmarshal(b, m) // no sum covers other fields, and no node would read a record with them
}

// steady gives each piece its own time: all of a large store takes longer than any limit.
type steady struct{ *tls.Conn }

func (s steady) Read(b []byte) (int, error) {
	_ = s.SetDeadline(time.Now().Add(talkTime))
	return s.Conn.Read(b)
}
