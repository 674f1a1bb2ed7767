package node

import (
	"testing"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/config"
	"github.com/dsvault/dsv/internal/wire"
)

// A hint is the newest change that two other nodes tell alike.
func TestHints(t *testing.T) {
	p := &peerMonitor{members: &membership{initial: []config.Member{{ID: "n1"}, {ID: "n2"}, {ID: "n3"}, {ID: "n4"}}}}
	tell := func(id dsv.NodeID, version uint64, from, offset int64) {
		c := &wire.Change{Namespace: "a", Key: "K", Version: version, Live: true, ValidFromUs: from, Offset: offset}
		p.answers.Store(id, &wire.Info{Changes: []*wire.Change{{Namespace: "a", Key: "L", Offset: 99}, c, c}})
	}
	path, err := dsv.ParsePath("a", "K")
	if err != nil {
		t.Fatal(err)
	}
	if _, offset := p.hint(path); offset != -1 {
		t.Error("a hint of nobody")
	}
	tell("n3", 3, 5_000_000, 30)
	if _, offset := p.hint(path); offset != -1 {
		t.Error("a hint of one node")
	}
	tell("n4", 3, 5_000_000, 30)
	for _, at := range []int64{20, 30, 90} {
		tell("n2", 9, 1<<62, at)
		if f, offset := p.hint(path); f.Version != 3 || f.ValidFrom.Unix() != 5 || !f.ValidTo.IsZero() || !f.FromHint || offset != 30 {
			t.Errorf("with a lie at offset %d: %+v at offset %d", at, f, offset)
		}
	}
}
