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
	state := func(deletedBy string, all *metapb.Destruction) *metapb.State {
		row, _ := proto.Marshal(&metapb.VersionRow{Interval: &metapb.Interval{FromUs: 1, ToUs: 2, DeletedBy: deletedBy}, DestructionOfAll: all})
		return &metapb.State{Rows: []*metapb.Row{{Key: versionKey(0, path, 1), Value: row}}}
	}
	replaced, deleted, destroyed := state("", nil), state("a", nil), state("a", &metapb.Destruction{By: "a"})
	for i, c := range []struct {
		base, own *metapb.State
		lacks     bool
	}{{replaced, deleted, true}, {deleted, destroyed, true}, {destroyed, deleted, false}} {
		var d Diff
		if d.Base(c.base); (d.Lacks(c.own) != nil) != c.lacks {
			t.Errorf("case %d: lacks is not %v", i, c.lacks)
		}
	}
}
