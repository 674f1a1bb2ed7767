package main

import (
	"context"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/client"
	"github.com/dsvault/dsv/internal/dotenv"
)

// parallel bounds the requests under way at a time.
const parallel = 8

// each runs f for 0 to n-1, a few at a time, waits for all of them and returns
// the first error; after an error no more are begun.
func each(n int, f func(i int) error) error {
	g, failed := errgroup.WithContext(context.Background())
	g.SetLimit(parallel)
	for i := range n {
		g.Go(func() error {
			if failed.Err() != nil {
				return nil
			}
			return f(i)
		})
	}
	return g.Wait()
}

// want is one secret that references name, once per version or instant.
type want struct {
	ref   dotenv.Ref // the first that names it
	path  dsv.Path
	found dsv.Found
	err   error // why there is no such, as the server says it
}

func (w *want) id() string { return wantID(w.path, w.ref) }

func wantID(p dsv.Path, r dotenv.Ref) string {
	r.NS = p.NS
	return r.ID()
}

// wants are the secrets that e refers to, but for those it stores itself.
func (e *envFile) wants(stored map[string]dsv.Secret) []*want {
	seen := map[string]bool{}
	var out []*want
	for _, r := range e.file.References() {
		p := e.path(r)
		id := wantID(p, r)
		if _, own := stored[id]; r.Kind != dotenv.Secret || own || seen[id] {
			continue
		}
		seen[id] = true
		out = append(out, &want{ref: r, path: p})
	}
	return out
}

// settled reports whether err is an answer about one secret and not about the
// server, the network or the whole request.
func settled(err error) bool {
	switch dsv.KindOf(err) {
	case dsv.KindNotFound, dsv.KindGone, dsv.KindDenied:
		return dsv.CodeOf(err) != client.CodeUnreachable
	}
	return false
}

// look asks for the existence of all wants.
func look(ctx context.Context, c *client.Client, list []*want) error {
	return each(len(list), func(i int) error {
		w := list[i]
		var err error
		w.found, err = c.Head(ctx, w.path, &dsv.ReadOptions{Version: w.ref.Version, At: w.ref.At})
		return w.settle(err)
	})
}

func (w *want) settle(err error) error {
	if err != nil && settled(err) {
		w.err, err = err, nil
	}
	return err
}

// fetch reads the values of all wants: one strict batch per namespace (more
// where one name is asked for in several versions, or where there are more
// than 256), and a single read for each secret that is asked for by time. All secrets are read singly
// if how is set, or while the log is unavailable: only a batch needs the log.
func fetch(ctx context.Context, c *client.Client, list []*want, how dsv.Consistency) error {
	batches, single := batchesOf(list)
	if how != "" {
		batches, single = nil, list
	}
	for _, b := range batches {
		ops := make([]dsv.Op, len(b))
		for i, w := range b {
			ops[i] = dsv.Op{Kind: dsv.OpGet, Key: w.path.Key, Version: w.ref.Version}
		}
		r, err := readBatch(ctx, c, b[0].path.NS, ops)
		switch {
		case err == nil:
			for i, w := range b {
				w.found = r.Found[i]
			}
		case settled(err), // it names the first fault only: ask for each
			dsv.CodeOf(err) == dsv.CodeLogUnavailable:
			single = append(single, b...)
		default:
			return err
		}
	}
	return each(len(single), func(i int) error {
		w := single[i]
		var err error
		w.found, err = c.Get(ctx, w.path, &dsv.ReadOptions{Version: w.ref.Version, At: w.ref.At, Consistency: how})
		return w.settle(err)
	})
}

// logPatience is how long a batch is repeated while the log is away.
const logPatience = 2 * time.Second

func readBatch(ctx context.Context, c *client.Client, ns dsv.Namespace, ops []dsv.Op) (dsv.BatchResult, error) {
	short, cancel := context.WithTimeout(ctx, logPatience)
	defer cancel()
	r, err := c.Batch(short, ns, ops, nil)
	if err != nil && dsv.CodeOf(err) != dsv.CodeLogUnavailable && short.Err() != nil && ctx.Err() == nil {
		return c.Batch(ctx, ns, ops, nil)
	}
	return r, err
}

// batchesOf splits wants into batches of one namespace each, without a name
// twice, and those that no batch takes.
func batchesOf(list []*want) (batches [][]*want, single []*want) {
	open := map[dsv.Namespace][]int{} // batches of a namespace
	held := map[int]map[dsv.Key]bool{}
	for _, w := range list {
		if !w.ref.At.IsZero() {
			single = append(single, w)
			continue
		}
		at := -1
		for _, i := range open[w.path.NS] {
			if len(batches[i]) < dsv.MaxBatchOps && !held[i][w.path.Key] {
				at = i
				break
			}
		}
		if at < 0 {
			at = len(batches)
			batches = append(batches, nil)
			open[w.path.NS] = append(open[w.path.NS], at)
			held[at] = map[dsv.Key]bool{}
		}
		batches[at] = append(batches[at], w)
		held[at][w.path.Key] = true
	}
	return batches, single
}

// lookup finds the values of references in known, which is by wantID.
func (e *envFile) lookup(known map[string]dsv.Secret) func(dotenv.Ref) (dsv.Secret, bool) {
	return func(r dotenv.Ref) (dsv.Secret, bool) {
		v, ok := known[wantID(e.path(r), r)]
		return v, ok
	}
}

// faultsOf lists a fault for every reference that has no value.
func (e *envFile) faultsOf(list []*want) []dsv.Fault {
	bad := map[string]error{}
	for _, w := range list {
		if w.err != nil {
			bad[w.id()] = w.err
		}
	}
	var out []dsv.Fault
	for _, r := range e.file.References() {
		if err := bad[wantID(e.path(r), r)]; err != nil && r.Kind == dotenv.Secret {
			out = append(out, dsv.Fault{Line: r.Line, Name: r.String(), Code: dsv.CodeOf(err), Detail: trouble(err, e.path(r).NS)})
		}
	}
	return out
}

func trouble(err error, ns dsv.Namespace) string {
	switch dsv.KindOf(err) {
	case dsv.KindNotFound:
		return "does not exist in " + ns.String()
	case dsv.KindGone:
		return "was destroyed"
	}
	return "may not be read in " + ns.String() + " by this caller"
}
