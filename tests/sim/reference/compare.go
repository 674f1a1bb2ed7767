package reference

import (
	"bytes"
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"

	"google.golang.org/protobuf/proto"

	"github.com/dsvault/dsv/internal/commitlog"
	"github.com/dsvault/dsv/internal/meta"
	"github.com/dsvault/dsv/internal/meta/metapb"
	"github.com/dsvault/dsv/internal/store"
	"github.com/dsvault/dsv/internal/store/badger"
	"github.com/dsvault/dsv/tests/kit/inspect"
)

// Agreed is what both machines made of a log.
type Agreed struct {
	Digest [32]byte       // after the last record: every node must have it at that offset
	Seen   map[string]int // how often each reason to be void, code of a rejection and kind of operation came up
}

// Compare gives the records of one partition, from its first, to internal/meta and to a Machine. The error
// tells of the first difference: in a verdict or the head after each record, in the digest after each
// but a barrier, or in a row at the end. From 1,000 outcomes on, it leaves out more and more of the digests. Like a
// node it stops at a CONFIG that closes the log. core.Cluster.Records gives the records.
func Compare(records []commitlog.Record) (Agreed, error) {
	agreed := Agreed{Seen: map[string]int{}}
	if len(records) == 0 {
		return agreed, nil
	}
	st := badger.OpenMemory()
	defer st.Close()
	m := New(records[0].Partition, "")
	for first := 0; first < len(records) && !m.config.GetClosed(); first += recordsPerTxn {
		chunk := records[first:min(first+recordsPerTxn, len(records))]
		err := store.Transact(context.Background(), st, store.ReadWrite, store.Txn.Commit, func(tx store.Txn) error {
			return m.compareChunk(tx, chunk, first, &agreed)
		})
		if err != nil {
			return agreed, err
		}
	}
	if err := store.View(context.Background(), st, m.compareState); err != nil {
		return agreed, fmt.Errorf("at the end: %w", err)
	}
	agreed.Digest = m.Digest()
	return agreed, nil
}

// compareState compares all rows, and the digest in the stored head.
func (m *Machine) compareState(tx store.Txn) error {
	if err := m.otherRows(tx); err != nil {
		return err
	}
	if head, err := meta.ReadHead(tx, m.partition); err != nil || head.Digest != m.Digest() {
		return cmp.Or(err, fmt.Errorf("the same rows, but another digest; the reference has the head %v", m.head))
	}
	return nil
}

// recordsPerTxn keeps a transaction of Compare so short that it does not expire on a busy machine.
const recordsPerTxn = 128

// compareChunk applies and compares records in one transaction. first is how many came before them.
func (m *Machine) compareChunk(tx store.Txn, records []commitlog.Record, first int, agreed *Agreed) error {
	run := meta.NewApplier(tx)
	for i, r := range records {
		record := meta.Decode(r.Body)
		effects, err := run.Apply(meta.Input{Partition: r.Partition, Offset: r.Offset, AppendTime: r.AppendTime, Record: record})
		if err == nil {
			err = m.Follow(r, effects)
		}
		if n := len(m.outcomes) / 1000; err == nil && record.GetBarrier() == nil && (first+i)%(1+10*n*n) == 0 && m.Digest() != effects.Head.Digest {
			err = cmp.Or(m.otherRows(tx), fmt.Errorf("the same rows, but another digest; the reference has the head %v", m.head))
		}
		if err != nil {
			return fmt.Errorf("at offset %d: %w", r.Offset, err)
		}
		agreed.note(effects)
		if m.config.GetClosed() {
			break
		}
	}
	return run.Flush()
}

// Follow applies a record, and returns an error if internal/meta has made something else of it. A node's only
// verdict on a record of the control topic is its digest.
func (m *Machine) Follow(r commitlog.Record, got meta.Effects) error {
	want := m.Apply(r)
	if m.partition == commitlog.Control {
		if m.Digest() != got.Head.Digest {
			return fmt.Errorf("the node has other settings than the reference, which says %+v", want)
		}
		return nil
	}
	decisions := inspect.Decisions(got)
	if want.Void != (got.Void != "") || len(want.Outcomes) != len(decisions) {
		return fmt.Errorf("meta says void %q and decided %d, the reference %+v", got.Void, len(decisions), want)
	}
	if h, w := got.Head, m.head; h.T != w.TUs || h.E != w.EUs || h.Void != w.Void || h.HoldersChangedAt != w.HoldersOffset {
		return fmt.Errorf("meta has the head %+v, the reference %v", h, w)
	}
	for i, d := range decisions {
		if err := sameOutcome(d, want.Outcomes[i]); err != nil {
			return err
		}
	}
	return nil
}

func sameOutcome(d *meta.Decision, w *metapb.TxRow) error {
	s := d.Status
	row := &metapb.TxRow{State: metapb.TxState(s.State), Code: string(s.Code), FailedOp: uint32(s.FailedOp), DecidedOffset: s.DecidedOffset,
		Caller: s.Caller, Shapes: s.Shapes, Results: s.Results, Namespace: d.NS.String(), IdempotencyKey: w.IdempotencyKey}
	if !s.DuplicateOf.IsZero() {
		row.DuplicateOf = s.DuplicateOf.Bytes()
	}
	if !proto.Equal(row, w) {
		return fmt.Errorf("meta decides {%v}, the reference {%v}", row, w)
	}
	return nil
}

// otherRows tells of the first row that is not the same in the store.
func (m *Machine) otherRows(tx store.Txn) error {
	want, got := m.Rows(), map[string][]byte{}
	if err := store.Scan(tx, nil, func(r store.Row) error {
		got[string(r.Key)] = r.Value
		return nil
	}); err != nil {
		return err
	}
	keys := slices.AppendSeq(slices.Collect(maps.Keys(want)), maps.Keys(got))
	slices.Sort(keys)
	for _, key := range keys {
		if key != m.key('h') && !bytes.Equal(got[key], want[key]) {
			return fmt.Errorf("row %q is %x in meta, and %x in the reference", key, got[key], want[key])
		}
	}
	return nil
}

func (a Agreed) note(e meta.Effects) {
	switch {
	case e.Void != "":
		a.Seen[e.Void]++
	case e.Join != nil:
		a.Seen["JOIN"]++
	case e.Config != nil:
		a.Seen["CONFIG"]++
	case e.Grouped != nil:
		a.Seen["GROUP"]++
		a.Seen["void in a GROUP"] += len(e.Grouped) - len(inspect.Decisions(e))
		for _, d := range inspect.Decisions(e) {
			a.note(meta.Effects{Decided: d})
		}
	case e.Decided != nil && e.Decided.Status.State == meta.TxRejected:
		a.Seen[string(e.Decided.Status.Code)]++
	case e.Decided != nil:
		for _, op := range e.Decided.Ops {
			a.Seen[op.Kind.String()]++
		}
	}
}
