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

func TestRandomLogsOfCopies(t *testing.T) {
	for level, want := range map[format.Level][]any{format.Sync.Since() - 1: {meta.VoidMalformed}, format.Sync.Since(): {amend, bring, dsv.CodeExists}} {
		a := newAuthorAt(1, level)
		a.options = true
		a.syncs = true
		a.write(long.Choose(1000, 10000))
		mustHaveSeen(t, agree(t, a.log).Seen, want...)
	}
}

// syncStep returns what an importer might send, or a purge that makes room for one.
func (a *author) syncStep(key string, s *secret) *metapb.Op {
	if s.syncMark == "" && s.count()+s.revision > 0 && !a.odds(4) {
		return &metapb.Op{Key: key, Kind: purge, KnownVersion: new(s.last())}
	}
	o := &metapb.OpOptions{SyncMark: pick(a, "a", "b")}
	op := &metapb.Op{Key: key, Kind: pick(a, bring, bring, bring, bringDestroyed, amend, amend, amend, destroy, purge, setMetadata), Options: o}
	some := pick(a, s.count(), 1+a.Uint64N(s.count()+1))
	switch op.Kind {
	case destroy:
		op.Versions = []uint64{some}
	case purge:
		op.KnownVersion = new(s.last())
	case setMetadata:
		o.Metadata = a.metadataChange()
	case amend:
		o.Imported = a.imported(s, true)
		o.Imported.Version, o.Imported.Skipped, o.Imported.Last = some, 0, !a.odds(20)
	default:
		o.Imported = a.imported(s, op.Kind == bring)
	}
	for len(op.Digests) < a.config.Q.N && op.Kind == bring {
		op.Digests = append(op.Digests, a.random())
	}
	a.sometimes(10,
		func() { o.SyncMark = pick(a, "", strings.Repeat("m", 65)) },
		func() { o.IfUnchangedSince = new(pick(a, s.changed, s.changed-1)) })
	a.tryOption(op, s)
	return op
}
