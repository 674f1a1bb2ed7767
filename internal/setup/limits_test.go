package setup

import (
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/auth"
	"github.com/dsvault/dsv/internal/coordinator"
	"github.com/dsvault/dsv/internal/meta/metapb"
	"github.com/dsvault/dsv/internal/recovery"
	"github.com/dsvault/dsv/tests/core"
)

func TestRebuildNamesLostLimits(t *testing.T) {
	var as recovery.Node
	var before, after []*metapb.State
	synctest.Test(t, func(t *testing.T) {
		c := core.New(t, core.Options{})
		n := c.Nodes[0]
		as = recovery.Node{ID: "n1", Cluster: c.Config().ClusterID, Author: auth.Operator, Key: slices.Clone(c.Operator)}
		limit := func(namespace string) []*metapb.State {
			change := dsv.LimitsChange{MaxVersions: new(int64(3))}
			_, err := n.Coord.SetLimits(t.Context(), n.Session(), core.Path(namespace, "K").NS, change, coordinator.Meta{})
			c.Must(err)
			time.Sleep(time.Second)
			return rowsOf(n)
		}
		before, after = limit("kept"), limit("lost")
	})
	base, ahead := restarted(t, as, before), restarted(t, as, after)
	b := &rebuild{dir: new(Runner)}
	b.dir.t.Log.Partitions = 1
	chosen := []*reported{base}
	got := b.compare(t.Context(), candidate{same: chosen, witnesses: chosen}, []*reported{base, ahead}, 0).changes
	if want := []string{"the limits of the namespace lost as n1 has them"}; !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
}
