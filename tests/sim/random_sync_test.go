package sim

import (
	"context"
	"fmt"
	"time"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/node/gateway"
)

// syncClient continues and amends a copy at random nodes, until a write of its own ends that. Each round has a new one.
func (r *run) syncClient(ctx context.Context) {
	l := &lifecycle{run: r, rnd: r.random(96)}
	value := dsv.SecretOf([]byte("c9-0K is secret"))
	version := func(n int64) dsv.Op {
		in := &dsv.ImportedVersion{Version: uint64(n), Last: true, Intervals: []dsv.Interval{{From: dsv.TimeOf(n)}}}
		return dsv.Op{Kind: dsv.OpImport, Value: value, Import: in, SyncMark: "mark"}
	}
	deleted := &dsv.ImportedVersion{Version: 2, Amend: true, Last: true, Intervals: []dsv.Interval{{From: dsv.TimeOf(2), To: dsv.TimeOf(3)}}}
	steps := []struct {
		op      dsv.Op
		refused bool
		live    uint64 // the version that a read finds afterwards
	}{
		{op: version(1), live: 1},
		{op: version(2), live: 2},
		{op: dsv.Op{Kind: dsv.OpImport, Import: deleted, SyncMark: "mark"}},
		{op: dsv.Op{Kind: dsv.OpUndelete}, live: 2},
		{op: version(3), refused: true, live: 2},
	}
	for round := 0; ctx.Err() == nil; round++ {
		p := pathOf("life/copies", fmt.Sprint("K", round))
		for i, step := range steps {
			time.Sleep(time.Duration(l.rnd.IntN(2000)) * time.Millisecond)
			step.op.Key = p.Key
			l.insist(func(c *gateway.Gateway, s *gateway.Session) error {
				_, err := c.Secrets.Write(l.ctx, s, p.NS, step.op, gateway.Meta{IdempotencyKey: fmt.Sprint("sync-", round, "-", i)})
				if step.refused && dsv.CodeOf(err) == dsv.CodeExists {
					return nil
				}
				return err
			})
			l.insist(func(c *gateway.Gateway, s *gateway.Session) error {
				found, err := c.Secrets.Get(l.ctx, s, p, dsv.ReadOptions{})
				if err != nil && dsv.KindOf(err) != dsv.KindNotFound {
					return err
				}
				if found.Version != step.live {
					l.t.Errorf("%s has version %d after step %d, want %d", p, found.Version, i, step.live)
				}
				return nil
			})
		}
		l.done.add("(lifecycle: sync)")
	}
}
