package membership

import (
	"fmt"
	"os"
	"strings"
	"testing"

	"github.com/dsvault/dsv/internal/config"
	"github.com/dsvault/dsv/internal/meta"
	"github.com/dsvault/dsv/internal/operator/setup"
	"github.com/dsvault/dsv/internal/operator/setup/setuptest"
	"github.com/dsvault/dsv/internal/protocol/placement"
)

func TestLearnersStayApart(t *testing.T) {
	top := setuptest.Zoned("3+3+3")
	setuptest.Must(t, top.Check())
	now := meta.Config{Q: top.Quorum, Partitions: 12, Holders: top.Zones.Spread(top.Members(), top.Quorum.N, 12)}
	for _, id := range top.Members() {
		now = now.AddMember(id, nil)
	}
	for _, old := range now.Members {
		next, _, err := plan(now, Change{Old: old}, top.Zones)
		setuptest.Must(t, err)
		after := next.RemoveMember(old)
		layout := placement.Layout{Quorum: after.Q, Nodes: after.Members, Holders: after.Holders, Keepers: top.Keepers, Zones: top.Zones}
		for _, d := range layout.Assess(placement.Faults{}) {
			if d.Shards != 2 {
				t.Errorf("without %s: %+v", old, d)
			}
		}
	}
}

func TestMembersOfAClusterThatNamesItsZonesLater(t *testing.T) {
	l := setuptest.Begin(t)
	setuptest.Init(t, setup.Options{Dir: l.Dir})
	expect := func(ch Change, want string) {
		t.Helper()
		var out strings.Builder
		err := changeMembers(t.Context(), l.Dir, l.OperatorKey(1), ch, &out)
		if got := fmt.Sprint(&out, "error: ", err); !strings.Contains(got, want) {
			t.Fatalf("%q is missing in:\n%s", want, got)
		}
	}
	n6 := setup.Node{ID: "n6", Host: "127.0.0.1", Ports: setup.Ports{API: 7600}}
	expect(Change{New: n6, Zone: "a"}, "needs zones in")
	text, err := os.ReadFile(l.Topology())
	setuptest.Must(t, err)
	text = append(text, "zones: {a: [n1, k1], b: [n2, k2], c: [n3, k3], d: [n4], e: [n5]}\n"...)
	setuptest.Must(t, os.WriteFile(l.Topology(), text, 0o600))

	expect(Change{New: n6}, "the cluster has the zones a, b, c, d, e")
	expect(Change{Old: "n5", New: n6, Zone: "a", Dry: true}, "WARNING: zone a (n1, n6, k1): its loss stops writes, and can destroy")
	expect(Change{New: n6, Zone: "f"}, "error: <nil>")
	expect(Change{New: n6}, "error: <nil>")
	expect(Change{New: n6, Zone: "a"}, "which has n6 in f")
	if c, err := config.Load(l.NodeConfig("n6"), nil); err != nil || c.Zones.Of("n6") != "f" {
		t.Errorf("the file of n6 has the zones %v: %v", c.Zones, err)
	}
	expect(Change{Old: "n6"}, "error: <nil>")
	if zones := setuptest.Stored(t, l).Zones; len(zones) != 5 {
		t.Errorf("after the removal: %v", zones)
	}
}
