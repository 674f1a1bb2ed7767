package setup

import (
	"encoding/base64"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/config"
	"github.com/dsvault/dsv/internal/meta"
	"github.com/dsvault/dsv/internal/placement"
	"github.com/dsvault/dsv/internal/recovery"
)

// zoned returns a topology with so many nodes in each zone, like "2+2+1". Neighbours by name share a zone.
func zoned(sizes string) Topology {
	t := topology("127.0.0.1:1")
	t.Nodes = nil
	t.Log.Partitions = 12
	for zone, size := range strings.Split(sizes, "+") {
		for range size[0] - '0' {
			id := dsv.NodeID(fmt.Sprint("n", len(t.Nodes)+1))
			t.Nodes = append(t.Nodes, Node{ID: id, Host: "127.0.0.1", Ports: Ports{API: 8000 + 10*len(t.Nodes)}})
			t.Zones = t.Zones.With(id, string(rune('a'+zone)))
		}
	}
	for i, k := range t.Keepers.Keepers {
		t.Zones = t.Zones.With(k.Keeper, t.Zones.Names()[i%len(t.Zones)])
	}
	return t
}

func TestLayoutsInTheManual(t *testing.T) {
	page, err := os.ReadFile("../../../docs/install/zones.md")
	noFault(t, err)
	rows := 0
	for line := range strings.Lines(string(page)) {
		var sites int
		var sizes, quorum string
		if n, _ := fmt.Sscanf(line, "| %d | %s | %s |", &sites, &sizes, &quorum); n < 3 || !strings.Contains(quorum, ",") {
			continue
		}
		rows++
		top := zoned(sizes)
		if !strings.HasPrefix(quorum, "**") {
			top.Quorum, err = ParseQuorum(quorum)
			noFault(t, err)
		}
		noFault(t, Preview(top, io.Discard))
		noFault(t, top.Check())
		c := top.Zones.Judge(top.members(), top.Quorum)
		want := fmt.Sprintf("%d,%d,%d | %s | %s | %s | %s |", c.N, c.K, c.W, either(c.KeepsData, "yes", "no"),
			either(c.KeepsWriting, "yes", "no"), either(c.KeepsSecrecy, "yes", "no"), either(c.Restarts(), "yes", "no"))
		if !strings.Contains(strings.ReplaceAll(line, "*", ""), want) {
			t.Errorf("%q should have %q", line, want)
		}
	}
	if rows < 5 {
		t.Errorf("the page has %d layouts", rows)
	}
}

func TestRestoreOntoOtherZonesKeepsTheQuorum(t *testing.T) {
	was := zoned("1+1+1+1")
	noFault(t, was.Check())
	noFault(t, was.Found(NewKeys(&was)))
	first, err := base64.StdEncoding.DecodeString(was.Config)
	noFault(t, err)
	o := Options{Dir: t.TempDir(), Topology: zoned("2+1+1"), Offline: true}
	for _, id := range was.members() {
		header := recovery.Header{Cluster: was.Cluster.Name, ClusterID: was.Cluster.ID, Node: id, Configs: [][]byte{first}}
		o.Restore = append(o.Restore, Backup{File: "file", Header: header})
	}
	if out := do(t, o); !strings.Contains(out, "it holds 2 shards, enough to read secrets") {
		t.Errorf("the restore does not judge the new zones by the old quorum:\n%s", out)
	}
}

func TestInitSpreadsHolders(t *testing.T) {
	l := Layout{t.TempDir()}
	o := Options{Dir: l.Dir, Topology: zoned("3+3+3"), Offline: true}
	out := do(t, o)
	for _, want := range []string{"6,3,5 (proposed)", "DATA CAN BE LOST", "zone a (n1, n2, n3, k1): its loss stops writes, and destroys nothing\n"} {
		if !strings.Contains(out, want) {
			t.Errorf("%q is missing in:\n%s", want, out)
		}
	}
	if c, err := config.Load(l.NodeConfig("n1"), nil); err != nil || c.Zones.Of("n9") != "c" {
		t.Errorf("the file of n1 has the zones %v: %v", c.Zones, err)
	}
	for id, host := range map[dsv.NodeID]string{"n1": "db", "n4": "DB", "n7": "other"} {
		text, err := os.ReadFile(l.NodeConfig(id))
		noFault(t, err)
		noFault(t, os.WriteFile(l.NodeConfig(id), fmt.Appendf(text, "store: {driver: postgres, addresses: ['%s:5432']}\n", host), 0o600))
	}
	if out := do(t, o); !strings.Contains(out, "database postgres db:5432 (n1, n4)") {
		t.Errorf("a second run does not find the shared server:\n%s", out)
	}
}

func TestInitRefusesZones(t *testing.T) {
	for want, change := range map[string]func(*Topology){
		"2 nodes together read secrets, not 3": func(t *Topology) { *t = zoned("2+2+1") },
		"writes stop at each restart":          func(t *Topology) { *t = zoned("2+1+1") },
		"lacks k2":                             func(t *Topology) { t.Zones = t.Zones.Without("k2") },
		"neither a node nor a keeper":          func(t *Topology) { t.Zones = t.Zones.With("n0", "a") },
		"is also zones.a[0]":                   func(t *Topology) { t.Zones["d"] = []dsv.NodeID{"n1"} },
		"is empty":                             func(t *Topology) { t.Zones["d"] = nil },
		"only by case":                         func(t *Topology) { t.Zones = t.Zones.With("n1", "A") },
		placement.NameRule:                     func(t *Topology) { t.Zones = t.Zones.With("n1", "a\nb") },
		"ids must differ":                      func(t *Topology) { t.Nodes[1].ID = "n1" },
	} {
		o := Options{Dir: filepath.Join(t.TempDir(), "new"), Topology: zoned("2+2+2"), Offline: true}
		change(&o.Topology)
		if err := Run(t.Context(), o, io.Discard); err == nil || !strings.Contains(err.Error(), want) || exists(o.Dir) {
			t.Errorf("want %q and no directory: %v", want, err)
		}
	}
}

func TestHeirsStayApart(t *testing.T) {
	top := zoned("3+3+3")
	noFault(t, top.Check())
	now := meta.Config{Q: top.Quorum, Partitions: 12, Owners: top.firstHolders()}
	for _, id := range top.members() {
		now = now.Add(id, nil)
	}
	for _, old := range now.Members {
		next, _, err := plan(now, MemberChange{Old: old}, top.Zones)
		noFault(t, err)
		for _, d := range top.layout(next.Retire(old)).Assess(placement.Faults{}) {
			if d.Shards != 2 {
				t.Errorf("without %s: %+v", old, d)
			}
		}
	}
}

func TestMembersOfAClusterThatNamesItsZonesLater(t *testing.T) {
	l := begin(t)
	do(t, Options{Dir: l.Dir})
	expect := func(ch MemberChange, want string) {
		t.Helper()
		var out strings.Builder
		err := changeMembers(t.Context(), l.Dir, l.OperatorKey(1), ch, &out)
		if got := fmt.Sprint(&out, "error: ", err); !strings.Contains(got, want) {
			t.Fatalf("%q is missing in:\n%s", want, got)
		}
	}
	n6 := Node{ID: "n6", Host: "127.0.0.1", Ports: Ports{API: 7600}}
	expect(MemberChange{New: n6, Zone: "a"}, "needs zones in")
	text, err := os.ReadFile(l.Topology())
	noFault(t, err)
	text = append(text, "zones: {a: [n1, k1], b: [n2, k2], c: [n3, k3], d: [n4], e: [n5]}\n"...)
	noFault(t, os.WriteFile(l.Topology(), text, 0o600))

	expect(MemberChange{New: n6}, "the cluster has the zones a, b, c, d, e")
	expect(MemberChange{Old: "n5", New: n6, Zone: "a", Dry: true}, "WARNING: zone a (n1, n6, k1): its loss stops writes, and can destroy")
	expect(MemberChange{New: n6, Zone: "f"}, "error: <nil>")
	expect(MemberChange{New: n6}, "error: <nil>")
	expect(MemberChange{New: n6, Zone: "a"}, "which has n6 in f")
	if c, err := config.Load(l.NodeConfig("n6"), nil); err != nil || c.Zones.Of("n6") != "f" {
		t.Errorf("the file of n6 has the zones %v: %v", c.Zones, err)
	}
	expect(MemberChange{Old: "n6"}, "error: <nil>")
	if zones := stored(t, l).Zones; len(zones) != 5 {
		t.Errorf("after the removal: %v", zones)
	}
}
