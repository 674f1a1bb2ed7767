package setup_test

import (
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/config"
	"github.com/dsvault/dsv/internal/operator/setup"
	"github.com/dsvault/dsv/internal/operator/setup/setuptest"
	"github.com/dsvault/dsv/internal/protocol/placement"
)

func TestLayoutsInTheManual(t *testing.T) {
	page, err := os.ReadFile("../../../docs/install/zones.md")
	setuptest.Must(t, err)
	rows := 0
	for line := range strings.Lines(string(page)) {
		var sites int
		var sizes, quorum string
		if n, _ := fmt.Sscanf(line, "| %d | %s | %s |", &sites, &sizes, &quorum); n < 3 || !strings.Contains(quorum, ",") {
			continue
		}
		rows++
		top := setuptest.Zoned(sizes)
		if !strings.HasPrefix(quorum, "**") {
			top.Quorum, err = setup.ParseQuorum(quorum)
			setuptest.Must(t, err)
		}
		setuptest.Must(t, setup.Preview(top, io.Discard))
		setuptest.Must(t, top.Check())
		c := top.Zones.Evaluate(top.Members(), top.Quorum)
		want := fmt.Sprintf("%d,%d,%d | %s | %s | %s | %s |", c.N, c.K, c.W, setup.Either(c.KeepsData, "yes", "no"),
			setup.Either(c.KeepsWriting, "yes", "no"), setup.Either(c.KeepsSecrecy, "yes", "no"), setup.Either(c.SurvivesRestart(), "yes", "no"))
		if !strings.Contains(strings.ReplaceAll(line, "*", ""), want) {
			t.Errorf("%q should have %q", line, want)
		}
	}
	if rows < 5 {
		t.Errorf("the page has %d layouts", rows)
	}
}

func TestInitSpreadsHolders(t *testing.T) {
	l := setup.Layout{Dir: t.TempDir()}
	o := setup.Options{Dir: l.Dir, Topology: setuptest.Zoned("3+3+3"), Offline: true}
	out := setuptest.Init(t, o)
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
		setuptest.Must(t, err)
		setuptest.Must(t, os.WriteFile(l.NodeConfig(id), fmt.Appendf(text, "store: {driver: postgres, addresses: ['%s:5432']}\n", host), 0o600))
	}
	if out := setuptest.Init(t, o); !strings.Contains(out, "database postgres db:5432 (n1, n4)") {
		t.Errorf("a second run does not find the shared server:\n%s", out)
	}
}

func TestInitRefusesZones(t *testing.T) {
	for want, change := range map[string]func(*setup.Topology){
		"2 nodes together can read secrets, instead of 3": func(t *setup.Topology) { *t = setuptest.Zoned("2+2+1") },
		"writes stop at each restart":                     func(t *setup.Topology) { *t = setuptest.Zoned("2+1+1") },
		"lacks k2":                                        func(t *setup.Topology) { t.Zones = t.Zones.Without("k2") },
		"neither a node nor a keeper":                     func(t *setup.Topology) { t.Zones = t.Zones.With("n0", "a") },
		"is also zones.a[0]":                              func(t *setup.Topology) { t.Zones["d"] = []dsv.NodeID{"n1"} },
		"is empty":                                        func(t *setup.Topology) { t.Zones["d"] = nil },
		"only by case":                                    func(t *setup.Topology) { t.Zones = t.Zones.With("n1", "A") },
		placement.NameRule:                                func(t *setup.Topology) { t.Zones = t.Zones.With("n1", "a\nb") },
		"ids must differ":                                 func(t *setup.Topology) { t.Nodes[1].ID = "n1" },
	} {
		o := setup.Options{Dir: filepath.Join(t.TempDir(), "new"), Topology: setuptest.Zoned("2+2+2"), Offline: true}
		change(&o.Topology)
		if err := setup.Run(t.Context(), o, io.Discard); err == nil || !strings.Contains(err.Error(), want) || setup.Exists(o.Dir) {
			t.Errorf("want %q and no directory: %v", want, err)
		}
	}
}
