package rekey_test

import (
	"bytes"
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/keys/custodian"
	"github.com/dsvault/dsv/internal/keys/identity"
	"github.com/dsvault/dsv/internal/meta"
	"github.com/dsvault/dsv/internal/operator/configlog"
	"github.com/dsvault/dsv/internal/operator/rekey"
	"github.com/dsvault/dsv/internal/operator/setup"
	"github.com/dsvault/dsv/internal/operator/setup/setuptest"
)

// One key of the operator is lost: the other one replaces it, and can be replaced by the new
// one. The lost key counts no more.
func TestReplaceOperator(t *testing.T) {
	l := setuptest.Begin(t)
	if out := setuptest.Init(t, setup.Options{Dir: l.Dir}); !strings.Contains(out, l.OperatorKey(1)) || !strings.Contains(out, l.OperatorKey(2)) {
		t.Errorf("init does not say where the operator's keys belong:\n%s", out)
	}
	safe := filepath.Join(t.TempDir(), "operator-1.key")
	setuptest.CopyFile(t, l.OperatorKey(1), safe)
	lost, err := os.ReadFile(l.OperatorKey(2))
	if err != nil {
		t.Fatal(err)
	}
	replace := func(with string) error {
		return setuptest.ReplaceOperator(t.Context(), l.Dir, with, new(strings.Builder))
	}
	if err := replace(l.MemberKey("n1")); dsv.KindOf(err) != dsv.KindInvalid {
		t.Errorf("with a member's key: %v", err)
	}
	said := new(strings.Builder)
	if err := setuptest.ReplaceOperator(t.Context(), l.Dir, safe, said); err != nil || !strings.Contains(said.String(), "n5 may not have read this") || !strings.Contains(said.String(), "prod.control.N with an N above 0,") {
		t.Fatalf("while no node runs: %v\n%s", err, said)
	}
	setuptest.Init(t, setup.Options{Dir: l.Dir}) // it keeps the fingerprint
	top, _ := setup.LoadTopology(l.Topology())
	all, now, _ := (&setup.Directory{Dir: l.Dir, Topology: top}).KnownConfigs()
	if c, err := custodian.ReadCluster(l.CustodianCluster()); err != nil || c.Fingerprint != meta.Fingerprints(all)[1] || c.Fingerprint == c.ID {
		t.Errorf("the people are given %+v, and the CONFIG is %s: %v", c, now.ID(), err)
	}
	fresh, err := identity.ReadKeyFile(l.OperatorKey(2))
	if err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(safe+".lost", lost, 0o600); err != nil {
		t.Fatal(err)
	}
	if err := replace(safe + ".lost"); dsv.KindOf(err) != dsv.KindInvalid {
		t.Errorf("with the lost key: %v", err)
	}
	if err := replace(l.OperatorKey(2)); err != nil {
		t.Errorf("with the new key: %v", err)
	}

	if err := setuptest.ReplaceMember(t.Context(), l.Dir, "n9", l.OperatorKey(2), new(strings.Builder)); dsv.KindOf(err) != dsv.KindInvalid {
		t.Errorf("of no member: %v", err)
	}
	if err := setuptest.ReplaceMember(t.Context(), l.Dir, "n2", l.OperatorKey(2), new(strings.Builder)); err != nil {
		t.Fatal(err)
	}
	member, err := identity.ReadKeyFile(l.MemberKey("n2"))
	if err != nil {
		t.Fatal(err)
	}

	// Every partition has followed, as a node reads it.
	conf := map[string]meta.Config{}
	log := setuptest.ReadLog(t, l)
	for _, p := range []string{"0", "1", "2", "65535"} {
		for offset := 0; ; offset++ {
			rec := log[p+":"+string(rune('0'+offset))]
			if rec == nil {
				break
			}
			if c, void := meta.Accept(conf[p], rec.GetConfig()); void == "" {
				conf[p] = c
			}
		}
		if c := conf[p]; c.Epoch != 4 || !bytes.Equal(c.MemberKeys[1], setuptest.Public(member)) || c.ClusterID != setuptest.Stored(t, l).Cluster.ID || !bytes.Equal(c.Operators[1], setuptest.Public(fresh)) {
			t.Errorf("partition %s: %+v", p, c)
		}
	}
	setuptest.Init(t, setup.Options{Dir: l.Dir}) // init still knows its log
}

// An attacker has put a forged CONFIG into a partition before the compromised key was replaced. It counts there, and
// the operator learns of it.
func TestAttackerBeforeReplaceOperator(t *testing.T) {
	l := setuptest.Begin(t)
	setuptest.Init(t, setup.Options{Dir: l.Dir})
	r := setuptest.View(t, l, io.Discard)
	log, err := configlog.Open(t.Context(), r, "test", nil)
	if err != nil {
		t.Fatal(err)
	}
	defer log.Close()
	compromised, err := setup.OperatorKey(l.OperatorKey(2))
	if err != nil {
		t.Fatal(err)
	}
	forged := log.Found.Config
	forged.Operators = forged.Operators[1:]
	pb, err := forged.Sign(compromised, log.Found.Config)
	if err != nil {
		t.Fatal(err)
	}
	if err := setuptest.AppendConfig(t.Context(), log.Log, pb, 1); err != nil {
		t.Fatal(err)
	}
	err = setuptest.ReplaceOperator(t.Context(), l.Dir, l.OperatorKey(1), new(strings.Builder))
	if dsv.KindOf(err) != dsv.KindConflict || !strings.Contains(err.Error(), "partition 1 ") {
		t.Errorf("got %v", err)
	}
}

// A copy of the directory was made while a replacement was under way, and has kept the file of that run.
func TestALeftOverKeyNeverCountsAgain(t *testing.T) {
	l := setuptest.Begin(t)
	setuptest.Init(t, setup.Options{Dir: l.Dir})
	r := setuptest.View(t, l, io.Discard)
	key, err := setup.OperatorKey(l.OperatorKey(1))
	setuptest.Must(t, err)
	for node, file := range map[dsv.NodeID]string{"": l.OperatorKey(2), "n1": l.MemberKey("n1")} {
		setuptest.Must(t, rekey.Replace(t.Context(), r, key, node))
		compromised, err := os.ReadFile(file)
		setuptest.Must(t, err)
		setuptest.Must(t, rekey.Replace(t.Context(), r, key, node))
		setuptest.Must(t, os.WriteFile(file+".new", compromised, 0o600))
		if err := rekey.Replace(t.Context(), r, key, node); err == nil || !strings.Contains(err.Error(), "was used before") {
			t.Errorf("%s: %v", file, err)
		}
		setuptest.Must(t, os.Remove(file+".new"))
		setuptest.Must(t, rekey.Replace(t.Context(), r, key, node))

		inUse, err := os.ReadFile(file)
		setuptest.Must(t, err)
		setuptest.Must(t, os.WriteFile(file+".new", inUse, 0o600))
		setuptest.Must(t, rekey.Replace(t.Context(), r, key, node))
		if now, _ := os.ReadFile(file); bytes.Equal(now, inUse) {
			t.Errorf("%s: the key that was in use has stayed", file)
		}
	}
}
