package coordinator

import (
	"context"
	"slices"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/auth"
	"github.com/dsvault/dsv/internal/lists"
	"github.com/dsvault/dsv/internal/store"
)

// getsAtOnce bounds the reads of one batch that are under way together.
const getsAtOnce = 16

// maxPadded bounds the values of one batch of gets, padded. All that one batch can write fits.
const maxPadded = 2 * dsv.MaxBatchBytes

// Question asks for one version of a secret, as dsv.ReadOptions do.
type Question struct {
	Key     dsv.Key
	Version uint64
	At      time.Time
	Value   bool // the value is wanted too
}

// Answer answers a Question. Err is a 404 or 410.
type Answer struct {
	dsv.Found
	Err error
}

// batchGet reads many secrets as of one point in the order. All must exist.
func (c *Coordinator) batchGet(ctx context.Context, s *Session, ns dsv.Namespace, ops []dsv.Op) (out dsv.BatchResult, err error) {
	asked := lists.Map(ops, func(o dsv.Op) Question { return Question{Key: o.Key, Version: o.Version, Value: true} })
	list, err := c.Read(ctx, s, ns, asked, dsv.Strict)
	if i := slices.IndexFunc(list, func(a Answer) bool { return a.Err != nil }); i >= 0 {
		wipe(list)
		return out, dsv.AtIndex(withOp(list[i].Err, "batch", dsv.Path{NS: ns, Key: ops[i].Key}.String()), i+1)
	}
	for _, a := range list {
		out.Found, out.Position = append(out.Found, a.Found), a.Position
	}
	return out, err
}

// Read answers questions about one namespace as of one point in the order: a snapshot says which
// versions to read. The caller wipes the values.
func (c *Coordinator) Read(ctx context.Context, s *Session, ns dsv.Namespace, asked []Question, how dsv.Consistency) ([]Answer, error) {
	if err := s.Caller.AllowNamespace(auth.Read, ns); err != nil {
		return nil, err
	}
	ctx, cancel := c.deadline(ctx)
	defer cancel()
	p := c.rep.PartitionOf(ns)
	fresh, err := c.waitFresh(ctx, p, how, nil)
	if err != nil {
		return nil, err
	}
	if last := slices.MaxFunc(asked, func(a, b Question) int { return a.At.Compare(b.At) }); !fresh {
		c.moveClock(ctx, dsv.ReadOptions{At: last.At}, p)
	}
	head := c.rep.Head(p) // before the snapshot
	out, size := make([]Answer, len(asked)), 0
	lookup := func(tx store.Txn) (match, error) {
		size = 0
		for i, q := range asked {
			path, o := dsv.Path{NS: ns, Key: q.Key}, dsv.ReadOptions{Version: q.Version, At: q.At}
			m, err := c.version(path, o)(tx)
			if err != nil {
				return match{}, err
			}
			out[i] = Answer{found(path, m.version, q.At), m.err}
			if out[i].NotFinal = notFinal(o, head); q.Value && m.err == nil {
				size += m.version.PaddedSize
			}
		}
		return match{}, nil
	}
	pos, err := c.snapshot(ctx, s, auth.Read, ns, fresh, lookup)
	if dsv.CodeOf(err) == dsv.CodeLogUnavailable && !fresh { // the undecided write may be to a secret that nobody asks for
		if err = c.confirmEach(ctx, s, ns, asked); err == nil {
			pos, err = c.snapshot(ctx, s, auth.Read, ns, true, lookup)
		}
	}
	if err == nil && size > maxPadded {
		err = &dsv.Error{Kind: dsv.KindTooLarge, Code: dsv.CodeTooLarge, Field: "operations", Detail: "ask for more bytes than one batch may have: read fewer at a time"}
	} else if err == nil {
		err = s.Reserve(bytesPerByte * size)
	}
	if err != nil {
		return nil, err
	}
	var group errgroup.Group
	group.SetLimit(getsAtOnce)
	for i, q := range asked {
		if out[i].Position = pos; q.Value && out[i].Err == nil {
			group.Go(func() error { return c.rebuild(ctx, s, dsv.Path{NS: ns, Key: q.Key}, &out[i].Found, i+1) })
		}
	}
	if err := group.Wait(); err != nil {
		wipe(out)
		return nil, err
	}
	return out, nil
}

// confirmEach returns once this node has applied every acknowledged write to the secrets that are asked for.
func (c *Coordinator) confirmEach(ctx context.Context, s *Session, ns dsv.Namespace, asked []Question) error {
	group, ctx := errgroup.WithContext(ctx)
	group.SetLimit(getsAtOnce)
	for _, q := range asked {
		group.Go(func() error {
			_, err := c.read(ctx, &query{share: batchShare, path: dsv.Path{NS: ns, Key: q.Key}, by: s, verb: auth.Read, lookup: func(store.Txn) (match, error) { return match{}, nil }})
			return err
		})
	}
	return group.Wait()
}

// batchShare is the least that each read of a batch takes of the caller's share: a holder takes only so many requests of this node.
const batchShare = maxTransit / 128

// rebuild adds its value to f. index is that of its question, from 1.
func (c *Coordinator) rebuild(ctx context.Context, s *Session, path dsv.Path, f *dsv.Found, index int) error {
	r, err := c.read(ctx, &query{share: batchShare, path: path, by: s, verb: auth.Read, value: true, fresh: true, lookup: c.version(path, dsv.ReadOptions{Version: f.Version})})
	if f.Value = r.value; err == nil {
		return nil
	}
	if dsv.KindOf(err) == dsv.KindGone { // there may be a newer one
		err = &dsv.Error{Kind: dsv.KindUnavailable, Code: dsv.CodeNotReady, Detail: "a version was destroyed while it was read: ask again"}
	}
	return dsv.AtIndex(withOp(err, "batch", path.String()), index)
}

func wipe(list []Answer) {
	for _, a := range list {
		a.Value.Wipe()
	}
}
