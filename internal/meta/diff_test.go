package meta

import (
	"testing"

	"google.golang.org/protobuf/proto"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/meta/metapb"
)

// The brokers choose the times of records. So equal times must not hide that a snapshot lacks a delete or a destroy.
func TestDiffAtEqualTimes(t *testing.T) {
	path, err := dsv.ParsePath("app", "K")
	if err != nil {
		t.Fatal(err)
	}
	snapshot := func(deletedBy string, all *metapb.Destruction) *metapb.Chunk {
		row, _ := proto.Marshal(&metapb.VersionRow{Interval: &metapb.Interval{FromUs: 1, ToUs: 2, DeletedBy: deletedBy}, DestructionOfAll: all})
		return &metapb.Chunk{Rows: []*metapb.Row{{Key: versionKey(0, path, 1), Value: row}}}
	}
	replaced, deleted, destroyed := snapshot("", nil), snapshot("a", nil), snapshot("a", &metapb.Destruction{By: "a"})
	for i, c := range []struct {
		base, own *metapb.Chunk
		lacks     bool
	}{{replaced, deleted, true}, {deleted, destroyed, true}, {destroyed, deleted, false}} {
		var d Diff
		if d.AddBase(c.base); (d.MissingFromBase(c.own) != nil) != c.lacks {
			t.Errorf("case %d: lacks is not %v", i, c.lacks)
		}
	}
}
