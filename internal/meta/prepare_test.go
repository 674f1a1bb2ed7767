package meta

import (
	"fmt"
	"strings"
	"testing"

	"github.com/dsvault/dsv/internal/meta/metapb"
)

func TestPrepareIsVoidForItsContent(t *testing.T) {
	type edit = func(w *world, p *metapb.Prepare)
	ops := func(n int) edit {
		return func(w *world, p *metapb.Prepare) {
			p.Ops = nil
			for i := range n {
				p.Ops = append(p.Ops, w.op(metapb.OpKind_DELETE, fmt.Sprintf("K%d", i)))
			}
		}
	}
	op := func(kind metapb.OpKind, change ...func(*metapb.Op)) edit {
		return func(w *world, p *metapb.Prepare) { p.Ops = []*metapb.Op{w.op(kind, "A", change...)} }
	}
	digests := func(n, size int) func(*metapb.Op) {
		return func(o *metapb.Op) {
			o.Digests = nil
			for range n {
				o.Digests = append(o.Digests, make([]byte, size))
			}
		}
	}
	many := make([]uint64, MaxDestroyed+1)
	for i := range many {
		many[i] = uint64(i + 1)
	}
	for name, c := range map[string]struct {
		void string
		edit edit
	}{
		"no op":             {VoidOps, ops(0)},
		"256 ops":           {"", ops(256)},
		"257 ops":           {VoidOps, ops(257)},
		"double key":        {VoidDoubleKey, func(w *world, p *metapb.Prepare) { ops(3)(w, p); p.Ops[2].Key = p.Ops[0].Key }},
		"txid short":        {VoidMalformed, func(_ *world, p *metapb.Prepare) { p.Txid = p.Txid[:25] }},
		"txid elsewhere":    {VoidPartition, func(_ *world, p *metapb.Prepare) { p.Txid[1] = 1 }},
		"namespace":         {VoidMalformed, func(_ *world, p *metapb.Prepare) { p.Namespace = "team//app" }},
		"no namespace":      {VoidMalformed, func(_ *world, p *metapb.Prepare) { p.Namespace = "" }},
		"gateway":           {VoidMalformed, func(_ *world, p *metapb.Prepare) { p.Gateway = "N1" }},
		"caller too long":   {VoidMalformed, func(_ *world, p *metapb.Prepare) { p.Caller = strings.Repeat("x", MaxCaller+1) }},
		"request too long":  {VoidMalformed, func(_ *world, p *metapb.Prepare) { p.RequestId = strings.Repeat("x", MaxRequestID+1) }},
		"idem key 128":      {"", func(_ *world, p *metapb.Prepare) { p.IdempotencyKey = strings.Repeat("x", 128) }},
		"idem key too long": {VoidMalformed, func(_ *world, p *metapb.Prepare) { p.IdempotencyKey = strings.Repeat("x", 129) }},
		"key":               {VoidMalformed, op(create, func(o *metapb.Op) { o.Key = ".A" })},
		"key with a NUL":    {VoidMalformed, op(create, func(o *metapb.Op) { o.Key = "A\x00B" })},
		"no kind":           {VoidMalformed, op(0)},
		"unknown kind":      {VoidMalformed, op(99)},
		"keep of a delete":  {VoidMalformed, op(keep, keeping(1), func(o *metapb.Op) { o.RequestedKind = del })},
		"create kept":       {VoidMalformed, op(create, keeping(1))},
		"digest missing":    {VoidDigests, op(create, digests(4, 32))},
		"digest too many":   {VoidDigests, op(create, digests(6, 32))},
		"digest short":      {VoidDigests, op(create, digests(5, 31))},
		"no digests":        {VoidDigests, op(create, digests(0, 0))},
		"mark with digests": {VoidDigests, op(del, digests(5, 32))},
		"destroy nothing":   {VoidMalformed, op(destroy)},
		"destroy both":      {VoidMalformed, op(destroy, all, named(1))},
		"destroy unsorted":  {VoidMalformed, op(destroy, named(2, 1))},
		"destroy doubled":   {VoidMalformed, op(destroy, named(2, 2))},
		"destroy too many":  {VoidMalformed, op(destroy, named(many...))},
		"destroy most":      {"", op(destroy, named(many[1:]...))},
		"create all":        {VoidMalformed, op(create, all)},
		"delete versions":   {VoidMalformed, op(del, named(1))},
		"fine":              {"", op(create)},
	} {
		t.Run(name, func(t *testing.T) {
			w := newWorld(t)
			id := w.txid()
			if c.edit(w, w.prepare(id, []*metapb.Op{w.op(metapb.OpKind_CREATE, "A")})); c.void != "" {
				w.voided(c.void, w.commitOf(id))
			} else if eff := w.do(w.commitOf(id)); eff.Void != "" || eff.Decided == nil {
				t.Fatalf("void: %q", eff.Void)
			}
		})
	}
}

func TestPrepareOfANamespaceElsewhereIsVoid(t *testing.T) {
	w := bareWorld(t)
	w.cfg.Partitions, w.p = 8, PartitionOf(ns(testNS), 8)
	w.do(first(&w.cfg))
	ops := []*metapb.Op{w.op(metapb.OpKind_CREATE, "A")}
	other := ""
	for i := 0; other == ""; i++ {
		if s := fmt.Sprintf("ns%d", i); PartitionOf(ns(s), 8) != w.p {
			other = s
		}
	}
	for i, m := range w.cfg.Members {
		w.do(w.join(m, 1, i+1))
	}
	w.voided(VoidPartition, w.commitOf(w.begin(ops, func(p *metapb.Prepare) { p.Namespace = other })))
	w.end(w.begin(ops))
	w.p = 1 - w.p&1
	elsewhere := w.begin(ops)
	w.p = PartitionOf(ns(testNS), 8)
	w.voided(VoidPartition, w.commitOf(elsewhere))
}
