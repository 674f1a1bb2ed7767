package rebuild

import (
	"regexp"
	"slices"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/dsvault/dsv/internal/meta"
	"github.com/dsvault/dsv/internal/meta/metapb"
	"github.com/dsvault/dsv/internal/operator/setup"
	"github.com/dsvault/dsv/tests/kit/core"
)

func TestMovesAreFollowedInTheNewestBackupThatCanBeRead(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := core.New(t, core.Options{})
		write := func(op core.Op) int64 {
			offset := c.Begin("app", op).PrepareAndCommit()
			for _, n := range c.Nodes {
				n.Applied(0, offset)
			}
			return offset
		}
		write(core.Op{Kind: metapb.OpKind_CREATE, Key: "OLD", Value: "v"})
		nodes := []*reported{restoredFrom(t, c, c.Nodes[0])}
		copied := write(core.Op{Kind: metapb.OpKind_CREATE, Key: "NEW", Value: "v"})
		moved := &metapb.OpOptions{IfUnchangedSince: &copied, MovedTo: &metapb.Copy{Namespace: "app", Key: "NEW", Offset: copied}}
		write(core.Op{Kind: metapb.OpKind_PURGE, Key: "OLD", Options: moved})
		write(core.Op{Kind: metapb.OpKind_DESTROY, Key: "NEW", All: true})
		nodes = append(nodes, restoredFrom(t, c, c.Nodes[1]))
		write(core.Op{Kind: metapb.OpKind_CREATE, Key: "LATER", Value: "v"})
		damaged := restoredFrom(t, c, c.Nodes[2])
		damaged.source = blank{}

		said := new(strings.Builder)
		b := rebuildIn(&setup.Directory{Out: said})
		b.dir.Topology.Log.Partitions = 1
		b.trust = []string{"n1", "n2", "n3"}
		c.Must(b.indexDestroys(t.Context(), append(nodes, damaged), c.Config()))
		if !strings.Contains(said.String(), "backup of n3 could not be read") {
			t.Errorf("it does not name the damaged backup:\n%s", said)
		}
		if !b.destroys.ExplicitlyDestroyed(core.Path("app", "OLD"), 1) {
			t.Error("what was destroyed under its new name would come back under the old one")
		}
	})
}

func TestRestoreNamesWhatMayHaveBeenDestroyedAfterAMove(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := core.New(t, core.Options{})
		writeAt := func(asked int64, ns string, ops ...core.Op) int64 {
			h := c.Begin(ns, ops...)
			h.RequestedAt = asked
			offset := h.PrepareAndCommit()
			for _, n := range c.Nodes {
				n.Applied(0, offset)
			}
			return offset
		}
		write := func(ns string, op core.Op) int64 { return writeAt(0, ns, op) }
		put := func(key string) core.Op { return core.Op{Kind: metapb.OpKind_PUT, Key: key, Value: "v"} }
		copyAs := func(key string, asked int64, skipped uint32) int64 {
			in := &metapb.Imported{Version: uint64(skipped) + 1, Skipped: skipped, Last: true, Intervals: []*metapb.Interval{{FromUs: asked}}}
			return write("new", core.Op{Kind: metapb.OpKind_IMPORT, Key: key, Value: "v", Options: &metapb.OpOptions{Imported: in}})
		}
		endMove := func(key string, copied int64) {
			moved := &metapb.OpOptions{IfUnchangedSince: &copied, MovedTo: &metapb.Copy{Namespace: "new", Key: key, Offset: copied}}
			write("old", core.Op{Kind: metapb.OpKind_PURGE, Key: key, Options: moved})
		}
		destroy := func(key string) { write("new", core.Op{Kind: metapb.OpKind_DESTROY, Key: key, Versions: []uint64{1}}) }

		writeAt(1, "old", put("KEPT"), put("PROVEN"), put("UNTRUSTED"), put("TRIMMED"), put("MARKED"), put("UNFINISHED"), put("UNMOVED"))
		writeAt(2, "old", put("RENAMED"))
		nodes := []*reported{restoredFrom(t, c, c.Nodes[0])}
		endMove("KEPT", copyAs("KEPT", 1, 0))
		endMove("PROVEN", copyAs("PROVEN", 1, 0))
		destroy("PROVEN")
		for _, key := range []string{"TRIMMED", "MARKED"} {
			trim := put(key)
			trim.Options = &metapb.OpOptions{Metadata: &metapb.MetadataChange{MaxVersions: new(uint32(1)), MayDestroy: true}}
			writeAt(3, "old", trim)
			endMove(key, copyAs(key, 3, 1))
		}
		destroy("MARKED")
		copyAs("UNFINISHED", 1, 0)
		destroy("UNFINISHED")
		copyAs("OTHER", 2, 0)
		destroy("OTHER")
		endMove("UNTRUSTED", copyAs("UNTRUSTED", 1, 0))
		nodes = append(nodes, restoredFrom(t, c, c.Nodes[1]))
		destroy("UNTRUSTED")
		nodes = append(nodes, restoredFrom(t, c, c.Nodes[2]))

		said := new(strings.Builder)
		b := rebuildIn(&setup.Directory{Out: said})
		b.dir.Topology.Quorum = c.Config().Q
		b.dir.Topology.Log.Partitions = 1
		b.trust = []string{"n1", "n2"}
		c.Must(b.indexDestroys(t.Context(), nodes, c.Config()))
		b.destroyed = [][]meta.DestroyedVersion{b.restorableOf(t.Context(), nodes[:1], nodes, c.Config(), 0).destroyed}
		b.printDoubts(t.Context(), [][]*reported{nodes[:1]})
		var named []string
		for _, m := range regexp.MustCompile(`version 1 of old:(\w+) comes back.* new:(\w+)`).FindAllStringSubmatch(said.String(), -1) {
			named = append(named, m[1]+" "+m[2])
		}
		if want := []string{"RENAMED OTHER", "TRIMMED TRIMMED", "UNFINISHED UNFINISHED", "UNTRUSTED UNTRUSTED"}; !slices.Equal(named, want) {
			t.Errorf("it names %q, want %q:\n%s", named, want, said)
		}
		var stay []string
		for _, v := range b.destroyed[0] {
			stay = append(stay, v.Path.Key.String())
		}
		if want := []string{"MARKED", "PROVEN"}; !slices.Equal(stay, want) {
			t.Errorf("%q stay destroyed, want %q", stay, want)
		}
	})
}
