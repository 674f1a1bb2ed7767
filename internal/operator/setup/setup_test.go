package setup_test

import (
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/testing/protocmp"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/access/auth"
	"github.com/dsvault/dsv/internal/commitlog"
	"github.com/dsvault/dsv/internal/config"
	"github.com/dsvault/dsv/internal/keys/identity"
	"github.com/dsvault/dsv/internal/keys/keeper/daemon"
	"github.com/dsvault/dsv/internal/meta"
	"github.com/dsvault/dsv/internal/meta/metapb"
	"github.com/dsvault/dsv/internal/operator/setup"
	"github.com/dsvault/dsv/internal/operator/setup/setuptest"
	"github.com/dsvault/dsv/internal/process"
)

// TestNodesStartFromWhatInitWrites: each node's file passes the node's own
// check, with its certificate good for its host, and no private file is open.
func TestNodesStartFromWhatInitWrites(t *testing.T) {
	dir := filepath.Join(t.TempDir(), "cluster")
	l := setup.Layout{Dir: dir}
	setuptest.Init(t, setup.Options{Dir: dir, Topology: setuptest.Topology("127.0.0.1:9094"), Offline: true})
	for _, id := range []dsv.NodeID{"n1", "n2", "n3", "n4", "n5"} {
		c, err := config.Load(l.NodeConfig(id), nil)
		if err != nil {
			t.Fatal(err)
		}
		if c.Node.ID != id || c.Quorum != (dsv.Quorum{N: 5, K: 3, W: 4}) || len(c.Members) != 5 || c.Node.DataDir != filepath.Join(l.Node(id), "data") {
			t.Errorf("%s: %+v", id, c)
		}
		who, err := identity.Load(c.Identity)
		if err != nil {
			t.Fatal(err)
		}
		if want := (identity.ID{TrustDomain: "prod", Cluster: "prod", Role: identity.RoleNode, Name: string(id)}); who.ID() != want {
			t.Errorf("%s has the identity %s", id, who.ID())
		}
	}
	for _, id := range []dsv.NodeID{"k1", "k2", "k3"} {
		c := daemon.DefaultConfig()
		c.Identity = setup.Identity(l.Keeper(id))
		if _, err := c.LoadIdentity(); err != nil {
			t.Error(err)
		}
	}
	b := process.DefaultConfig(identity.RoleBroker, "")
	b.Identity = setup.Identity(l.Broker())
	if _, err := b.LoadIdentity(); err != nil {
		t.Error(err)
	}
	err := filepath.WalkDir(dir, func(p string, d fs.DirEntry, err error) error {
		if err != nil {
			return err
		}
		st, err := d.Info()
		if err == nil && st.Mode().Perm()&0o077 != 0 && !strings.HasSuffix(p, ".crt") {
			t.Errorf("%s has mode %v", p, st.Mode())
		}
		return err
	})
	if err != nil {
		t.Error(err)
	}
}

// TestInitTwiceChangesNothing: files keep their bytes, the log its records.
func TestInitTwiceChangesNothing(t *testing.T) {
	l := setuptest.Begin(t)
	first := setuptest.Init(t, setup.Options{Dir: l.Dir})
	files, records := snapshot(t, l.Dir), setuptest.ReadLog(t, l)
	for name, o := range map[string]setup.Options{
		"without topology": {Dir: l.Dir},
		"with the same":    {Dir: l.Dir, Topology: setuptest.Stored(t, l)},
		"offline":          {Dir: l.Dir, Offline: true},
	} {
		out := setuptest.Init(t, o)
		if strings.Contains(out, "made") || strings.Contains(out, "CONFIG") {
			t.Errorf("%s: made something again:\n%s", name, out)
		}
		if d := cmp.Diff(files, snapshot(t, l.Dir)); d != "" {
			t.Errorf("%s: files changed:\n%s", name, d)
		}
	}
	if d := cmp.Diff(records, setuptest.ReadLog(t, l), protocmp.Transform()); d != "" {
		t.Errorf("the log changed:\n%s", d)
	}
	if len(records) != 6 {
		t.Errorf("%d records, want four CONFIGs and two tokens:\n%v\n%s", len(records), records, first)
	}
}

// TestTheLogSaysWhatTheTopologySays reads the records back as a node does.
func TestTheLogSaysWhatTheTopologySays(t *testing.T) {
	l := setuptest.Begin(t)
	out := setuptest.Init(t, setup.Options{Dir: l.Dir})
	top := setuptest.Stored(t, l)
	grants := map[string]auth.Verb{}
	for place, rec := range setuptest.ReadLog(t, l) {
		if rec.GetSetting() == nil {
			c, void := meta.Accept(meta.Config{}, rec.GetConfig())
			if void != "" || c.ClusterID != top.Cluster.ID || !slices.Equal(c.Members, []dsv.NodeID{"n1", "n2", "n3", "n4", "n5"}) || c.Q != (dsv.Quorum{K: 3, N: 5, W: 4}) || c.Partitions != 3 {
				t.Errorf("%s: %s %+v", place, void, c)
			}
			continue
		}
		s := new(metapb.Token)
		if err := proto.Unmarshal(rec.GetSetting().GetValue(), s); err != nil {
			t.Fatal(err)
		}
		g, err := auth.FromProto(s)
		if err != nil {
			t.Fatal(err)
		}
		if g.Prefixes[0].String() != "" {
			t.Errorf("%+v", g)
		}
		grants[string(g.Key[:])] = g.Verbs
	}
	for path, want := range map[string]auth.Verb{l.AdminToken(): auth.Admin, l.Token(): auth.AllVerbs} {
		token, err := setup.ReadToken(path)
		if err != nil {
			t.Fatal(err)
		}
		if key := token.Public(); grants[string(key[:])] != want {
			t.Errorf("%s may do %v, want %v", path, grants[string(key[:])], want)
		}
		if strings.Contains(out, string(token.Text().Reveal())) || !strings.Contains(out, path) {
			t.Errorf("the output must name the token's file and not show its text:\n%s", out)
		}
	}
}

// TestInitGoesOn: whatever one part is missing comes back, and nothing else
// changes.
func TestInitGoesOn(t *testing.T) {
	l := setuptest.Begin(t)
	setuptest.Init(t, setup.Options{Dir: l.Dir})
	before := snapshot(t, l.Dir)
	for name, missing := range map[string][]string{
		"a node's copy of a key": {"nodes/n2/log.key"},
		"a node's file":          {"nodes/n2/dsv.yaml"},
		"a pair":                 {"nodes/n2/tls.crt", "nodes/n2/tls.key"},
		"a certificate alone":    {"keepers/k1/tls.crt"},
		"a keeper":               {"keepers/k2"},
		"the store of keys":      {"broker/keystore.pem"},
		"the shared keys":        {"keys/log.key", "keys/gossip.key"},
		"the people":             {"people/people.pub", "people/cluster.yaml"},
	} {
		t.Run(name, func(t *testing.T) {
			for _, m := range missing {
				if err := os.RemoveAll(filepath.Join(l.Dir, m)); err != nil {
					t.Fatal(err)
				}
			}
			setuptest.Init(t, setup.Options{Dir: l.Dir})
			after := snapshot(t, l.Dir)
			for p, text := range before {
				touched := false
				for _, m := range missing {
					if strings.HasPrefix(m, "keys") || strings.HasPrefix(m, "people") {
						continue // the nodes know these, and no others
					}
					touched = touched || strings.HasPrefix(p, strings.TrimSuffix(strings.TrimSuffix(m, ".crt"), ".key"))
				}
				if _, ok := after[p]; !ok {
					t.Errorf("%s did not come back", p)
				} else if !touched && after[p] != text {
					t.Errorf("%s changed", p)
				}
			}
			before = after
		})
	}
	if err := os.Remove(l.Token()); err != nil {
		t.Fatal(err)
	}
	out := setuptest.Init(t, setup.Options{Dir: l.Dir})
	if !strings.Contains(out, "is missing and was made earlier") || setup.Exists(l.Token()) {
		t.Errorf("a second first token:\n%s", out)
	}
	if n := len(setuptest.ReadLog(t, l)); n != 6 {
		t.Errorf("%d records after all that, want 6", n)
	}
}

// TestTokenFileBeforeRecord: a run that died between the two is completed
// with the same token.
func TestTokenFileBeforeRecord(t *testing.T) {
	l, b := setuptest.BeginWithBroker(t)
	setuptest.Init(t, setup.Options{Dir: l.Dir})
	recreate(t, b, commitlog.Control)
	remember(t, l, setup.Configured)
	token := auth.NewToken()
	if err := os.WriteFile(l.AdminToken(), append(token.AdminText().Reveal(), '\n'), 0o600); err != nil {
		t.Fatal(err)
	}
	setuptest.Init(t, setup.Options{Dir: l.Dir})
	if got := setuptest.ReadLog(t, l)["65535:1"].GetSetting().GetId(); got != token.ID {
		t.Errorf("the log has token %s, the file %s", got, token.ID)
	}
}

// TestInitOnRealKafka runs where DSV_TEST_KAFKA names brokers.
func TestInitOnRealKafka(t *testing.T) {
	addrs := os.Getenv("DSV_TEST_KAFKA")
	if addrs == "" {
		t.Skip("DSV_TEST_KAFKA is not set: make test-kafka sets it")
	}
	l := setup.Layout{Dir: filepath.Join(t.TempDir(), "cluster")}
	top := setuptest.Topology(strings.Split(addrs, ",")...)
	top.Log.TLS, top.Cluster.Name = false, fmt.Sprintf("setup-%d", time.Now().UnixNano())
	for range 2 {
		setuptest.Init(t, setup.Options{Dir: l.Dir, Topology: top})
	}
	if n := len(setuptest.ReadLog(t, l)); n != 6 {
		t.Errorf("%d records after two runs, want 6", n)
	}
	other := setup.Layout{Dir: filepath.Join(t.TempDir(), "other")}
	setuptest.Refuse(t, setup.Options{Dir: other.Dir, Topology: top}, dsv.KindConflict, "the topics belong to another cluster")
}

// A node has another address in the topology: its certificate and the custodians' list follow.
func TestNodeMoves(t *testing.T) {
	l := setup.Layout{Dir: filepath.Join(t.TempDir(), "cluster")}
	setuptest.Init(t, setup.Options{Dir: l.Dir, Topology: setuptest.Topology("127.0.0.1:9094"), Offline: true})
	r, err := setup.Open(l.Dir, io.Discard)
	if err != nil {
		t.Fatal(err)
	}
	r.Topology.Nodes[1].Host = "new.example.com"
	if err := errors.Join(r.WriteTopology(), r.Close()); err != nil {
		t.Fatal(err)
	}
	setuptest.Init(t, setup.Options{Dir: l.Dir, Offline: true})
	f := setup.Identity(l.Node(r.Topology.Nodes[1].ID))
	if pair, err := tls.LoadX509KeyPair(f.Cert, f.Key); err != nil || pair.Leaf.VerifyHostname("new.example.com") != nil {
		t.Errorf("the certificate lacks the new name, or %v", err)
	}
	if text, _ := os.ReadFile(l.CustodianCluster()); !strings.Contains(string(text), "new.example.com") {
		t.Errorf("people ask the old address:\n%s", text)
	}
}

func snapshot(t *testing.T, dir string) map[string]string {
	t.Helper()
	files := map[string]string{}
	err := filepath.WalkDir(dir, func(p string, d fs.DirEntry, err error) error {
		if err != nil || d.IsDir() {
			return err
		}
		b, err := os.ReadFile(p)
		rel, _ := filepath.Rel(dir, p)
		files[rel] = string(b)
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
	return files
}
