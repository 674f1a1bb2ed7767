package recovery_test

import (
	"errors"
	"fmt"
	"log/slog"
	"testing"
	"testing/synctest"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/commitlog"
	"github.com/dsvault/dsv/internal/meta"
	"github.com/dsvault/dsv/internal/meta/metapb"
	"github.com/dsvault/dsv/internal/recovery"
	"github.com/dsvault/dsv/internal/store"
	"github.com/dsvault/dsv/internal/store/badger"
	"github.com/dsvault/dsv/internal/store/state"
	"github.com/dsvault/dsv/tests/kit/core"
)

func checkpointRow(n *core.Node) (row *metapb.CheckpointRow) {
	n.View(func(tx store.Txn) (err error) { row, err = meta.ReadCheckpoint(tx, 0); return err })
	return row
}

// One late CONFIRM of an older MARK must not hide the snapshot that members write after a change of members.
func TestALateConfirmHidesNoSnapshot(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := core.New(t, core.Options{Nodes: 6, NonMembers: 1, Repair: true, KeepLog: 168 * time.Hour})
		n1, n2, n4, h, n6 := c.Nodes[0], c.Nodes[1], c.Nodes[3], c.Nodes[4], c.Nodes[5]
		write(c, "K", "v", c.Nodes[:5]...)
		time.Sleep(2 * time.Second)
		n4.Stop() // a restart
		h.Stop()  // stands for: he keeps his CONFIRM
		c.Must(n1.Rep.Appender.Append(0, n1.Mark(0, -1), nil))
		time.Sleep(time.Second)
		a := checkpointRow(n1).GetComplete()
		n4.Start()
		n4.Ready()
		h.Start()
		h.Ready()
		c.Must(c.OpenLog("tool", dsv.NewIncarnation()).Trim(ctx, 0, a)) // as the nodes do after log.keep
		time.Sleep(5 * time.Second)
		n2.Stop() // dies: member replace n2 n6 --gone
		next, _, err := c.ConfigWithMember(n6).AssignLearners(n2.ID, n6.ID)
		c.Must(err)
		c.ActivateConfig(next.RemoveMember(n2.ID), commitlog.Control, 0)
		n4.Stop()
		h.Stop()
		m0 := c.Append(0, h.Mark(0, checkpointRow(n1).GetMark()))
		time.Sleep(200 * time.Millisecond)
		row := checkpointRow(n1)
		sum := row.GetConfirmed()[0].GetSum()
		n4.Start()
		n4.Ready()
		h.Start()
		h.Ready()
		c.DelayLog(4, 20*time.Millisecond) // so that time passes between the last CONFIRM and the chunks
		c.Must(h.Rep.Appender.Append(0, h.Mark(0, m0), nil))
		for end := time.Now().Add(time.Minute); len(checkpointRow(n1).GetNextSum()) == 0; time.Sleep(time.Millisecond) {
			if time.Now().After(end) {
				t.Fatal("the state is not confirmed")
			}
		}
		// His last act; from here on he follows the protocol.
		c.Append(0, &metapb.Record{Body: &metapb.Record_Confirm{Confirm: h.Confirm(0, m0, sum)}})
		for range 10 {
			write(c, "K", fmt.Sprint(time.Now()), n1)
			time.Sleep(8 * time.Second)
		}
		st := badger.OpenMemory()
		defer st.Close()
		_, err = recovery.Follow(ctx, st, logConfig(c), slog.New(slog.DiscardHandler))
		if err != nil {
			t.Errorf("the new member cannot begin: %v", err)
		}
	})
}

// Under the keys of k members, empty disks have confirmed the snapshot of a fork. A node that has versions must not
// take it.
func TestACheckpointThatLacksVersionsIsRefused(t *testing.T) {
	for _, lacks := range []bool{true, false} {
		synctest.Test(t, func(t *testing.T) {
			c := core.New(t, core.Options{})
			n := c.Nodes[0]
			var chunks []*metapb.Chunk
			var sum []byte
			copySnapshot := func() {
				n.View(func(tx store.Txn) error {
					sums, err := state.SnapshotSums(tx, 0, state.NoPause)
					c.Must(err)
					chunks, sum = nil, sums[0]
					return state.EachChunk(tx, 0, sums, func(chunk *metapb.Chunk) error { chunks = append(chunks, proto.CloneOf(chunk)); return nil })
				})
			}
			copySnapshot()
			write(c, "K", "v", c.Nodes...)
			if time.Sleep(time.Second); !lacks {
				copySnapshot()
			}
			for _, n := range c.Nodes {
				n.Stop()
			}
			c.AppendBarrier(0)
			offset := c.AppendBarrier(0)
			for _, member := range c.Nodes[:3] {
				c.Append(0, &metapb.Record{Body: &metapb.Record_Confirm{Confirm: member.Confirm(0, offset, sum)}})
			}
			for _, chunk := range chunks {
				c.Append(0, &metapb.Record{Body: &metapb.Record_Chunk{Chunk: chunk}})
			}
			c.Must(c.OpenLog("tool", dsv.NewIncarnation()).Trim(ctx, 0, offset))
			if _, err := recovery.NeedsCheckpoint(ctx, n.Store, logConfig(c)); lacks != errors.Is(err, recovery.ErrNoSnapshot) || !lacks && err != nil {
				t.Errorf("the state lacks a version: %v; %v", lacks, err)
			}
		})
	}
}
