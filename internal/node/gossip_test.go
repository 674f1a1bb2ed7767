package node

import (
	"testing"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/wire"
)

// A hint is the newest change that another node has told of, in a time that can be written.
func TestHints(t *testing.T) {
	n := &Node{cfg: Config{Members: []Member{{ID: "n1"}, {ID: "n2"}, {ID: "n3"}}}}
	tell := func(id dsv.NodeID, version uint64, from, offset int64) {
		n.heard.Store(id, &wire.Info{Changes: []*wire.Change{{Namespace: "a", Key: "L", Offset: 99}, {Namespace: "a", Key: "K", Version: version, Live: true, ValidFromUs: from, Offset: offset}}})
	}
	path, err := dsv.ParsePath("a", "K")
	if err != nil {
		t.Fatal(err)
	}
	if _, offset := n.hint(path); offset != -1 {
		t.Error("a hint of nobody")
	}
	tell("n2", 3, 5_000_000, 30)
	tell("n3", 2, 1, 20)
	if f, offset := n.hint(path); f.Version != 3 || f.ValidFrom.Unix() != 5 || !f.ValidTo.IsZero() || !f.FromHint || offset != 30 {
		t.Errorf("%+v at offset %d", f, offset)
	}
	tell("n2", 9, 1<<62, 90)
	if f, _ := n.hint(path); f.Version != 2 {
		t.Errorf("version %d of a lie", f.Version)
	}
}
