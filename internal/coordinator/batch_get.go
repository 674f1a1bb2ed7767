package coordinator

import (
	"context"
	"sync"
	"time"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/auth"
	"github.com/dsvault/dsv/internal/meta"
	"github.com/dsvault/dsv/internal/store"
)

// getsAtOnce bounds the reads of one batch that are under way together.
const getsAtOnce = 16

// maxPadded bounds the values of one batch of gets, padded. All that one batch can write fits.
const maxPadded = 2 * dsv.MaxBatchBytes

// batchGet reads many secrets as of one point in the order: a snapshot says which versions to
// read.
func (c *Coordinator) batchGet(ctx context.Context, s *Session, ns dsv.Namespace, ops []dsv.Op) (dsv.BatchResult, error) {
	ctx, cancel := c.deadline(ctx)
	defer cancel()
	versions := make([]meta.Version, len(ops))
	pos, err := c.snapshot(ctx, ns, s.proof(auth.Read), false, func(tx store.Txn) (match, error) { return c.findVersions(tx, ns, ops, versions) })
	for i := 0; i < len(versions) && err == nil; i++ {
		err = s.hold(bytesPerByte * versions[i].PaddedSize)
	}
	if err != nil {
		return dsv.BatchResult{}, err
	}
	out := dsv.BatchResult{Found: make([]dsv.Found, len(ops)), Position: pos}
	errs := make([]error, len(ops))
	var wg sync.WaitGroup
	slots := make(chan struct{}, getsAtOnce)
	for i, v := range versions {
		slots <- struct{}{}
		wg.Go(func() {
			defer func() { <-slots }()
			path := dsv.Path{NS: ns, Key: ops[i].Key}
			r, err := c.read(ctx, &query{path: path, proof: s.proof(auth.Read), value: true, fresh: true,
				lookup: c.version(path, dsv.ReadOptions{Version: v.Number})})
			if dsv.KindOf(err) == dsv.KindGone && ops[i].Version == 0 { // there may be a newer one
				err = &dsv.Error{Kind: dsv.KindUnavailable, Code: dsv.CodeNotReady, Detail: "a version was destroyed while it was read: ask again"}
			}
			errs[i] = withOp(err, "batch", path.String())
			out.Found[i] = found(path, v, time.Time{})
			out.Found[i].Value, out.Found[i].Position = r.value, pos
		})
	}
	wg.Wait()
	for i, err := range errs {
		if err != nil {
			for _, f := range out.Found {
				f.Value.Wipe()
			}
			return dsv.BatchResult{}, dsv.AtIndex(err, i+1)
		}
	}
	return out, nil
}

// findVersions finds the versions that gets ask for. The match carries only an error: why the
// first failing get cannot be answered.
func (c *Coordinator) findVersions(tx store.Txn, ns dsv.Namespace, ops []dsv.Op, versions []meta.Version) (match, error) {
	size := 0
	for i, o := range ops {
		path := dsv.Path{NS: ns, Key: o.Key}
		m, err := c.version(path, dsv.ReadOptions{Version: o.Version})(tx)
		if err != nil {
			return match{}, err
		}
		if m.err != nil {
			return match{err: dsv.AtIndex(withOp(m.err, "batch", path.String()), i+1)}, nil
		}
		if size += m.version.PaddedSize; size > maxPadded {
			return match{err: &dsv.Error{Kind: dsv.KindTooLarge, Code: dsv.CodeTooLarge, Field: "operations", Detail: "ask for more bytes than one batch may have: read fewer at a time"}}, nil
		}
		versions[i] = m.version
	}
	return match{}, nil
}
