package meta

import (
	"slices"
	"testing"

	"github.com/dsvault/dsv/internal/meta/metapb"
)

func TestADiffNamesTheMountsThatTheBaseLacks(t *testing.T) {
	snapshot := func(mounts ...*metapb.Mount) *metapb.Chunk {
		chunk := new(metapb.Chunk)
		for _, mount := range mounts {
			mount.Version = 2
			value, err := deterministic.Marshal(mount)
			if err != nil {
				t.Fatal(err)
			}
			chunk.Rows = append(chunk.Rows, &metapb.Row{Key: keyOfMount(0, mount), Value: value})
		}
		return chunk
	}
	at := func(path string, revision uint64) *metapb.Mount { return &metapb.Mount{Path: path, Revision: revision} }
	var diff Diff
	diff.AddBase(snapshot(at("same", 1), at("behind", 2), at("ended", 1)))
	got := diff.MissingFromBase(snapshot(at("same", 1), at("behind", 1), at("new", 1), &metapb.Mount{Path: "ended", Revision: 2, Disabled: true}))
	if !slices.Equal(got, []string{"the mount new", "the mount ended"}) {
		t.Error(got)
	}
}
