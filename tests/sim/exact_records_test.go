package sim

import (
	"errors"
	"fmt"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/access/auth"
	"github.com/dsvault/dsv/internal/base/hook"
	"github.com/dsvault/dsv/internal/commitlog"
	"github.com/dsvault/dsv/internal/meta"
	"github.com/dsvault/dsv/internal/meta/metapb"
	"github.com/dsvault/dsv/internal/store"
	"github.com/dsvault/dsv/internal/store/state"
	"github.com/dsvault/dsv/tests/kit/inspect"
	"github.com/dsvault/dsv/tests/sim/reference"
)

// records sees each record that any node applies. The first node must decide as the reference machine does, and
// all others must get its digest (I1). A transaction is decided at one offset (I2), and a record touches few rows (I15).
type records struct {
	*run
	logs    map[dsv.Position]*followed // by their first offset
	digests map[dsv.Position][32]byte
	decided map[dsv.TxID]int64
	skipped map[dsv.NodeID]bool // has taken a snapshot in the place of records
}

// followed is one partition of one log.
type followed struct {
	*reference.Machine
	newest dsv.Position
}

// compareEvery is after how many records the reference sums up its state: that takes long. Its verdicts are all compared.
const compareEvery = 32

// watchRecords must come before the first node starts. The function that it returns compares the last states, and looks for orphans.
func (r *run) watchRecords() (end func()) {
	w := &records{r, map[dsv.Position]*followed{}, map[dsv.Position][32]byte{}, map[dsv.TxID]int64{}, map[dsv.NodeID]bool{}}
	hook.Attach(func(h *hook.Handlers) {
		h.SnapshotDropped = func() { w.skipped[thisNode()] = true }
		h.WrapApplyTxn = func(tx any) any { return &counted{Txn: tx.(store.Txn)} }
		h.BeforeRecord = func(tx any, logScope string, rec any) { w.before(tx.(*counted), logScope, rec.(commitlog.Record)) }
		h.AfterRecord = func(tx, rec, effects any) { w.after(tx.(*counted), rec.(commitlog.Record), effects.(meta.Effects)) }
	})
	return func() {
		for _, l := range w.logs {
			w.compare(l)
		}
		for _, s := range r.nodes {
			for p := range dsv.Partition(r.partitions) {
				r.must(s.replica().Database.View(func(tx store.Txn) error { return w.noOrphans(tx, s.id, p) }))
			}
		}
	}
}

// noOrphans holds that each shard of a node belongs to a version that is not destroyed (I6). A node that has skipped
// records cannot tell a refused write from a lost one, and keeps such shards for a month.
func (w *records) noOrphans(tx store.Txn, node dsv.NodeID, p dsv.Partition) error {
	versions, _, err := meta.Versions(tx, p, nil, 1_000_000)
	destroyed := map[string]bool{}
	for _, v := range versions {
		secret, _, _ := meta.LookupSecret(tx, p, v.Path)
		mayHaveMoved := v.CommittedOffset < secret.GetMovedOffset()
		keptForBackups := (v.Trimmed || mayHaveMoved) && !state.Absent(tx, state.KeptKey(p, v.Path, v.Number))
		destroyed[string(v.ShareSet.AppendBinary(nil))] = v.Destroyed && !keptForBackups
	}
	return errors.Join(err, state.EachShardListChunk(tx, p, func(chunk *metapb.Chunk) error {
		for _, row := range chunk.Rows {
			if gone, known := destroyed[string(row.Key)]; gone || !known && !w.skipped[node] {
				return fmt.Errorf("I6: %s keeps a shard of %x; of a destroyed version: %v", node, row.Key, gone)
			}
		}
		return nil
	}))
}

func logOf(rec commitlog.Record) dsv.Position {
	return dsv.Position{Partition: rec.Partition, Offset: rec.Offset - rec.Offset%dsv.LogPlaces}
}

// before starts a reference machine for a log that nobody has read yet, with the state that this node has for it.
func (w *records) before(tx *counted, logScope string, rec commitlog.Record) {
	if w.logs[logOf(rec)] == nil {
		var rows []*metapb.Row
		if store.Scan(tx, nil, func(r store.Row) error {
			if state.InSnapshot(rec.Partition, r.Key) {
				rows = append(rows, &metapb.Row{Key: r.Key, Value: r.Value})
			}
			return nil
		}) != nil {
			return // the record fails too
		}
		if w.logs[logOf(rec)] == nil { // else another node came while this one waited for its store
			l := &followed{reference.New(rec.Partition, logScope), dsv.Position{Offset: -1}}
			if err := l.Load(rows); err != nil {
				w.broken("the reference cannot read the state before %v: %v", logOf(rec), err)
			}
			w.logs[logOf(rec)] = l
		}
	}
	tx.rows = 0
}

func (w *records) after(tx *counted, rec commitlog.Record, got meta.Effects) {
	at := dsv.Position{Partition: rec.Partition, Offset: rec.Offset}
	if rows, most := tx.rows, mostRows(got)+indexRows(rec)+historyRows(rec); rows > most {
		w.broken("I15: %s touches %d rows for the record at %v, and may touch %d", thisNode(), rows, at, most)
	}
	if want, seen := w.digests[at]; seen {
		if want != got.Head.Digest {
			w.broken("I1: %s has another state at %v than a node had before", thisNode(), at)
		}
		return
	}
	if len(inspect.Decisions(got)) > 1 {
		w.done.add("(GROUP decided)")
	}
	for _, d := range inspect.Decisions(got) {
		if first, twice := w.decided[d.Tx]; twice {
			w.broken("I2: the transaction at %v was decided at %d already", at, first)
		}
		w.decided[d.Tx] = at.Offset
	}
	w.done.add("(record judged by the reference)")
	l := w.logs[logOf(rec)]
	w.digests[at], l.newest = got.Head.Digest, at
	if err := l.Follow(rec, got); err != nil {
		w.broken("at %v: %v", at, err)
	}
	if at.Offset%compareEvery == 0 {
		w.compare(l)
	}
}

func (w *records) compare(l *followed) {
	if want, ok := w.digests[l.newest]; ok && want != l.Digest() {
		w.broken("the reference has another digest at %v than the nodes", l.newest)
	}
}

// mostRows depends on what a record asks for, and not on the size of the state. No run is so long that outcomes are forgotten.
func mostRows(e meta.Effects) int {
	most := 16 + 4*len(e.Grouped)
	for _, d := range inspect.Decisions(e) {
		most += 8 * len(keys)
		for i, o := range d.Ops {
			switch {
			case o.RangeDestroyed && meta.HasShards(o.Kind): // a trim, which keeps the shards
				most += 6 + 6*int(min(o.DestroyedThrough-o.DestroyedAfter, 1000))
			case o.RangeDestroyed: // It also takes the kept shards of all earlier versions.
				most += 6 + 5*int(min(o.DestroyedThrough, 1000))
			case o.Kind == metapb.OpKind_DESTROY:
				most += 6 * len(d.Msg.GetOps()[i].GetVersions())
			}
		}
	}
	return most
}

// indexRows is what a setting may touch besides: the index rows of one token, which has five fields with one value, and
// two more reads of that token.
func indexRows(rec commitlog.Record) int {
	if rec.Partition != commitlog.Control || meta.Decode(rec.Body).GetSetting() == nil {
		return 0
	}
	return auth.MaxPrefixes + len(auth.AllVerbs.Names()) + 5 + 2
}

// historyRows is what the history of access adds to a record of the control topic: it reads the item before and after,
// and looks for its own row before it writes that.
func historyRows(rec commitlog.Record) int {
	if rec.Partition != commitlog.Control {
		return 0
	}
	return 4
}

// counted is a transaction that counts the rows that are read, written and deleted.
type counted struct {
	store.Txn
	rows int
}

func (c *counted) Get(key []byte) ([]byte, error) { c.rows++; return c.Txn.Get(key) }
func (c *counted) Put(key, value []byte) error    { c.rows++; return c.Txn.Put(key, value) }
func (c *counted) Delete(key []byte) (int, error) { c.rows++; return c.Txn.Delete(key) }

func (c *counted) Count(prefix []byte) (int, error) {
	n, err := c.Txn.Count(prefix)
	c.rows += n
	return n, err
}

func (c *counted) Scan(prefix []byte, page store.Page) ([]store.Row, bool, error) {
	rows, more, err := c.Txn.Scan(prefix, page)
	c.rows += len(rows)
	return rows, more, err
}
