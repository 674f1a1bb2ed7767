package rebuild

import (
	"crypto/ed25519"
	"fmt"
	"io"
	"slices"
	"strings"
	"testing"
	"testing/synctest"

	"google.golang.org/protobuf/proto"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/config"
	"github.com/dsvault/dsv/internal/meta"
	"github.com/dsvault/dsv/internal/meta/metapb"
	"github.com/dsvault/dsv/internal/operator/setup"
	"github.com/dsvault/dsv/internal/operator/setup/setuptest"
	"github.com/dsvault/dsv/internal/recovery"
)

// One node claims newer settings, in which it could be an administrator, and another snapshot at the offset
// of all others. Neither counts, also with --newest.
func TestRebuildBesideALiar(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		said := func(settings, sum byte) *reported {
			return &reported{source: blank{}, Report: recovery.Report{Starts: []meta.LogStart{{Next: 9, Sum: [32]byte{sum}}, {Next: int64(settings), Sum: [32]byte{settings}}}, Configs: make([][]byte, 1)}}
		}
		r := &rebuild{dir: &setup.Directory{Out: io.Discard, Topology: setup.Topology{Nodes: make([]setup.Node, 4), Log: config.LogConfig{Partitions: 1}, Quorum: dsv.Quorum{N: 4, K: 2, W: 3}}}}
		nodes := []*reported{said(7, 1), said(5, 0), said(5, 0), said(5, 0)}
		if _, _, _, err := r.chooseSnapshots(t.Context(), nodes, false); err == nil {
			t.Error("nobody is told")
		}
		snapshotIDs, from, _, err := r.chooseSnapshots(t.Context(), nodes, true)
		if err != nil || snapshotIDs[0].Sum != [32]byte{} || snapshotIDs[1].Next != 5 || slices.Contains(from[0], nodes[0]) || slices.Contains(from[1], nodes[0]) {
			t.Errorf("%v, %v", snapshotIDs, err)
		}
	})
}

// Where fewer than k nodes agree on the settings, not even most of them have a say: two could make themselves
// administrators. The operator has to name a node, unless all that answer agree.
func TestRebuildTakesNoSettingsOfFew(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		said := func(next int64, lie byte) *reported {
			sum := blankSum
			sum[0] += lie
			return &reported{source: blank{}, Report: recovery.Report{Starts: []meta.LogStart{{Next: 9}, {Next: next, Sum: sum}}, Configs: make([][]byte, 1)}}
		}
		dead := &reported{err: recovery.ErrStoreNotOpen}
		for name, c := range map[string]struct {
			nodes []*reported // the first is honest
			agree bool
		}{
			"two have newer ones":             {[]*reported{said(5, 0), said(7, 1), said(7, 1), dead, dead}, false},
			"one has older ones":              {[]*reported{said(5, 0), said(3, 1), said(5, 0), dead, dead}, false},
			"one has others":                  {[]*reported{said(5, 0), said(5, 1), said(5, 0), dead, dead}, false},
			"one against one":                 {[]*reported{said(5, 0), said(7, 1), dead, dead, dead}, false},
			"two against three that differ":   {[]*reported{said(5, 0), said(4, 0), said(3, 0), said(7, 1), said(7, 1)}, false},
			"two agree":                       {[]*reported{said(5, 0), said(5, 0), dead, dead, dead}, true},
			"the operator has stopped others": {[]*reported{said(5, 0), dead, dead, dead, dead}, true},
		} {
			r := &rebuild{dir: &setup.Directory{Out: io.Discard, Topology: setup.Topology{Nodes: make([]setup.Node, 5), Log: config.LogConfig{Partitions: 1}, Quorum: dsv.Quorum{N: 5, K: 3, W: 4}}}}
			if _, _, _, err := r.chooseSnapshots(t.Context(), c.nodes, false); err == nil {
				t.Errorf("%s: nobody is told", name)
			}
			if snapshotIDs, _, _, err := r.chooseSnapshots(t.Context(), c.nodes, true); (err == nil) != c.agree {
				t.Errorf("%s: %v, %v", name, snapshotIDs, err)
			}
			c.nodes[0].ID, r.trust = "n1", []string{"n1"}
			if snapshotIDs, _, _, err := r.chooseSnapshots(t.Context(), c.nodes, true); err != nil || snapshotIDs[1] != (meta.LogStart{Next: 5, Sum: blankSum}) {
				t.Errorf("%s, with --trust: %v, %v", name, snapshotIDs, err)
			}
		}
	})
}

// A node cannot bring back the keys of an earlier CONFIG, by leaving out the last ones.
func TestRebuildKnowsTheNewestConfig(t *testing.T) {
	top, first, sign := setuptest.SignedConfigs(t)
	second := sign(func(*meta.Config) {})
	said := func(configs ...[]byte) *reported { return &reported{Report: recovery.Report{Configs: configs}} }
	all, last, err := newestChain([]*reported{said(first), said(first, second), said([]byte("junk"))}, top.Cluster.ID)
	if err != nil || len(all) != 2 || last.Epoch != 2 {
		t.Errorf("%d, epoch %d, %v", len(all), last.Epoch, err)
	}

	// A node tells of a log that nobody has made: the numbers would end there.
	far := said(first)
	far.Generation = 1<<32 - 2
	r := &rebuild{dir: &setup.Directory{Topology: setup.Topology{Cluster: top.Cluster}}}
	near := said(first)
	near.Generation, near.Follows, far.Follows = 1, true, true
	if g := r.newestGeneration([]*reported{near, far}, last); g != 1 {
		t.Errorf("the newest log is %d", g)
	}

	// The operator has signed others that never counted, as for a new log that was given up. One node
	// goes on from there, where nobody else would follow.
	never := sign(func(c *meta.Config) { c.Closed = true })
	if _, last, err := newestChain([]*reported{said(first, never), said(first, second), said(first, second)}, top.Cluster.ID); err != nil || last.Closed {
		t.Errorf("one that never counted is the newest, %v", err)
	}
}

// The new log never begins with a snapshot that lacks an acknowledged write, unless the operator accepts that. It is
// not made at all while a node may go on with the old log.
func TestRebuildTakesTheNewestSnapshot(t *testing.T) { synctest.Test(t, rebuildTakesTheNewestSnapshot) }

func rebuildTakesTheNewestSnapshot(t *testing.T) {
	said := func(next int64, change ...func(*recovery.Report)) *reported {
		n := &reported{source: blank{}, Report: recovery.Report{Starts: []meta.LogStart{{Next: next}, {Next: 1}}, Configs: make([][]byte, 1)}}
		for _, c := range change {
			c(&n.Report)
		}
		return n
	}
	follows := func(r *recovery.Report) { r.Follows, r.Starts = true, nil }
	top, first, sign := setuptest.SignedConfigs(t)
	restored := func(r *recovery.Report) { r.Restored, r.Configs, r.Starts[0].Sum = true, [][]byte{first}, blankSum }
	last := sign(func(c *meta.Config) { c.Closed = true })
	ended := func(r *recovery.Report) { r.ReadToEnd, r.Configs = []int{0, 1}, [][]byte{first, last} }
	damaged := func(r *recovery.Report) { r.Starts[0].Sum[0]++ }
	plain := func(r *recovery.Report) { r.Starts[0].Sum = blankSum } // it can be compared, and has no change
	cut := func(r *recovery.Report) { r.Damaged = []int{0} }
	silent, empty := &reported{err: recovery.ErrStoreNotOpen}, &reported{err: recovery.ErrEmptyNode}
	for name, c := range map[string]struct {
		nodes       []*reported
		want, trust int64 // Next of partition 0; trust with --newest; 0: refused
	}{
		"it is lost":                      {[]*reported{said(9, plain), said(9, plain), said(9, plain), said(8, plain)}, 9, 9},
		"one alone has the newest":        {[]*reported{said(9), said(8), said(8), said(8)}, 0, 8}, // and nothing proves it
		"one may have newer ones":         {[]*reported{said(9), said(9), said(9), silent}, 0, 9},
		"one has an empty disk":           {[]*reported{empty, said(9), said(9), said(8)}, 0, 9},            // it may only not be mounted
		"one is damaged":                  {[]*reported{said(9, damaged), said(9), said(9), said(9)}, 0, 9}, // these nodes cannot be compared
		"one read a log that was cut":     {[]*reported{said(9, cut, plain), said(9, cut, plain), said(9, cut, plain), said(12, plain)}, 9, 9},
		"so it did when they were behind": {[]*reported{said(9, cut), said(8, cut), said(8, cut), said(12)}, 0, 8},
		"one alone has what was cut":      {[]*reported{said(9, cut), said(8), said(8), said(8)}, 0, 8},
		"one follows it":                  {[]*reported{said(9), said(9), said(9), said(5, follows)}, 0, 0},
		"it is closed, and one lies":      {[]*reported{said(99, ended), said(9, ended, plain), said(9, ended, plain), silent}, 9, 9},
		"it is closed, and one reads on":  {[]*reported{said(9, ended), said(9, ended), said(5, follows), empty}, 9, 9},
		"it was cut before it was closed": {[]*reported{said(9, cut, plain), said(9, cut, plain), said(8, ended, plain), said(8, ended, plain)}, 9, 9},
		"spares alone have what was cut":  {[]*reported{said(9, cut), said(9, cut), said(8, ended, plain), said(8, ended, plain)}, 8, 8},
		"it is closed, and one says cut":  {[]*reported{said(9, ended, plain), said(9, ended, plain), said(9, ended, plain), said(12, cut)}, 9, 9},
		"and that it reads on":            {[]*reported{said(9, ended), said(9, ended), said(9, ended), said(12, cut, follows)}, 9, 9},
		"few have read it to its end":     {[]*reported{said(9, ended), said(8), said(8), said(8)}, 0, 8},
		"nobody answers":                  {[]*reported{silent, silent, empty, empty}, 0, 0},
		"from backups":                    {[]*reported{said(9, restored), said(7, restored), said(5, restored), empty}, 5, 5},
		"from more backups":               {[]*reported{said(9, restored), said(5, restored), said(7, restored), said(8, restored)}, 7, 7},
		"from too few backups":            {[]*reported{said(9, restored), said(9, restored), empty, empty}, 0, 0},
		"from backups, and one has lived": {[]*reported{said(9, plain), said(7, restored), said(5, restored), empty}, 5, 5},
		"from backups, and one is unread": {[]*reported{said(9), said(7, restored), said(5, restored), empty}, 0, 5},
		"one says it is from a backup":    {[]*reported{said(9), said(9), said(4, restored), said(9)}, 0, 9},
	} {
		// Of four nodes, three have the shards of a secret: two of them can read it.
		r := &rebuild{dir: &setup.Directory{Out: io.Discard, Topology: setup.Topology{Cluster: top.Cluster, Nodes: make([]setup.Node, 4), Log: config.LogConfig{Partitions: 1}, Quorum: dsv.Quorum{N: 3, K: 2, W: 3}}}}
		r.restoring = strings.HasPrefix(name, "from ")
		for i, n := range c.nodes {
			if n.ID = dsv.NodeID(fmt.Sprint("n", i+1)); strings.HasPrefix(name, "spares") && n.Damaged != nil || r.restoring && i == 0 {
				n.ID += "-spare"
			}
			if r.restoring { // these backups have no tails
				r.trust = append(r.trust, string(n.ID))
			}
		}
		for newest, want := range map[bool]int64{false: c.want, true: c.trust} {
			snapshotIDs, _, _, err := r.chooseSnapshots(t.Context(), c.nodes, newest)
			if err == nil != (want > 0) || err == nil && (snapshotIDs[0].Next != want || snapshotIDs[0].Sum[0] == 1) {
				t.Errorf("%s (--newest %v): %v, %v; want %d", name, newest, snapshotIDs, err, want)
			}
			if err != nil && dsv.KindOf(err) == dsv.KindInternal {
				t.Errorf("%s: %v", name, err)
			}
		}
	}

	// An operator who has closed the log is not told to add --close again.
	r := &rebuild{dir: &setup.Directory{Out: io.Discard, Topology: setup.Topology{Cluster: top.Cluster, Nodes: make([]setup.Node, 4), Log: config.LogConfig{Partitions: 1}, Quorum: dsv.Quorum{N: 3, K: 2, W: 3}}}}
	if _, _, _, err := r.chooseSnapshots(t.Context(), []*reported{said(9, ended), said(8, ended), said(7, ended, follows), silent}, true); err == nil || strings.Contains(err.Error(), "add --close") {
		t.Errorf("a closed log that one reads: %v", err)
	}
}

// Who is asked for --newest learns before and after what that costs: changes that only few nodes know, and the
// newest settings, with which a revocation goes.
func TestRebuildSaysWhatIsLost(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		top, first, _ := setuptest.SignedConfigs(t)
		said := func(next, settings int64, damaged ...int) *reported {
			return &reported{source: blank{}, Report: recovery.Report{Starts: []meta.LogStart{{Next: next}, {Next: settings}}, Configs: [][]byte{first}, Damaged: damaged}}
		}
		for words, nodes := range map[string][]*reported{
			"recently revoked token may be valid again": {said(9, 5), said(9, 4), said(9, 4), said(9, 4)},
			"they will be lost":                         {said(9, 4, 0), said(8, 4), said(8, 4), said(8, 4)},
		} {
			for i, n := range nodes {
				n.ID = dsv.NodeID(fmt.Sprint("n", i+1))
			}
			var out strings.Builder
			r := &rebuild{dir: &setup.Directory{Out: &out, Topology: setup.Topology{Cluster: top.Cluster, Nodes: make([]setup.Node, 4), Log: config.LogConfig{Partitions: 1}, Quorum: dsv.Quorum{N: 3, K: 2, W: 3}}}}
			_, _, _, err := r.chooseSnapshots(t.Context(), nodes, false)
			if err == nil || !strings.Contains(err.Error(), words) || !strings.Contains(err.Error(), "nothing else is lost") {
				t.Errorf("%s: before: %v", words, err)
			}
			if _, _, _, err := r.chooseSnapshots(t.Context(), nodes, true); err != nil || !strings.Contains(out.String(), "nothing else is lost") {
				t.Errorf("%s: after: %v\n%s", words, err, out.String())
			}
		}
	})
}

// The control topic is damaged when the log is closed. So the other partitions have the CONFIG that closes it, and no
// node tells of it. Their snapshots count all the same.
func TestRebuildClosesDamagedSettings(t *testing.T) {
	top, first, sign := setuptest.SignedConfigs(t)
	last := new(metapb.Config)
	if err := proto.Unmarshal(sign(func(c *meta.Config) { c.Closed = true }), last); err != nil {
		t.Fatal(err)
	}
	row, err := proto.Marshal(&metapb.ConfigRow{ClusterId: top.Cluster.ID, Document: last.GetDocument()})
	if err != nil {
		t.Fatal(err)
	}
	other := ed25519.NewKeyFromSeed(make([]byte, ed25519.SeedSize)) // it may be closed again with another key
	configs, now, err := rebuildIn(directoryOf(top.Cluster.ID)).closedChain([]*reported{{Report: recovery.Report{Configs: [][]byte{first}}}}, other)
	if err != nil {
		t.Fatal(err)
	}
	if err := meta.ValidateRow(0, &metapb.Row{Key: append(meta.Prefix(0), 'c'), Value: row}, configs, now, now.Generation+1); err != nil {
		t.Error(err)
	}
	now.Generation++ // as a node may claim after a new log was given up
	if meta.ValidateRow(0, &metapb.Row{Key: append(meta.Prefix(0), 'c'), Value: row}, configs, now, now.Generation+1) == nil {
		t.Error("a state is taken that could never follow the newest CONFIG")
	}
}
