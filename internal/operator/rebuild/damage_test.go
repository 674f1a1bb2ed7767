package rebuild

import (
	"crypto/ed25519"
	"io"
	"os"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/access/auth"
	"github.com/dsvault/dsv/internal/commitlog"
	"github.com/dsvault/dsv/internal/config"
	"github.com/dsvault/dsv/internal/meta"
	"github.com/dsvault/dsv/internal/meta/metapb"
	"github.com/dsvault/dsv/internal/operator/setup"
	"github.com/dsvault/dsv/internal/operator/setup/setuptest"
	"github.com/dsvault/dsv/internal/protocol/health"
	"github.com/dsvault/dsv/internal/recovery"
	"github.com/dsvault/dsv/internal/store"
	"github.com/dsvault/dsv/internal/store/state"
	"github.com/dsvault/dsv/tests/kit/core"
)

// reportsOf are the answers of all nodes to the command.
func reportsOf(c *core.Cluster) (out []*reported) {
	for _, n := range c.Nodes {
		s := recovery.Source{Store: n.Store, ClusterID: c.Config().ClusterID, Partitions: 1, Replica: core.FakeReplica{Store: n.Store, NotInSync: true, Stops: n.Rep.Partitions.StopOf}, Host: n.AsHost()}
		r, err := s.Report()
		out = append(out, &reported{Client: recovery.Client{ID: n.ID}, Report: r, err: err, source: &s})
	}
	return out
}

func eachChunk(n *core.Node, each func(*metapb.Chunk) error) {
	n.View(func(tx store.Txn) error {
		sums, err := state.SnapshotSums(tx, 0, state.NoPause)
		if err != nil {
			return err
		}
		return state.EachChunk(tx, 0, sums, each)
	})
}

// closeCore closes the log, and returns the command and what it says.
func closeCore(c *core.Cluster) (*rebuild, *strings.Builder) {
	configs, _, err := rebuildIn(directoryOf(c.Config().ClusterID)).closedChain(reportsOf(c), c.Operator)
	c.Must(err)
	for _, p := range []dsv.Partition{0, commitlog.Control} {
		c.Append(p, &metapb.Record{Body: &metapb.Record_Config{Config: configs[len(configs)-1]}})
	}
	time.Sleep(20 * time.Second)
	out := new(strings.Builder)
	r := &rebuild{dir: &setup.Directory{Out: out, Topology: setup.Topology{Log: config.LogConfig{Partitions: 1}, Quorum: dsv.Quorum{N: 5, K: 3, W: 4}}}}
	r.dir.Topology.Cluster.ID = c.Config().ClusterID
	for _, n := range c.Nodes {
		r.dir.Topology.Nodes = append(r.dir.Topology.Nodes, setup.Node{ID: n.ID})
	}
	return r, out
}

// Two nodes apply a write, and Kafka loses it before the three others read it.
func TestRebuildNamesWhatTheLogLost(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := core.New(t, core.Options{Disk: true})
		k := core.Path("app", "K")
		_, err := c.Nodes[0].Put(k, "old")
		c.Must(err)
		_, err = c.Nodes[0].Put(core.Path("app", "SAFE"), "v")
		c.Must(err)
		time.Sleep(time.Second)
		for i := 2; i < 5; i++ {
			c.CutLog(i)
		}
		c.RollBackLog(func() {
			c.Eventually(time.Minute, func() error { _, err := c.Nodes[0].Put(k, "acknowledged"); return err })
			time.Sleep(time.Second)
		})
		time.Sleep(10 * time.Second)
		for i := 2; i < 5; i++ {
			c.ResetLog(i)
			c.HealLog(i)
		}
		time.Sleep(time.Minute)
		r, out := closeCore(c)
		_, _, _, err = r.chooseSnapshots(t.Context(), reportsOf(c), false)
		c.Must(err)
		if text := out.String(); strings.Contains(text, "nothing is lost") || !strings.Contains(text, "may be lost") || !strings.Contains(text, "that n1, n2 has applied") {
			t.Errorf("it says:\n%s", out)
		}
		out.Reset()
		nodes := reportsOf(c)
		nodes[0].err, nodes[1].err = recovery.ErrStoreNotOpen, recovery.ErrStoreNotOpen
		if _, _, _, err := r.chooseSnapshots(t.Context(), nodes, true); err != nil || !strings.Contains(out.String(), "n1, n2 may have changes that are missing here") {
			t.Errorf("with these two silent it says %v:\n%s", err, out)
		}
		var diff meta.Diff
		var got []string
		eachChunk(c.Nodes[4], func(p *metapb.Chunk) error { diff.AddBase(p); return nil })
		eachChunk(c.Nodes[0], func(p *metapb.Chunk) error { got = append(got, diff.MissingFromBase(p)...); return nil })
		if got = slices.Compact(got); len(got) != 1 || got[0] != k.String() {
			t.Errorf("it names %q", got)
		}
	})
}

// A CONFIG counts in the partitions while the nodes read the control topic no more. The log can still be rebuilt.
func TestConfigBesideDamagedControl(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := core.New(t, core.Options{Disk: true})
		loseASetting(c)
		if !c.Nodes[0].Rep.Health.Has(health.LogDamaged) {
			t.Fatal("the control topic is not damaged")
		}
		c.ActivateConfig(c.Config().AddMember("n6", make([]byte, 32)), commitlog.Control, 0)
		time.Sleep(5 * time.Second)
		r, _ := closeCore(c)
		if _, _, _, err := r.chooseSnapshots(t.Context(), reportsOf(c), true); err != nil {
			t.Errorf("rebuild --close --newest: %v", err)
		}
		configs, now, _ := r.closedChain(reportsOf(c), c.Operator)
		eachChunk(c.Nodes[0], func(p *metapb.Chunk) error {
			_, err := state.ValidateChunk(0, p, configs, now, now.Generation+1)
			return err
		})
	})
}

// loseASetting has Kafka lose the last record of the control topic.
func loseASetting(c *core.Cluster) {
	time.Sleep(time.Second)
	c.RollBackLog(func() {
		time.Sleep(5 * time.Second)
		c.Grant("x", auth.Read, "")
		time.Sleep(10 * time.Second)
	})
	time.Sleep(30 * time.Second)
}

// Three new members read a spoiled log. They neither stop the others nor give the snapshot for a new log.
func TestOutvotedNodesDoNotWin(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := core.New(t, core.Options{Disk: true, Nodes: 8, NonMembers: 3})
		k := core.Path("app", "K")
		w, err := c.Nodes[0].Put(k, "acknowledged")
		c.Must(err)
		c.AppendBarrier(0)
		time.Sleep(time.Second)
		c.CorruptLogRecord("test.log", w.Position.Offset)
		time.Sleep(10 * time.Second)
		for _, n := range c.Nodes[5:] {
			c.ActivateConfig(c.ConfigWithMember(n), commitlog.Control, 0)
		}
		for _, n := range c.Nodes[5:] {
			n.Start()
			time.Sleep(3 * time.Second)
			c.ExchangeInfo(3)
		}
		_, err = c.Nodes[0].Gateway.Secrets.Get(t.Context(), c.Nodes[0].Session(), k, dsv.ReadOptions{})
		c.Must(err)
		r, out := closeCore(c)
		_, from, _, err := r.chooseSnapshots(t.Context(), reportsOf(c), true)
		c.Must(err)
		if _, ok := c.Newest(int(from[0][0].ID[1]-'1'), k); !ok {
			t.Errorf("the state of %s is taken, without K; it says: %s", ids(from[0]), out)
		}
	})
}

// A node that was off while settings were lost takes no revocation that a new log would drop.
func TestRevocationBesideLoss(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := core.New(t, core.Options{Disk: true})
		_, id := c.Grant("leaked", auth.Read, "")
		time.Sleep(time.Second)
		n := c.Nodes[4]
		n.Stop()
		loseASetting(c)
		n.Start()
		n.Ready()
		c.ExchangeInfo(2)
		_, _, err := n.Rep.Settings.PutSetting(t.Context(), c.Signed(auth.Revocation(id)).GetSetting(), nil)
		c.ExchangeInfo(10)
		r, out := closeCore(c)
		_, from, _, err2 := r.chooseSnapshots(t.Context(), reportsOf(c), false)
		c.Must(err2)
		if err == nil && c.Nodes[int(from[1][0].ID[1]-'1')].Rep.Partitions.Tokens().Has(id) {
			t.Errorf("the settings of %s are taken, with the token; it says: %s", ids(from[1]), out)
		}
	})
}

// Another record stands in the place of a lost setting. A restart does not skip it and go on.
func TestRestartNoticesDamagedSettings(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := core.New(t, core.Options{Disk: true})
		pub, compromised, _ := ed25519.GenerateKey(nil)
		fresh, _, _ := ed25519.GenerateKey(nil)
		next := c.Config()
		next.Operators = [][]byte{next.Operators[0], pub}
		c.ActivateConfig(next, commitlog.Control, 0)
		loseASetting(c)
		next = c.Config()
		next.Operators = [][]byte{next.Operators[0], fresh}
		c.ActivateConfig(next, commitlog.Control, 0)
		for _, n := range c.Nodes {
			n.Stop()
			n.Start()
			n.Ready()
			c.ExchangeInfo(3)
		}
		tok := auth.NewToken()
		s, err := auth.Issue(tok, auth.TokenRequest{Name: "thief", Prefixes: []string{""}, Verbs: auth.Admin.Names()})
		c.Must(err)
		scope, _ := c.Nodes[0].Rep.Settings.SettingScope()
		auth.SignAs(auth.Operator, compromised, scope.Config, s)
		_, _, err = c.Nodes[0].Rep.Settings.PutSetting(t.Context(), s, nil)
		time.Sleep(time.Second)
		if err == nil {
			t.Errorf("the replaced key made an administrator; n3 has it: %v", c.Nodes[2].Rep.Partitions.Tokens().Has(tok.ID))
		}
	})
}

// Of four backups one is old, and a node with a new one is late. The old one must not decide unasked.
func TestRestoreWaitsForAllBackups(t *testing.T) {
	top, first, _ := setuptest.SignedConfigs(t)
	r := &rebuild{dir: &setup.Directory{Out: io.Discard, Dir: t.TempDir(),
		Topology: setup.Topology{Cluster: top.Cluster, Nodes: []setup.Node{{ID: "n1"}, {ID: "n2"}, {ID: "n3"}}, Log: config.LogConfig{Partitions: 1}, Quorum: dsv.Quorum{N: 3, K: 2, W: 3}}}}
	r.restoring = true
	r.trust = []string{"n1", "n2", "n3"}
	setuptest.Must(t, os.WriteFile(r.dir.Layout().RestoreNotes(), []byte("n1\nn2\nn3\n"), 0o600))
	said := func(id dsv.NodeID, next int64) *reported {
		return &reported{source: blank{}, Client: recovery.Client{ID: id}, Report: recovery.Report{Restored: true, Starts: []meta.LogStart{{Next: next, Sum: blankSum}, {Next: 1}}, Configs: [][]byte{first}}}
	}
	for _, late := range []error{recovery.ErrStoreNotOpen, recovery.ErrEmptyNode} {
		nodes := []*reported{said("n1", 5), said("n2", 9), {Client: recovery.Client{ID: "n3"}, err: late}}
		if _, _, _, err := r.chooseSnapshots(t.Context(), nodes, false); err == nil || !strings.Contains(err.Error(), "n3 has not reported") {
			t.Errorf("%v: %v", late, err)
		}
		if snapshotIDs, _, _, err := r.chooseSnapshots(t.Context(), nodes, true); err != nil || snapshotIDs[0].Next != 5 {
			t.Errorf("%v, with --newest: %v, %v", late, snapshotIDs, err)
		}
	}
}

func TestRestoreTakesOnlyItsOwnBackups(t *testing.T) {
	r := &rebuild{dir: &setup.Directory{Dir: t.TempDir()}, restoring: true}
	setuptest.Must(t, os.WriteFile(r.dir.Layout().RestoreNotes(), []byte(setup.BackupNote("n1", 7)), 0o600))
	refuses := func(report recovery.Report) bool {
		return r.checkNoLeftovers([]*reported{{Client: recovery.Client{ID: "n1"}, Report: report}}) != nil
	}
	own, other := recovery.Report{Restored: true, BackupTime: 7}, recovery.Report{Restored: true, BackupTime: 8}
	old, ahead := recovery.Report{}, recovery.Report{Generation: 1}
	if refuses(own) || !refuses(other) || !refuses(old) || !refuses(ahead) {
		t.Error("before the first log, only the noted backup may pass")
	}
	setuptest.Must(t, r.dir.SaveUsedGeneration(1))
	if refuses(ahead) || !refuses(old) {
		t.Error("afterwards, a store may also have taken the snapshots of that log")
	}
}
