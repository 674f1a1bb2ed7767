package rebuild

import (
	"encoding/base64"
	"errors"
	"io"
	"os"
	"slices"
	"strings"
	"testing"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/commitlog"
	"github.com/dsvault/dsv/internal/keys/identity"
	"github.com/dsvault/dsv/internal/meta"
	"github.com/dsvault/dsv/internal/operator/configlog"
	"github.com/dsvault/dsv/internal/operator/setup"
	"github.com/dsvault/dsv/internal/operator/setup/setuptest"
	"github.com/dsvault/dsv/internal/recovery"
)

// A removal that no node has read may not be safe any more. No new log brings it into force.
func TestANewLogRemovesNobodyUnasked(t *testing.T) {
	l := setuptest.Begin(t)
	setuptest.Init(t, setup.Options{Dir: l.Dir})
	setuptest.Interrupt(t, l, "dsvctl member replace n1 n6=127.0.0.1 --gone", func(_ *setup.Directory, c meta.Config) meta.Config {
		next, _, err := c.AddMember("n6", setuptest.Public(identity.NewKey())).AssignLearners("n1", "n6")
		setuptest.Must(t, err)
		return next.RemoveMember("n1")
	})
	r := setuptest.View(t, l, io.Discard)
	key, err := setup.OperatorKey(l.OperatorKey(1))
	setuptest.Must(t, err)
	if _, _, err := rebuildIn(r).closedChain(nodeAtFirstConfig(r), key); dsv.KindOf(err) != dsv.KindConflict {
		t.Errorf("got %v", err)
	}
	setuptest.Must(t, os.Remove(l.KnownConfigs()))
	if _, now, err := rebuildIn(r).closedChain(nodeAtFirstConfig(r), key); err != nil || now.Removed != nil {
		t.Errorf("once the change is given up: %v are removed, %v", now.Removed, err)
	}
}

// A run that broke off has left the CONFIG of its log behind. If a node tells of it, the command takes neither side,
// unless the others or the directory know that log, too.
func TestOneNodeBringsNoLog(t *testing.T) {
	l := setuptest.Begin(t)
	r := setuptest.View(t, l, io.Discard)
	key, err := setup.OperatorKey(l.OperatorKey(1))
	setuptest.Must(t, err)
	all, closed, err := rebuildIn(r).closedChain(nodeAtFirstConfig(r), key)
	setuptest.Must(t, err)
	next := closed
	next.Generation, next.Starts = 1, slices.Repeat([]meta.LogStart{{Next: 1}}, next.Partitions+1)
	pb, err := next.Sign(key, closed)
	setuptest.Must(t, err)
	later := meta.WriteChain(append(all, pb))
	goesOn := func(honest, telling int) bool {
		var nodes []*reported
		for i := range honest + telling {
			if nodes = append(nodes, nodeAtFirstConfig(r)...); i >= honest {
				nodes[i].Configs = later
			}
		}
		return rebuildIn(r).checkSameLog(nodes) == nil
	}
	if goesOn(2, 1) || goesOn(1, 2) || !goesOn(2, 3) || !goesOn(0, 1) || !goesOn(0, 0) {
		t.Errorf("it goes on with 1 of 3: %v, 2 of 3: %v, 3 of 5: %v, 1 of 1: %v", goesOn(2, 1), goesOn(1, 2), goesOn(2, 3), goesOn(0, 1))
	}
	setuptest.Must(t, r.RememberConfigs(append(all, pb)))
	if !goesOn(2, 1) {
		t.Error("the directory knows that log, and it does not go on")
	}
}

// The CONFIG of a run that broke off counts in any log of its number. So that number is not taken again, also when its
// topics are gone.
func TestANumberIsTakenOnce(t *testing.T) {
	l, ctx := setuptest.Begin(t), t.Context()
	setuptest.Init(t, setup.Options{Dir: l.Dir})
	setuptest.Must(t, os.WriteFile(l.UsedGeneration(), []byte("1\n"), 0o600))
	r := setuptest.View(t, l, io.Discard)
	key, err := setup.OperatorKey(l.OperatorKey(1))
	setuptest.Must(t, err)
	old, err := configlog.Open(ctx, r, "test", nil)
	setuptest.Must(t, err)
	defer old.Close()
	cfg, err := old.Access.Config(ctx)
	setuptest.Must(t, err)
	next := newLog{now: old.Found.Config}
	next.used, err = r.UsedGeneration()
	setuptest.Must(t, errors.Join(err, next.begin(ctx, cfg, key)))
	defer next.Close()
	if next.cfg.Generation != 2 {
		t.Errorf("it begins log %d", next.cfg.Generation)
	}
}

// A change that no node has read was given up. Somebody has read its CONFIG in the old log, and copies it into
// the new one before the command writes there. That partition would take no write any more, and no later log its state.
func TestAChangeThatWasGivenUpInANewLog(t *testing.T) {
	l := setuptest.Begin(t)
	setuptest.Init(t, setup.Options{Dir: l.Dir})
	ctx, r := t.Context(), setuptest.View(t, l, io.Discard)
	key, err := setup.OperatorKey(l.OperatorKey(1))
	setuptest.Must(t, err)
	old, err := configlog.Open(ctx, r, "test", nil)
	setuptest.Must(t, err)
	defer old.Close()
	cfg, err := old.Access.Config(ctx)
	setuptest.Must(t, err)
	change := old.Found.Config.AddMember("n6", make([]byte, 32))
	givenUp, err := change.Sign(key, old.Found.Config)
	setuptest.Must(t, err)
	for _, into := range [][]dsv.Partition{{0}, {commitlog.Control}, nil} {
		var n newLog
		n.configs, n.now, err = rebuildIn(r).closedChain(nodeAtFirstConfig(r), key)
		setuptest.Must(t, err)
		setuptest.Must(t, n.begin(ctx, cfg, key))
		setuptest.Must(t, setuptest.AppendConfig(ctx, n.Log, givenUp, into...))
		if err := n.fill(ctx, n.configs[0], nil, make([][]*reported, 1)); (dsv.KindOf(err) == dsv.KindConflict) != (into != nil) || into == nil && err != nil {
			t.Errorf("with a copy in %v: %v", into, err)
		}
		setuptest.Must(t, n.Close())
	}
}

// The control topic lacks a CONFIG that partitions may have: Kafka has lost it, or it closes the log and did not get
// there. No command signs a second one for its epoch.
func TestNoConfigBesideOneThatWasSent(t *testing.T) {
	l, ctx := setuptest.Begin(t), t.Context()
	setuptest.Init(t, setup.Options{Dir: l.Dir})
	r := setuptest.View(t, l, io.Discard)
	key, err := setup.OperatorKey(l.OperatorKey(1))
	if err != nil {
		t.Fatal(err)
	}
	first, _ := base64.StdEncoding.DecodeString(r.Topology.Config)
	stopped := &reported{Report: recovery.Report{Configs: [][]byte{first}, Starts: make([]meta.LogStart, r.Topology.Log.Partitions+1)}}
	configs, _, err := rebuildIn(r).closedChain([]*reported{stopped}, key)
	setuptest.Must(t, err)
	if err := rebuildIn(r).closeLog(ctx, []*reported{stopped}, configs, commitlog.Config{}); err != nil {
		t.Fatal(err)
	}
	before := len(setuptest.ReadLog(t, l))
	err = setuptest.ReplaceOperator(ctx, l.Dir, l.OperatorKey(1), io.Discard)
	if dsv.KindOf(err) != dsv.KindConflict || !strings.Contains(err.Error(), "log rebuild --close") || len(setuptest.ReadLog(t, l)) != before {
		t.Errorf("got %v", err)
	}
}

// A key is replaced, and no node reads that before the log is lost. The new log has the change all the same. Nodes
// that tell of another one are not believed.
func TestANewLogHasWhatOnlyTheDirectoryKnows(t *testing.T) {
	l := setuptest.Begin(t)
	setuptest.Init(t, setup.Options{Dir: l.Dir})
	key, err := setup.OperatorKey(l.OperatorKey(1))
	compromised, err2 := setup.OperatorKey(l.OperatorKey(2))
	if err := errors.Join(err, err2, setuptest.ReplaceOperator(t.Context(), l.Dir, l.OperatorKey(1), io.Discard)); err != nil {
		t.Fatal(err)
	}
	r := setuptest.View(t, l, io.Discard)
	first, _ := base64.StdEncoding.DecodeString(r.Topology.Config)
	node := &reported{Report: recovery.Report{Configs: [][]byte{first}}}
	if all, now, err := rebuildIn(r).closedChain([]*reported{node}, key); err != nil || len(all) != 3 || !now.Closed || now.HasOperator(compromised) {
		t.Errorf("%d CONFIGs, the replaced key counts: %v, %v", len(all), now.HasOperator(compromised), err)
	}
	if _, _, err := rebuildIn(r).closedChain([]*reported{node}, compromised); dsv.KindOf(err) != dsv.KindInvalid {
		t.Errorf("with the replaced key: %v", err)
	}
	all, forged, _ := meta.ReadChain(node.Configs, r.Topology.Cluster.ID)
	pb, _ := forged.Sign(compromised, forged)
	node.Configs = meta.WriteChain(append(all, pb))
	if _, _, err := rebuildIn(r).closedChain([]*reported{node}, key); dsv.KindOf(err) != dsv.KindConflict {
		t.Errorf("with a CONFIG of the replaced key: %v", err)
	}
}
