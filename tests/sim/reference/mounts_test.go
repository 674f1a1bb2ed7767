package reference

import (
	"strings"
	"testing"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/format"
	"github.com/dsvault/dsv/internal/meta"
	"github.com/dsvault/dsv/internal/meta/metapb"
	"github.com/dsvault/dsv/tests/kit/long"
)

func TestRandomMounts(t *testing.T) {
	for _, level := range []format.Level{format.Mounts.Since(), format.PlainValues.Since()} {
		a := newAuthorAt(1, level)
		a.writeMounts(long.Choose(300, 3000))
		mustHaveSeen(t, agree(t, a.log).Seen,
			setMount, meta.VoidMalformed, dsv.CodeExists, dsv.CodeNotFound, dsv.CodeRevisionMismatch, dsv.CodeVersionMismatch)
	}
}

func TestMountsAreVoidBelowTheirLevel(t *testing.T) {
	a := newAuthorAt(1, format.Mounts.Since()-1)
	a.writeMounts(30)
	mustHaveSeen(t, agree(t, a.log).Seen, meta.VoidMalformed)
	if len(a.m.mounts) > 0 {
		t.Errorf("there are the mounts %v", a.m.mounts)
	}
}

func (a *author) writeMounts(count int) {
	for range count {
		p := a.prepare()
		path := p.Namespace + pick(a, "", "/a", "/a/b", "/a-b", "/database")
		mount := &metapb.Mount{Path: path, Revision: a.m.mounts[path].GetRevision() + 1, Version: 1 + a.Int64N(2), Disabled: a.odds(3)}
		op := &metapb.Op{Kind: setMount, Options: &metapb.OpOptions{Mount: mount}}
		p.Ops, p.Checks, p.IdempotencyKey = []*metapb.Op{op}, nil, ""
		a.sometimes(8, func() { mount.Revision-- })
		a.sometimes(8, func() { mount.PlainValues = new(a.odds(2)) })
		a.sometimes(20,
			func() { mount.Path = pick(a, path+"/data", path+"/", "other/a", "") },
			func() { mount.Version = pick[int64](a, 0, 3) },
			func() { mount.Description = strings.Repeat("d", pick(a, 1024, 1025)) },
			func() { mount.DefaultLeaseS, mount.MaxLeaseS = a.Int64N(4)-1, a.Int64N(4)-1 },
			func() { op.Key = "K" },
			func() { op.Options = nil },
			func() { op.Kind, op.Key = remove, "K" })
		a.commit(p)
	}
}
