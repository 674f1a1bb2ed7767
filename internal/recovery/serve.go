package recovery

import (
	"context"
	"crypto/ed25519"
	"crypto/tls"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"reflect"
	"slices"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/auth"
	"github.com/dsvault/dsv/internal/commitlog"
	"github.com/dsvault/dsv/internal/control"
	"github.com/dsvault/dsv/internal/crypt"
	"github.com/dsvault/dsv/internal/lists"
	"github.com/dsvault/dsv/internal/meta"
	"github.com/dsvault/dsv/internal/meta/metapb"
	"github.com/dsvault/dsv/internal/proof"
	"github.com/dsvault/dsv/internal/state"
	"github.com/dsvault/dsv/internal/store"
)

// Protocol is the name of the conversation in TLS (ALPN).
const Protocol = "dsv-log/1"

const (
	talkTime = 10 * time.Minute // for one answer, or each piece of it
	maxFrame = 1 << 20
)

// question is what somebody asks. The signature is over the exporter of the connection and what is
// asked, so it is good for nothing else.
type question struct {
	Want      string        `json:"want"` // one of the following
	Partition dsv.Partition `json:"partition"`
	Author    string        `json:"author"` // auth.Operator, or the id of an administrator's token, who gets a backup only
	Signature []byte        `json:"signature"`
	Prove     bool          `json:"prove"` // the answer is to begin with a proof.Answer, which is empty while the store is not open
	Fresh     bool          `json:"fresh"` // see Node.FreshReport

	Generation int  `json:"generation"` // see Node.NextLog and Node.Leave
	Closing    bool `json:"closing"`    // see Node.MayClose
	Leave      bool `json:"leave"`      // see Node.Leave
}

const (
	wantReport  = "report"
	wantBackup  = "backup"
	wantBrokers = "brokers" // on which the node would look for a new log
	wantClose   = "close"   // the log, with the CONFIG that follows the question

	State  = "state"  // the rows that every node has of a partition
	Tail   = "tail"   // its last records, see replica.Tail
	Shards = "shards" // which ones the node has there, see replica.EachOfShards
)

// fields are what both sides sign: the one who asks, and the member that answers.
func (q *question) fields(c *tls.Conn) ([][]byte, error) {
	state := c.ConnectionState()
	exported, err := state.ExportKeyingMaterial(dsv.CommandExporter, nil, 32)
	return [][]byte{nil, exported, fmt.Appendf(nil, "%s %d", q.Want, q.Partition)}, err
}

// Source is what a node answers from, once its store is open.
type Source struct {
	Store      store.Store
	ClusterID  string
	Partitions int
	Follows    func() bool                                         // the node reads the log, or may do so again
	JudgeAdmin func(id string, signed func(key []byte) bool) error // see replica; this and Append: nil before the node reads the log
	Append     func(dsv.Partition, *metapb.Record, func(int64, error)) error
	Whole      func() bool // it has all its shards; nil before it reads the log
	Backup     Backup
	Backups    chan struct{} // has room for as many as may be sent at a time: each holds on to a snapshot of the store

	Damaged      func(dsv.Partition) bool // see Report; nil before the node reads the log
	Outvoted     func(dsv.Partition) bool // see replica; this and Config: nil before the node reads the log
	Config       func() meta.Config       // the newest of any partition
	Current      func() bool              // see replica; this, Fresh, Stuck and Leave: nil before the node reads the log
	Fresh        func(spare bool) bool
	Stuck        func() error
	Leave        func(generation int)
	NextLog      func(generation int) (Report, error) // see Node.NextLog
	LacksKeepers func() int                           // see Report; nil if the node waits for a log, and need not restart for it
}

// PartitionAt returns the partition at an index of Report.Places.
func PartitionAt(i, partitions int) dsv.Partition {
	if i == partitions {
		return commitlog.Control
	}
	return dsv.Partition(i)
}

// ErrNotOpen is the answer of a node that starts, or is sealed.
var ErrNotOpen = errors.New("the node has not opened its store yet, or cannot: its /readyz?verbose says why")

// ErrNew is the answer of a node with an empty disk.
var ErrNew = errors.New("the node is new and has nothing yet")

// ErrKey is the answer of a node for which the key of the operator was replaced, or is not made yet.
var ErrKey = errors.New("this is not signed by a key of the operator that is in force on this node: if it was off while that key was made, use the other one")

// Serve answers one question, and closes conn. It calls authorized after the signature is
// verified. from is nil before the store is open.
func Serve(conn *tls.Conn, authorized func(), from *Source, log *slog.Logger) {
	defer conn.Close()
	_ = conn.SetDeadline(time.Now().Add(5 * time.Second))
	q := new(question)
	b, err := readFrame(conn, 4096)
	if err != nil || json.Unmarshal(b, q) != nil {
		return
	}
	fields, err := q.fields(conn)
	if err != nil || q.Prove && writeFrame(conn, from.sign(proof.Answer, fields...)) != nil {
		return
	}
	if err := from.judge(q, fields); err != nil {
		_ = answer(conn, Report{}, err)
		return
	}
	authorized()
	if q.Want == State || q.Want == wantBackup {
		log.Warn("this node gives a copy of what it has", "to", q.Author, "what", q.Want, "partition", q.Partition)
	}
	_ = conn.SetDeadline(time.Now().Add(talkTime))
	out := judged{conn, func() error { return from.judge(q, fields) }}
	switch q.Want {
	case wantReport:
		if q.Closing {
			if err = from.spread(10*time.Second, meta.TickRecord()); err == nil && from.Stuck != nil {
				err = from.Stuck() // it would not read the log to its end
			}
			err = answer(conn, Report{}, err)
			break
		}
		if q.Leave && from.Leave != nil {
			from.Leave(q.Generation)
		}
		fresh := !q.Fresh || from.Whole != nil && from.Whole() && from.Fresh(false)
		r, fault := from.Report()
		r.Whole = r.Whole && fresh
		err = answer(conn, r, fault)
	case wantBrokers:
		r, fault := from.NextLog(q.Generation)
		err = answer(conn, r, fault)
	case State, Tail, Shards:
		err = from.Rows(context.Background(), q.Want, q.Partition, func(piece *metapb.State) error {
			return writeFrame(out, crypt.Must(proto.Marshal(piece)))
		})
	case wantBackup:
		select {
		case from.Backups <- struct{}{}:
			err = from.sendBackup(out)
			<-from.Backups
		default:
			err = answer(conn, Report{}, errors.New("this node gives other backups just now: try again later"))
		}
	case wantClose:
		err = answer(conn, Report{}, from.close(conn))
	}
	if err != nil {
		log.Warn("the copy was not sent whole", "err", err)
	}
}

// judged is steady for the node that sends, and writes only as long as the receiver's key counts.
type judged struct {
	to    *tls.Conn
	judge func() error
}

func (j judged) Write(b []byte) (int, error) {
	if err := j.judge(); err != nil {
		return 0, err
	}
	_ = j.to.SetDeadline(time.Now().Add(talkTime))
	return j.to.Write(b)
}

// sign signs as this member. Before the store is open, the signature is empty.
func (s *Source) sign(l proof.Label, fields ...[]byte) []byte {
	if s == nil {
		return nil
	}
	member := ed25519.NewKeyFromSeed(s.Backup.Member.Reveal())
	defer clear(member)
	return proof.Sign(member, l, s.ClusterID, fields...)
}

func (s *Source) judge(q *question, fields [][]byte) error {
	if s == nil {
		return ErrNotOpen
	}
	signed := func(key []byte) bool { return proof.Verify(key, q.Signature, proof.Command, s.ClusterID, fields...) }
	if q.Author != auth.Operator {
		if q.Want != wantBackup {
			return errors.New("this needs a key of the operator")
		}
		if s.JudgeAdmin == nil {
			return errors.New("this node does not serve yet: dsvctl status says why")
		}
		return s.JudgeAdmin(q.Author, signed)
	}
	var conf meta.Config
	if s.Config != nil { // any stranger gets so far, and the store has a CONFIG for each partition
		conf = s.Config()
	} else if err := store.View(context.Background(), s.Store, func(tx store.Txn) (err error) { _, conf, err = configs(tx); return err }); err != nil {
		return err
	}
	if conf.Epoch == 0 {
		return ErrNew
	}
	if !slices.ContainsFunc(conf.Operators, signed) {
		return ErrKey
	}
	return nil
}

// Report tells what this node has applied.
func (s *Source) Report() (r Report, err error) {
	r.Level, r.Follows, r.Whole = meta.Level, s.Follows(), s.Whole != nil && s.Whole()
	if s.LacksKeepers != nil {
		r.LacksKeepers = s.LacksKeepers()
	}
	err = store.View(context.Background(), s.Store, func(tx store.Txn) error {
		g, err := state.ReadGeneration(tx)
		if err != nil {
			return err
		}
		if r.Generation, r.Restored = g.Number, g.Restored; !g.Whole && !r.Restored {
			return errors.New("this node has only a part of a state: it has begun to take the state of another log")
		}
		configs, err := control.Configs(tx)
		if err != nil {
			return err
		}
		r.Configs = meta.WriteChain(configs)
		if r.Whole && s.Config != nil { // the store may show a CONFIG that has given it ranks since
			r.Whole = s.Config().Epoch >= uint64(len(configs)) && s.Whole()
		}
		if r.Lacks, err = state.CountMissing(tx); err != nil {
			return err
		}
		control, _, err := meta.ReadConfig(tx, commitlog.Control)
		if r.Epoch = control.Epoch; err != nil || r.Follows { // a serving node is spared reading its whole state, which nobody needs then
			return err
		}
		if r.Undecided, r.UndecidedIn, r.Unlisted, err = state.Undecided(tx); err != nil {
			return err
		}
		r.Outvoted = map[int]meta.Place{}
		for p := range s.Partitions + 1 {
			id := PartitionAt(p, s.Partitions)
			conf, _, err := meta.ReadConfig(tx, id)
			if err != nil {
				return err
			}
			if conf.Closed && conf.Generation == r.Generation {
				r.Ended = append(r.Ended, p)
			}
			if conf.Generation < r.Generation {
				r.Unopened = append(r.Unopened, p)
			}
			at, err := state.Place(tx, id)
			if err != nil {
				return err
			}
			if s.Outvoted != nil && s.Outvoted(id) {
				r.Outvoted[p], at = at, meta.Place{} // an earlier dsvctl must not take it
			}
			r.Places = append(r.Places, at)
			if s.Damaged != nil && s.Damaged(id) {
				r.Damaged = append(r.Damaged, p)
			}
		}
		return nil
	})
	return r, err
}

func answer(conn io.Writer, r Report, fault error) error {
	if fault != nil {
		r.Error = fault.Error()
	}
	return writeJSON(conn, r)
}

// Rows calls each with every piece of a partition's State, Tail or Shards, as of one instant.
func (s *Source) Rows(ctx context.Context, what string, p dsv.Partition, each func(*metapb.State) error) error {
	return store.View(ctx, s.Store, func(tx store.Txn) error {
		switch what {
		case Tail:
			return state.EachTailChunk(tx, p, each)
		case Shards:
			return state.EachShardListChunk(tx, p, each)
		}
		sums, err := state.SnapshotSums(tx, p, state.NoPause)
		if err != nil {
			return err
		}
		return state.EachChunk(tx, p, sums, each)
	})
}

// close appends the CONFIG that somebody sends to every partition, if it only closes the log. All nodes stop
// there, so what they have then is all that was ever acknowledged.
func (s *Source) close(conn io.Reader) error {
	last := new(metapb.Config)
	if err := readMessage(conn, last); err != nil {
		return err
	}
	var configs []*metapb.Config
	if err := store.View(context.Background(), s.Store, func(tx store.Txn) (err error) { configs, err = control.Configs(tx); return err }); err != nil {
		return err
	}
	if !onlyCloses(configs, last) {
		return errors.New("this CONFIG does more than close the log, or this node has not read the one before it")
	}
	record := func(c *metapb.Config) *metapb.Record { return &metapb.Record{Body: &metapb.Record_Config{Config: c}} }
	return s.spread(time.Minute, lists.Map(append(configs, last), record)...) // a CONFIG that a partition has already is void there
}

// spread appends records to each partition that this node still reads, and waits for the log's answers.
func (s *Source) spread(wait time.Duration, records ...*metapb.Record) error {
	if s.Append == nil {
		return ErrNotOpen
	}
	done, sent := make(chan error, (s.Partitions+1)*len(records)), 0
	await := func(left int) (err error) {
		for late := time.After(wait); sent > left && err == nil; sent-- {
			select {
			case err = <-done:
			case <-late:
				err = errors.New("some partitions take no records")
			}
		}
		return err
	}
	for p := range s.Partitions + 1 {
		id := PartitionAt(p, s.Partitions)
		for _, rec := range records {
			err := s.Append(id, rec, func(_ int64, err error) { done <- err })
			if errors.Is(err, commitlog.ErrDiverged) || errors.Is(err, state.ErrEnded) {
				break // this node reads it no more, and others close it if they do
			}
			if err != nil && !s.Follows() { // it has read the end that another node has appended
				return nil
			}
			if err != nil {
				return fmt.Errorf("%s: %w", state.PartitionName(id), err)
			}
			sent++
		}
		if err := await(256); err != nil { // the log keeps only 64 MiB waiting, and a CONFIG grows with the partitions
			return err
		}
	}
	return await(0)
}

// onlyCloses reports whether last follows the newest open one of configs, closes the log, and changes nothing
// else. Any other change takes the log key and reach to Kafka, beside a key of the operator.
func onlyCloses(configs []*metapb.Config, last *metapb.Config) bool {
	var want meta.Config
	for _, pb := range configs {
		if next, _ := meta.Accept(want, pb); !next.Closed || pb != configs[len(configs)-1] {
			want = next
		}
	}
	got, void := meta.Accept(want, last)
	want.Epoch, want.Sum, want.Places, want.Closed = got.Epoch, got.Sum, nil, true
	return void == "" && reflect.DeepEqual(got, want)
}
