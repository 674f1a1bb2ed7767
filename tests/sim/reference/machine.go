// Package reference is a second machine for the records of a partition. It follows docs/design/protocol.md, the
// package comment of internal/meta and meta.proto, keeps all in maps, and has no thought of cost.
// Only compare.go imports internal/meta: start with Compare, or with Replay for the control topic and
// for a log that is trimmed or rebuilt. It knows the levels up to 8.
package reference

import (
	"bytes"
	"cmp"
	"crypto/sha256"
	"encoding/binary"
	"maps"
	"slices"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protopath"
	"google.golang.org/protobuf/reflect/protorange"
	"google.golang.org/protobuf/reflect/protoreflect"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/commitlog"
	"github.com/dsvault/dsv/internal/meta/metapb"
)

const (
	second = dsv.MicrosPerSecond
	life   = 10 * second // of a transaction
	day    = 24 * 3600 * second
)

// Verdict is what a record did. Outcomes are those of its COMMITs which are not void: committed or rejected.
type Verdict struct {
	Void     bool
	Outcomes []*metapb.TxRow
}

// Machine is the state of one partition.
type Machine struct {
	partition dsv.Partition
	logScope  string
	head      *metapb.HeadRow

	config     *metapb.ConfigDocument // the active one
	configRow  *metapb.ConfigRow
	stores     map[string]*metapb.StoreEntry
	joined     bool // some store has, ever
	checkpoint *metapb.CheckpointRow

	outcomes map[dsv.TxID]*metapb.TxRow
	answers  map[request]dsv.TxID
	secrets  map[name]*secret
	limits   map[string]*metapb.Limits // by namespace
	callers  map[string]string         // their names

	mounts        map[string]*metapb.Mount // by path
	mountsChanged int64

	settings
}

// request is what an idempotency key stands for.
type request struct{ namespace, caller, key string }

type name struct{ namespace, key string }

// New returns a partition before its first record. Only the control topic needs logScope, which is that of commitlog.Log.
func New(p dsv.Partition, logScope string) *Machine {
	return &Machine{partition: p, logScope: logScope, head: &metapb.HeadRow{ClearedUs: -life}, stores: map[string]*metapb.StoreEntry{},
		outcomes: map[dsv.TxID]*metapb.TxRow{}, answers: map[request]dsv.TxID{}, secrets: map[name]*secret{},
		limits: map[string]*metapb.Limits{}, callers: map[string]string{}, mounts: map[string]*metapb.Mount{},
		settings: settings{tokens: map[string]*metapb.Token{}, revoked: map[string]*metapb.Token{},
			items: map[string]*metapb.PolicyItem{}, deletedItems: map[string]bool{}, logouts: map[string]*metapb.Logout{}}}
}

// Apply takes the next record.
func (m *Machine) Apply(r commitlog.Record) Verdict {
	h, at := m.head, min(max(r.AppendTime, 0), 1<<57)
	if h.Applied > 0 {
		h.EUs += min(max(at-h.LastAppendUs, 0), 5*second)
	}
	h.Offset, h.TUs, h.LastAppendUs = r.Offset, max(h.TUs, at), at
	h.Applied++
	m.forget()
	outcomes, counts := m.judge(r.Body)
	if !counts {
		h.Void++
	}
	return Verdict{Void: !counts, Outcomes: outcomes}
}

func (m *Machine) judge(body []byte) (outcomes []*metapb.TxRow, counts bool) {
	r := new(metapb.Record)
	if len(body) > 1_000_000 || !read(body, r) || r.Version == 0 {
		return nil, false
	}
	if c := r.GetConfig(); c != nil {
		return nil, r.Version == 1 && m.configureWithHistory(c)
	}
	if m.config == nil || r.Version > m.config.Level {
		return nil, false
	}
	if m.partition == commitlog.Control {
		return nil, r.GetSetting() != nil && m.setWithHistory(r.GetSetting())
	}
	switch b := r.Body.(type) {
	case *metapb.Record_Commit:
		if outcome := m.commit(b.Commit); outcome != nil {
			return []*metapb.TxRow{outcome}, true
		}
	case *metapb.Record_Group:
		if r.Version >= 5 {
			outcomes = m.group(b.Group)
		}
		return outcomes, len(outcomes) > 0
	case *metapb.Record_Join:
		return nil, m.join(b.Join)
	case *metapb.Record_Mark:
		return nil, m.mark(b.Mark)
	case *metapb.Record_Confirm:
		return nil, m.confirm(b.Confirm)
	case *metapb.Record_Chunk:
		m.chunk(b.Chunk)
		return nil, true
	}
	return nil, r.GetBarrier() != nil
}

// early reports whether the record stands in a rebuilt log, before the CONFIG that makes that log.
func (m *Machine) early() bool { return m.head.Offset/dsv.LogPlaces > int64(m.config.GetGeneration()) }

// forget removes up to 64 outcomes that are older than a day, the oldest first. It waits
// until one of them may be a second over its time.
func (m *Machine) forget() {
	h := m.head
	if h.ClearedUs >= h.EUs-second-day {
		return
	}
	h.ClearedUs = h.EUs - life
	byAge := func(a, b dsv.TxID) int {
		return cmp.Or(cmp.Compare(a.T0, b.T0), bytes.Compare(a.Nonce[:], b.Nonce[:]))
	}
	for i, id := range slices.SortedFunc(maps.Keys(m.outcomes), byAge) {
		if i == 64 || m.kept(id) {
			h.ClearedUs = min(h.ClearedUs, id.T0)
			return
		}
		o := m.outcomes[id]
		if q := (request{o.Namespace, o.Caller, o.IdempotencyKey}); m.answers[q] == id {
			delete(m.answers, q)
		}
		delete(m.outcomes, id)
	}
}

func (m *Machine) kept(id dsv.TxID) bool { return id.T0 >= m.head.EUs-day }

// read reports whether b is such a message, with no unknown field at any depth.
func read(b []byte, into proto.Message) bool {
	known := proto.Unmarshal(b, into) == nil
	_ = protorange.Range(into.ProtoReflect(), func(at protopath.Values) error {
		if inner, ok := at.Index(-1).Value.Interface().(protoreflect.Message); ok && len(inner.GetUnknown()) > 0 {
			known = false
		}
		return nil
	})
	return known
}

func sum(parts ...[]byte) []byte {
	s := sha256.Sum256(slices.Concat(parts...))
	return s[:]
}

func two(n int) []byte     { return binary.BigEndian.AppendUint16(nil, uint16(n)) }
func four(n int) []byte    { return binary.BigEndian.AppendUint32(nil, uint32(n)) }
func eight(n int64) []byte { return binary.BigEndian.AppendUint64(nil, uint64(n)) }

// sized is b behind its length.
func sized(b []byte) []byte { return append(four(len(b)), b...) }
