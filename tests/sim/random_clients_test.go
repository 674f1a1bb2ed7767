package sim

import (
	"context"
	"fmt"
	"math/rand/v2"
	"slices"
	"sync"
	"time"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/base/sleep"
	"github.com/dsvault/dsv/internal/node/gateway"
	"github.com/dsvault/dsv/tests/kit/history"
)

// Few secrets, so that clients meet.
var (
	namespaces = []string{"sim/a", "sim/b", "sim/c"}
	keys       = []string{"A", "B", "C"}
)

func pathOf(ns, key string) dsv.Path {
	p, err := dsv.ParsePath(ns, key)
	if err != nil {
		panic(err)
	}
	return p
}

func pick[T any](rnd *rand.Rand, list []T) T { return list[int(rnd.Float64()*float64(len(list)))] }

// client asks random nodes for random things. What it leaves undecided is settled beside it, in wg.
func (r *run) client(ctx context.Context, id int, wg *sync.WaitGroup) {
	rnd := r.random(uint64(100 + id))
	last := map[dsv.Path]uint64{} // the versions that it has heard of
	for i := 0; ctx.Err() == nil; i++ {
		time.Sleep(time.Duration(rnd.IntN(800_000)) * time.Microsecond)
		name := fmt.Sprintf("c%d-%d", id, i)
		own := rand.New(rand.NewPCG(rnd.Uint64(), 0))
		q, m := request(own, name, last), gateway.Meta{}
		if own.IntN(2) == 0 && q.Writes() {
			m.IdempotencyKey = name
		}
		limit := time.Duration(1+own.IntN(3000)) * time.Millisecond
		if own.IntN(10) == 0 { // it leaves in the middle
			limit /= 100
		}
		at, end := pick(own, *r.asked.Load()), r.history.Begin(q)
		var got reply
		if m.IdempotencyKey != "" && own.IntN(3) == 0 {
			got = r.askTwo(at, pick(own, *r.asked.Load()), time.Duration(own.IntN(20_000))*time.Microsecond, q, m, limit)
		} else {
			got = r.ask(at, q, m, limit)
		}
		for _, w := range got.written {
			last[pathOf(w.Namespace, w.Key)] = w.Version
		}
		r.note(own, at, q, m, got, end, wg)
	}
}

// bursts sends several writes to one node at once, again and again, so that they form groups.
func (r *run) bursts(ctx context.Context, wg *sync.WaitGroup) {
	rnd := r.random(98)
	for i := 0; sleep.For(ctx, time.Duration(rnd.IntN(5000))*time.Millisecond); i++ {
		at := pick(rnd, *r.asked.Load())
		var burst sync.WaitGroup
		for j := range 7 {
			own := rand.New(rand.NewPCG(rnd.Uint64(), 0))
			var q history.Request
			for !q.Writes() {
				q = request(own, fmt.Sprintf("b%d-%d", i, j), nil)
			}
			limit := pick(own, []time.Duration{time.Second, time.Second, time.Duration(own.IntN(30_000)) * time.Microsecond})
			burst.Go(func() {
				end := r.history.Begin(q)
				r.note(own, at, q, gateway.Meta{}, r.ask(at, q, gateway.Meta{}, limit), end, wg)
			})
		}
		burst.Wait()
	}
}

// note ends a request in the history. An unknown outcome is settled first, in wg.
func (r *run) note(
	own *rand.Rand, at *slot, q history.Request, m gateway.Meta, got reply, end func(history.Answer, string), wg *sync.WaitGroup,
) {
	switch {
	case got.answer == history.Maybe && q.Writes():
		wg.Go(func() { end(r.settle(own, q, m, got.operation), string(at.id)+", settled later") })
	case got.answer == history.Nothing || got.answer == history.Maybe:
		r.done.add("(request fails)")
	default:
		end(got.answer, string(at.id))
		r.done.add("(request answered)")
		if q.Writes() { // an old state shows best right after a write
			r.read(pick(own, *r.asked.Load()), history.Request{NS: q.NS, Ops: []dsv.Op{{Kind: dsv.OpGet, Key: q.Ops[0].Key}}}, time.Second)
		}
	}
}

// request draws a list, gets or writes. Each value is new.
func request(rnd *rand.Rand, name string, last map[dsv.Path]uint64) history.Request {
	ns := pick(rnd, namespaces)
	q := history.Request{NS: pathOf(ns, "A").NS}
	n, kind := pick(rnd, []int{1, 1, 1, 1, 2, 3}), rnd.IntN(10)
	if kind == 0 {
		return q
	}
	for _, i := range rnd.Perm(len(keys))[:n] {
		path := pathOf(ns, keys[i])
		o, known := dsv.Op{Kind: dsv.OpGet, Key: path.Key}, last[path]
		some, variant := 1+uint64(rnd.Float64()*float64(known+1)), rnd.IntN(8)
		if kind >= 5 {
			o.Kind = pick(rnd, []dsv.OpKind{dsv.OpPut, dsv.OpPut, dsv.OpPut, dsv.OpPut, dsv.OpUpdate, dsv.OpUpdate, dsv.OpCreate, dsv.OpDelete, dsv.OpUndelete, dsv.OpDestroy})
		}
		switch {
		case o.Kind == dsv.OpGet && variant < 2:
			o.Version = some
		case o.Kind == dsv.OpDestroy && variant == 0:
			o.All = true
		case o.Kind == dsv.OpDestroy:
			o.Versions = []uint64{some}
		case o.Kind == dsv.OpUpdate && variant < 2 && known > 0:
			o.IfVersion = &known
		}
		if o.HasValue() {
			o.Value = dsv.SecretOf([]byte(name + keys[i] + " is secret"))
		}
		q.Ops = append(q.Ops, o)
	}
	return q
}

// reply is what came of one try.
type reply struct {
	answer    history.Answer
	written   []dsv.Written
	operation string // of an unknown outcome
	err       error
}

// ask sends a request to one node.
func (r *run) ask(at *slot, q history.Request, m gateway.Meta, limit time.Duration) (got reply) {
	defer at.enter()()
	n := at.get()
	c, s, ok := r.sessionAt(at)
	if !ok {
		return reply{answer: history.Nothing, err: fmt.Errorf("%s does not serve", at.id)}
	}
	ctx, cancel := context.WithTimeout(r.ctx, limit)
	defer cancel()
	var b dsv.BatchResult
	var names dsv.Names
	switch {
	case len(q.Ops) == 0:
		names, got.err = c.Secrets.List(ctx, s, q.NS, dsv.ListOptions{Deleted: true, Limit: 100})
	case len(q.Ops) > 1:
		b, got.err = c.Secrets.Batch(ctx, s, q.NS, q.Ops, m)
	case q.Writes():
		b.Written = make([]dsv.Written, 1)
		b.Written[0], got.err = c.Secrets.Write(ctx, s, q.NS, q.Ops[0], m)
	default:
		b.Found = make([]dsv.Found, 1)
		b.Found[0], got.err = c.Secrets.Get(ctx, s, dsv.Path{NS: q.NS, Key: q.Ops[0].Key}, dsv.ReadOptions{Version: q.Ops[0].Version})
	}
	if got.err == nil {
		return reply{answer: history.Listed(names.Names...) + history.Wrote(b.Written...) + history.Read(b.Found...), written: b.Written}
	}
	switch e := dsv.AsError(got.err); {
	case e.Code == dsv.CodeExists, e.Code == dsv.CodeNotFound, e.Code == dsv.CodeDestroyed, e.Code == dsv.CodeVersionMismatch:
		got.answer = history.Refused(e.Code)
	case e.Kind == dsv.KindUnknownOutcome:
		got.answer, got.operation = history.Maybe, e.Operation
	case e.Kind == dsv.KindUnavailable, e.Kind == dsv.KindTooMany, e.Kind == dsv.KindDiskFull && (r.fullDisks > 0 || time.Since(r.fullAt) < limit+5*time.Second):
		got.answer = history.Nothing
	case r.enemy != nil && (e.Kind == dsv.KindDenied || e.Kind == dsv.KindUnauthenticated || e.Kind == dsv.KindDiskFull): // see docs/design/threats-nodes.md
		got.answer = history.Nothing
	default:
		if got.answer = history.Maybe; at.get() == n && r.ctx.Err() == nil { // else the process has ended under it
			r.t.Errorf("%s answers %v with %v", at.id, q, got.err)
		}
	}
	return got
}

// askTwo is an impatient client: after a pause it sends a write to a second node too, under the same
// idempotency key. That is one write, so two answers must agree. It returns the reply that tells most.
func (r *run) askTwo(first, second *slot, pause time.Duration, q history.Request, m gateway.Meta, limit time.Duration) reply {
	later := make(chan reply, 1)
	go func() {
		time.Sleep(pause)
		later <- r.ask(second, q, m, limit)
	}()
	a, b := r.ask(first, q, m, limit), <-later
	r.done.add("(write sent twice)")
	switch {
	case b.answer == history.Nothing:
		return a
	case a.answer == history.Nothing, a.answer == history.Maybe:
		return b
	case b.answer != history.Maybe && b.answer != a.answer:
		r.t.Errorf("I8: under one idempotency key %s answers %v with %q, and %s with %q", first.id, q, a.answer, second.id, b.answer)
	}
	return a
}

// read asks one node, and puts the answer into the history.
func (r *run) read(at *slot, q history.Request, limit time.Duration) reply {
	end := r.history.Begin(q)
	got := r.ask(at, q, gateway.Meta{}, limit)
	end(got.answer, string(at.id))
	if got.answer != history.Nothing && got.answer != history.Maybe {
		got.err = nil
		r.done.add("(request answered)")
	}
	return got
}

// settle finds out what came of a write (I8). It sends it again under its idempotency key, or asks
// for its operation.
func (r *run) settle(rnd *rand.Rand, q history.Request, m gateway.Meta, operation string) history.Answer {
	tx, err := dsv.ParseTxID(operation)
	if err != nil && m.IdempotencyKey == "" {
		return history.Maybe
	}
	r.done.add("(unknown outcome settled)")
	for end, wait := time.Now().Add(*length+15*time.Minute), time.Millisecond; r.ctx.Err() == nil; wait = min(4*wait, 3*time.Second) {
		time.Sleep(wait)
		at := pick(rnd, *r.asked.Load())
		if time.Now().After(end) {
			r.t.Errorf("nobody tells what came of %v, operation %s", q, operation)
			break
		}
		if m.IdempotencyKey != "" {
			if got := r.ask(at, q, m, 3*time.Second); got.answer != history.Maybe && got.answer != history.Nothing {
				return got.answer
			}
		} else if c, s, ok := r.sessionAt(at); ok {
			switch out, _ := c.Secrets.Operation(r.ctx, s, tx); out.State {
			case dsv.Committed:
				return history.Wrote(out.Results...)
			case dsv.Rejected:
				hasUpdate := slices.ContainsFunc(q.Ops, func(op dsv.Op) bool { return op.Kind == dsv.OpPut || op.Kind == dsv.OpUpdate })
				if hasUpdate && out.Code == dsv.CodeVersionMismatch { // It may have been overtaken after its caller had left.
					return history.Nothing
				}
				return history.Refused(out.Code)
			case dsv.Expired:
				return history.Nothing
			}
		}
	}
	return history.Maybe
}
