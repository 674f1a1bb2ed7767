package rebuild

import (
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/access/auth"
	"github.com/dsvault/dsv/internal/meta/metapb"
	"github.com/dsvault/dsv/internal/node/gateway"
	"github.com/dsvault/dsv/internal/operator/setup"
	"github.com/dsvault/dsv/internal/recovery"
	"github.com/dsvault/dsv/tests/kit/core"
)

func TestRebuildNamesLostLimits(t *testing.T) {
	var as recovery.Client
	var limited, lifted []*metapb.Chunk
	synctest.Test(t, func(t *testing.T) {
		c := core.New(t, core.Options{})
		n := c.Nodes[0]
		as = recovery.Client{ID: "n1", Cluster: c.Config().ClusterID, Author: auth.Operator, Key: slices.Clone(c.Operator)}
		limit := func(namespace string, versions int64) []*metapb.Chunk {
			change := dsv.LimitsChange{MaxVersions: &versions}
			_, err := n.Gateway.Secrets.SetLimits(t.Context(), n.Session(), core.Path(namespace, "K").NS, change, gateway.Meta{})
			c.Must(err)
			time.Sleep(time.Second)
			return rowsOf(n)
		}
		limit("kept", 3)
		limited, lifted = limit("app", 3), limit("app", 0)
	})
	behind, ahead := restarted(t, as, limited), restarted(t, as, lifted)
	b := &rebuild{dir: new(setup.Directory)}
	b.dir.Topology.Log.Partitions = 1
	choose := func(n *reported) losses {
		chosen := []*reported{n}
		return b.compare(t.Context(), candidate{same: chosen, witnesses: chosen}, []*reported{behind, ahead}, 0)
	}
	// A rival makes the rebuild ask for --newest or --trust.
	got := choose(behind)
	if !slices.Equal(got.changes, []string{"a change of the limits of the namespace app"}) || len(got.rivals) != 1 {
		t.Errorf("a max_versions that was removed comes back: %q, with %d rivals", got.changes, len(got.rivals))
	}
	if got := choose(ahead); got.rivals != nil {
		t.Errorf("a node that is merely behind is a rival: %q", got.changes)
	}
}

func TestRebuildNamesLimitsThatWereUnderWay(t *testing.T) {
	b := &rebuild{dir: new(setup.Directory)}
	b.dir.Topology.Log.Partitions = 1
	limits := dsv.Path{NS: core.Path("app", "K").NS}
	staged := &reported{Report: recovery.Report{Undecided: []string{limits.String(), "app:K"}}}
	got := b.undecided([]*reported{staged}, 0, nil)
	if want := []string{"app:K", "the limits of the namespace app"}; !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
}
