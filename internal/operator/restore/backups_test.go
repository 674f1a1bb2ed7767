package restore

import (
	"encoding/base64"
	"io"
	"slices"
	"strings"
	"testing"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/keys/identity"
	"github.com/dsvault/dsv/internal/meta"
	"github.com/dsvault/dsv/internal/operator/backupset"
	"github.com/dsvault/dsv/internal/operator/setup"
	"github.com/dsvault/dsv/internal/operator/setup/setuptest"
	"github.com/dsvault/dsv/internal/recovery"
)

func requestFor(top setup.Topology, backups []backupset.Backup, out io.Writer) *request {
	return &request{Options: Options{Options: setup.Options{Topology: top}, Backups: backups}, out: out}
}

// Backups are taken only if the nodes can work with them: for the shape that the cluster had, and of
// so many nodes that k of the n that have a secret's shards are among them.
func TestRestoreTakesEnoughOfTheSameCluster(t *testing.T) {
	shape := func(partitions int) setup.Topology {
		top := setuptest.Topology("127.0.0.1:1")
		top.Quorum, top.Log.Partitions = dsv.Quorum{N: 4, K: 2, W: 3}, partitions // of five nodes
		if err := top.Check(); err != nil {
			t.Fatal(err)
		}
		return top
	}
	was := shape(3)
	keys := setup.NewKeys(&was)
	if err := was.SignFirstConfig(keys); err != nil {
		t.Fatal(err)
	}
	first, err := base64.StdEncoding.DecodeString(was.Config)
	if err != nil {
		t.Fatal(err)
	}
	of := func(id dsv.NodeID) backupset.Backup {
		return backupset.Backup{File: "file", Header: recovery.Header{Cluster: "prod", ClusterID: was.Cluster.ID, Node: id, Configs: [][]byte{first}}}
	}
	ids := was.Members()
	moved := of(ids[2])
	moved.Generation = 1
	for name, c := range map[string]struct {
		partitions int
		files      []backupset.Backup
		good       bool
	}{
		"three of five":          {3, []backupset.Backup{of(ids[0]), of(ids[1]), of(ids[2])}, true},
		"of two logs":            {3, []backupset.Backup{of(ids[0]), of(ids[1]), moved}, false},
		"two":                    {3, []backupset.Backup{of(ids[0]), of(ids[1])}, false},
		"one node twice":         {3, []backupset.Backup{of(ids[0]), of(ids[1]), of(ids[1])}, false},
		"a node it did not have": {3, []backupset.Backup{of(ids[0]), of(ids[1]), of("other")}, false},
		"other partitions":       {4, []backupset.Backup{of(ids[0]), of(ids[1]), of(ids[2])}, false},
	} {
		r := requestFor(shape(c.partitions), c.files, io.Discard)
		if err := r.checkBackups(); err == nil != c.good {
			t.Errorf("%s: %v", name, err)
		}
	}

	apart := requestFor(shape(3), []backupset.Backup{of(ids[0]), of(ids[1]), of(ids[2])}, io.Discard)
	for i := range apart.Backups {
		apart.Backups[i].Time = time.Now().AddDate(0, 0, -i)
	}
	for _, apart.AcceptsLosses = range []bool{false, true} {
		if err := apart.checkBackups(); (err == nil) != apart.AcceptsLosses {
			t.Errorf("backups of three days give %v, where --newest is %v", err, apart.AcceptsLosses)
		}
	}

	// Each file brings the keys that it is verified by. The others may know better.
	rekeyed := func(b backupset.Backup, member int) backupset.Backup {
		before, _ := b.Config()
		next := before
		next.MemberKeys = slices.Clone(next.MemberKeys)
		next.MemberKeys[member] = setuptest.Public(identity.NewKey())
		pb, err := next.Sign(setuptest.Signer(keys.Operators[0]), before)
		signed, err2 := proto.Marshal(pb)
		if err != nil || err2 != nil {
			t.Fatal(err, err2)
		}
		b.Configs = [][]byte{first, signed}
		return b
	}
	out := new(strings.Builder)
	r := requestFor(shape(3), []backupset.Backup{rekeyed(of(ids[0]), 1), of(ids[1]), of(ids[2])}, out)
	if err := r.checkBackups(); err != nil || strings.Count(out.String(), "WARNING") != 1 || !strings.Contains(out.String(), "a key of "+string(ids[1])) {
		t.Errorf("with a key that was replaced: %v\n%s", err, out)
	}
	r.Backups = []backupset.Backup{rekeyed(of(ids[0]), 4), of(ids[1]), of(ids[2])}
	r.Backups[1].Configs, r.Backups[2].Configs = r.Backups[0].Configs, r.Backups[0].Configs
	if err := r.checkBackups(); err != nil || r.Topology.Fingerprint != "" {
		t.Errorf("a new key of a member has made the fingerprint %q: %v", r.Topology.Fingerprint, err)
	}
	r.Backups[2] = rekeyed(of(ids[2]), 2)
	if err := r.checkBackups(); dsv.KindOf(err) != dsv.KindInvalid {
		t.Errorf("with two histories: %v", err)
	}
}

// With the keys of an earlier restore, nodes would take the snapshot of its log in place of their backups.
func TestRestoreRefusesADirectoryThatHadALog(t *testing.T) {
	for _, file := range []func(setup.Layout) string{setup.Layout.KnownConfigs, setup.Layout.Token} {
		dir := t.TempDir()
		if err := identity.WriteAtomic(file(setup.Layout{Dir: dir}), nil, 0o600); err != nil {
			t.Fatal(err)
		}
		err := ByHand(Options{Options: setup.Options{Dir: dir}, Backups: []backupset.Backup{{}}}, io.Discard)
		if dsv.KindOf(err) != dsv.KindConflict || !strings.Contains(err.Error(), "new directory") {
			t.Errorf("with %s: %v", file(setup.Layout{Dir: dir}), err)
		}
	}
}

// Only holders count, whatever other members there are. The time that restore names is one that k complete backups reach.
func TestRestoreBesideALearner(t *testing.T) {
	top, first, sign := setuptest.SignedConfigs(t)
	second := sign(func(c *meta.Config) {
		*c, _, _ = c.AddMember("n6", setuptest.Public(identity.NewKey())).AssignLearners("n2", "n6")
	})
	top.Nodes = append(top.Nodes, setup.Node{ID: "n6", Host: "127.0.0.6"})
	of := func(id dsv.NodeID, at int64, lacks int) backupset.Backup {
		return backupset.Backup{File: "file", Header: recovery.Header{ClusterID: top.Cluster.ID, Node: id, Time: time.Unix(at, 0), Missing: lacks, Configs: [][]byte{first, second}}}
	}
	for name, c := range map[string]struct {
		files []backupset.Backup
		asOf  time.Time
		good  bool
	}{
		"three holders":         {[]backupset.Backup{of("n1", 3, 0), of("n3", 2, 0), of("n4", 1, 0)}, time.Unix(1, 0), true},
		"two and the learner":   {[]backupset.Backup{of("n1", 3, 0), of("n3", 2, 0), of("n6", 1, 0)}, time.Time{}, false},
		"three and the learner": {[]backupset.Backup{of("n1", 3, 0), of("n3", 2, 0), of("n4", 1, 0), of("n6", 4, 0)}, time.Unix(1, 0), true},
		"one has gaps":          {[]backupset.Backup{of("n1", 3, 9), of("n3", 2, 0), of("n4", 1, 0)}, time.Time{}, true},
		"and one more":          {[]backupset.Backup{of("n1", 3, 9), of("n3", 2, 0), of("n4", 1, 0), of("n5", 4, 0)}, time.Unix(1, 0), true},
	} {
		r := requestFor(top, c.files, io.Discard)
		if err := r.checkBackups(); (err == nil) != c.good || !r.asOf.Equal(c.asOf) {
			t.Errorf("%s: as of %v, %v", name, r.asOf, err)
		}
	}
}

func TestUnnamedPartitionsAreThoseOfTheBackups(t *testing.T) {
	o := zonedRestore(t)
	o.Topology.Log.Partitions = 0
	r := &request{Options: o, out: io.Discard}
	r.Topology.Quorum = dsv.Quorum{N: 6, K: 3, W: 5} // With it, one partition is proposed.
	r.Topology.FillDefaults()
	if err := r.checkBackups(); err != nil || r.Topology.Log.Partitions != 12 {
		t.Errorf("a restore has %d partitions: %v", r.Topology.Log.Partitions, err)
	}
}
