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
	if _, _, _, _, _, ok := (hints{n}).Newest(path); ok {
		t.Error("a hint of nobody")
	}
	tell("n2", 3, 5_000_000, 30)
	tell("n3", 2, 1, 20)
	if v, live, from, to, offset, ok := (hints{n}).Newest(path); !ok || v != 3 || !live || from.Unix() != 5 || !to.IsZero() || offset != 30 {
		t.Errorf("version %d, live %v, from %v to %v, offset %d, %v", v, live, from, to, offset, ok)
	}
	tell("n2", 9, 1<<62, 90)
	if v, _, _, _, _, _ := (hints{n}).Newest(path); v != 2 {
		t.Errorf("version %d of a lie", v)
	}
}
