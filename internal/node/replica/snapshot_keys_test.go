package replica_test

import (
	"testing"

	"google.golang.org/protobuf/proto"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/access/control"
	"github.com/dsvault/dsv/internal/commitlog"
	"github.com/dsvault/dsv/internal/meta"
	"github.com/dsvault/dsv/internal/meta/metapb"
	"github.com/dsvault/dsv/internal/store"
	"github.com/dsvault/dsv/internal/store/state"
	"github.com/dsvault/dsv/tests/kit/core"
)

// Nodes take a snapshot as it is. So whoever sends it to dsvctl puts no keys into it that nobody signed.
func TestKeysInASnapshot(t *testing.T) {
	c := core.New(t, core.Options{Nodes: 4, Quorum: dsv.Quorum{K: 2, N: 4, W: 3}})
	n := c.Nodes[0]
	now := c.Config()
	tx, err := n.Store.Begin(t.Context(), store.ReadOnly)
	c.Must(err)
	configs, err := control.Configs(tx)
	c.Must(err)
	good := func(p dsv.Partition) (tokens []string) {
		sums, err := state.SnapshotSums(tx, p, state.NoPause)
		c.Must(err)
		c.Must(state.EachChunk(tx, p, sums, func(chunk *metapb.Chunk) error {
			ids, err := state.ValidateChunk(p, chunk, configs, now, now.Generation+1)
			tokens = append(tokens, ids...)
			return err
		}))
		return tokens
	}
	if good(0); len(good(commitlog.Control)) == 0 {
		t.Error("it has no token")
	}
	c.Must(tx.Abort())

	later := now
	later.Removed = []dsv.NodeID{"gone"}
	b, err := proto.Marshal(&metapb.StoresRow{Stores: []*metapb.StoreEntry{{Node: "gone"}}})
	c.Must(err)
	if _, err := state.ValidateChunk(0, &metapb.Chunk{Rows: []*metapb.Row{{Key: append(meta.Prefix(0), 'j'), Value: b}}}, configs, later, later.Generation+1); err != nil {
		t.Errorf("the store of a member that was removed: %v", err)
	}

	chunks := map[string]*metapb.Chunk{}
	mine := now
	mine.Operators = [][]byte{make([]byte, 32)}
	pb, err := mine.Sign(c.Operator, now)
	c.Must(err)
	conf := func(m proto.Message) []byte {
		b, err := proto.Marshal(m)
		c.Must(err)
		return b
	}
	row := conf(&metapb.ConfigRow{ClusterId: now.ClusterID, Document: pb.Document})
	put := func(name string, key string, value []byte) {
		chunks[name] = &metapb.Chunk{Rows: []*metapb.Row{{Key: []byte(key), Value: value}}}
	}
	put("the operator's keys", string(meta.Prefix(commitlog.Control))+"c", row)
	put("a chain", "rc\x00\x00\x00\x00\x00\x00\x00\x09", conf(pb))
	put("a token under another id", "dtoken:0123456789abcdef", conf(&metapb.Token{Id: c.Admin.ID}))
	put("a token that no id names", "dtoken:x", conf(&metapb.Token{Id: "x"}))
	for name, chunk := range chunks {
		if _, err := state.ValidateChunk(commitlog.Control, chunk, configs, now, now.Generation+1); err == nil {
			t.Errorf("%s: taken", name)
		}
	}
	for name, r := range map[string]*metapb.Row{
		"the members' keys":      {Key: append(meta.Prefix(0), 'c'), Value: row},
		"a store of no member":   {Key: append(meta.Prefix(0), 'j'), Value: conf(&metapb.StoresRow{Stores: []*metapb.StoreEntry{{Node: "zz"}}})},
		"stores that are no row": {Key: append(meta.Prefix(0), 'j'), Value: []byte("x")},
	} {
		if _, err := state.ValidateChunk(0, &metapb.Chunk{Rows: []*metapb.Row{r}}, configs, now, now.Generation+1); err == nil {
			t.Errorf("%s: taken", name)
		}
	}
}
