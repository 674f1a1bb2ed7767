package setup

import (
	"encoding/base64"
	"io"
	"slices"
	"strings"
	"testing"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/identity"
	"github.com/dsvault/dsv/internal/meta"
	"github.com/dsvault/dsv/internal/recovery"
)

// Backups are taken only if the nodes can work with them: for the shape that the cluster had, and of
// so many nodes that k of the n that have a secret's shards are among them.
func TestRestoreTakesEnoughOfTheSameCluster(t *testing.T) {
	shape := func(partitions int) Topology {
		top := topology("127.0.0.1:1")
		top.Quorum, top.Log.Partitions = dsv.Quorum{N: 4, K: 2, W: 3}, partitions // of five nodes
		if err := top.Check(); err != nil {
			t.Fatal(err)
		}
		return top
	}
	was := shape(3)
	keys := NewKeys(&was)
	if err := was.Found(keys); err != nil {
		t.Fatal(err)
	}
	first, err := base64.StdEncoding.DecodeString(was.Config)
	if err != nil {
		t.Fatal(err)
	}
	of := func(id dsv.NodeID) Backup {
		return Backup{File: "file", Header: recovery.Header{Cluster: "prod", ClusterID: was.Cluster.ID, Node: id, Configs: [][]byte{first}}}
	}
	ids := was.members()
	moved := of(ids[2])
	moved.Generation = 1
	for name, c := range map[string]struct {
		partitions int
		files      []Backup
		good       bool
	}{
		"three of five":          {3, []Backup{of(ids[0]), of(ids[1]), of(ids[2])}, true},
		"of two logs":            {3, []Backup{of(ids[0]), of(ids[1]), moved}, false},
		"two":                    {3, []Backup{of(ids[0]), of(ids[1])}, false},
		"one node twice":         {3, []Backup{of(ids[0]), of(ids[1]), of(ids[1])}, false},
		"a node it did not have": {3, []Backup{of(ids[0]), of(ids[1]), of("other")}, false},
		"other partitions":       {4, []Backup{of(ids[0]), of(ids[1]), of(ids[2])}, false},
	} {
		r := &Runner{Options: Options{Topology: shape(c.partitions), Restore: c.files}}
		if err := r.checkBackups(); err == nil != c.good {
			t.Errorf("%s: %v", name, err)
		}
	}

	// Each file brings the keys that it is judged by. The others may know better.
	rekeyed := func(b Backup, member int) Backup {
		before, _ := b.Config()
		next := before
		next.MemberKeys = slices.Clone(next.MemberKeys)
		next.MemberKeys[member] = public(identity.NewKey())
		pb, err := next.Sign(signer(keys.Operators[0]), before)
		signed, err2 := proto.Marshal(pb)
		if err != nil || err2 != nil {
			t.Fatal(err, err2)
		}
		b.Configs = [][]byte{first, signed}
		return b
	}
	out := new(strings.Builder)
	r := &Runner{out: out, Options: Options{Topology: shape(3), Restore: []Backup{rekeyed(of(ids[0]), 1), of(ids[1]), of(ids[2])}}}
	if err := r.checkBackups(); err != nil || strings.Count(out.String(), "WARNING") != 1 || !strings.Contains(out.String(), "a key of "+string(ids[1])) {
		t.Errorf("with a key that was replaced: %v\n%s", err, out)
	}
	r.Restore = []Backup{rekeyed(of(ids[0]), 4), of(ids[1]), of(ids[2])}
	r.Restore[1].Configs, r.Restore[2].Configs = r.Restore[0].Configs, r.Restore[0].Configs
	if err := r.checkBackups(); err != nil || r.Topology.Fingerprint != "" {
		t.Errorf("a new key of a member has made the fingerprint %q: %v", r.Topology.Fingerprint, err)
	}
	r.Restore[2] = rekeyed(of(ids[2]), 2)
	if err := r.checkBackups(); dsv.KindOf(err) != dsv.KindInvalid {
		t.Errorf("with two histories: %v", err)
	}
}

// With the keys of an earlier restore, nodes would take the state of its log in place of their backups.
func TestRestoreRefusesADirectoryThatHadALog(t *testing.T) {
	for _, file := range []func(Layout) string{Layout.known, Layout.Token} {
		dir := t.TempDir()
		if err := identity.WriteWhole(file(Layout{dir}), nil, 0o600); err != nil {
			t.Fatal(err)
		}
		err := Run(t.Context(), Options{Dir: dir, Restore: []Backup{{}}}, io.Discard)
		if dsv.KindOf(err) != dsv.KindConflict || !strings.Contains(err.Error(), "new directory") {
			t.Errorf("with %s: %v", file(Layout{dir}), err)
		}
	}
}

// A token is kept only if k backups have the same row for it.
func TestOneBackupKeepsNoToken(t *testing.T) {
	for name, others := range map[string]map[string]string{"same": {"a": "key"}, "forged": {"a": "true key"}, "revoked": {}} {
		rows := map[dsv.NodeID]map[string]string{"n1": {"a": "key"}, "n2": others, "n3": others}
		if err := sameTokens(rows, "n1", 3); (err == nil) != (name == "same") {
			t.Errorf("%s: %v", name, err)
		}
	}
}

// Only owners count, whatever other members there are. The time that restore names is one that k whole backups reach.
func TestRestoreBesideAnHeir(t *testing.T) {
	top, first, sign := signedConfigs(t)
	second := sign(func(c *meta.Config) { *c, _, _ = c.Add("n6", public(identity.NewKey())).Appoint("n2", "n6") })
	top.Nodes = append(top.Nodes, Node{ID: "n6", Host: "127.0.0.6"})
	of := func(id dsv.NodeID, at int64, lacks int) Backup {
		return Backup{File: "file", Header: recovery.Header{ClusterID: top.Cluster.ID, Node: id, Time: time.Unix(at, 0), Lacks: lacks, Configs: [][]byte{first, second}}}
	}
	for name, c := range map[string]struct {
		files []Backup
		asOf  time.Time
		state int64 // 0: refused
	}{
		"three owners":       {[]Backup{of("n1", 3, 0), of("n3", 2, 0), of("n4", 1, 0)}, time.Unix(1, 0), 1},
		"two and the heir":   {[]Backup{of("n1", 3, 0), of("n3", 2, 0), of("n6", 1, 0)}, time.Time{}, 0},
		"three and the heir": {[]Backup{of("n1", 3, 0), of("n3", 2, 0), of("n4", 1, 0), of("n6", 4, 0)}, time.Unix(1, 0), 1},
		"one has gaps":       {[]Backup{of("n1", 3, 9), of("n3", 2, 0), of("n4", 1, 0)}, time.Time{}, 1},
		"and one more":       {[]Backup{of("n1", 3, 9), of("n3", 2, 0), of("n4", 1, 0), of("n5", 4, 0)}, time.Unix(1, 0), 2},
	} {
		r := &Runner{out: io.Discard, t: top, Options: Options{Topology: top, Restore: c.files}}
		if err := r.checkBackups(); (err == nil) != (c.state > 0) || !r.asOf.Equal(c.asOf) {
			t.Errorf("%s: as of %v, %v", name, r.asOf, err)
		}
		restore := rebuildIn(r)
		var nodes []*reported
		for _, b := range c.files {
			places := slices.Repeat([]meta.Place{{Next: b.Time.Unix(), Sum: blankSum}}, top.Log.Partitions+1)
			restore.trust = append(restore.trust, string(b.Node))
			nodes = append(nodes, &reported{source: blank{}, Node: recovery.Node{ID: b.Node}, Report: recovery.Report{Configs: b.Configs, Places: places}})
		}
		if places, _, err := restore.backupSnapshots(t.Context(), nodes, false); (err == nil) != (c.state > 0) || err == nil && places[0].Next != c.state {
			t.Errorf("%s: the state is %v, %v", name, places, err)
		}
	}
}
