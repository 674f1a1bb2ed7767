package compat

import (
	"context"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/dsvault/dsv/tests/compat/release"
	"github.com/dsvault/dsv/tests/kit/configtest"
	"github.com/dsvault/dsv/tests/kit/long"
)

// TestLegacyFixture runs the programs on a few files that release.Legacy wrote.
func TestLegacyFixture(t *testing.T) {
	release.Require(t)
	t.Parallel()
	expectRefusals(t, configtest.OldDirectory(t))
}

// TestLegacyDirectories has the real programs of release.Legacy write the directories, and read them afterwards.
func TestLegacyDirectories(t *testing.T) {
	release.Require(t)
	long.Only(t)
	t.Parallel()
	oldBin := release.Legacy.Bin(t)
	oldCtl := func(stdin string, args ...string) string {
		t.Helper()
		cmd := exec.CommandContext(t.Context(), filepath.Join(oldBin, "dsvctl"), args...)
		cmd.Env = []string{}
		out, err := run(cmd, stdin)
		must(t, err)
		return out
	}
	secretCommand := func(s site, args ...string) []string {
		return append([]string{"secret", "--addr", strings.Join(s.endpoints, ","), "--ca", s.lay.CACert(),
			"--token-file", filepath.Join(s.lay.Dir, "operator.token"), "-n", "dev"}, args...)
	}

	devDir := t.TempDir()
	s, stop := startDev(t, oldBin, devDir)
	oldCtl("one", secretCommand(s, "put", "KEY", "-")...)
	oldCtl("two", secretCommand(s, "put", "KEY", "-")...)
	stop()
	expectRefusals(t, devDir)

	s, stop = startDev(t, oldBin, devDir)
	got := oldCtl("", secretCommand(s, "get", "KEY", "--version", "1")...)
	if got != "one" {
		t.Errorf("the old programs now read %q", got)
	}
	stop()

	initDir := t.TempDir()
	oldCtl("", "init", "--offline", "--dir", initDir, "--file", s.lay.Topology())
	expectRefusals(t, initDir)
}

// expectRefusals runs each command that could write to an old cluster directory, whose addresses are all on loopback.
func expectRefusals(t *testing.T, dir string) {
	t.Helper()
	bin := release.Tree.Bin(t)
	newDir := filepath.Join(t.TempDir(), "new")
	newInit := exec.Command(filepath.Join(bin, "dsvctl"), "init", "--offline", "--dir", newDir, "--cluster", "new",
		"--nodes", "n1=127.0.0.1,n2=127.0.0.2,n3=127.0.0.3,n4=127.0.0.4,n5=127.0.0.5",
		"--keepers", "k1=127.0.1.1,k2=127.0.1.2,k3=127.0.1.3", "--brokers", "127.0.0.1:1")
	_, err := run(newInit, "")
	must(t, err)

	var uses []func() error
	for _, command := range []string{
		"dsvnode dev --dir OLD",
		"dsvnode serve --config OLD/nodes/n1/dsv.yaml --check",
		"dsvnode serve --config OLD/nodes/n1/dsv.yaml",
		"dsvnode bootstrap --config OLD/nodes/n1/dsv.yaml",
		"dsvnode broker --plaintext --data-dir OLD/broker-data",
		"dsvctl init --dir OLD",
		"dsvctl init --dir OLD --offline --file NEW/cluster.yaml",
		"dsvctl certs renew --dir OLD",
		"dsvctl people set 2/3 --dir OLD",
		"dsvctl log rebuild --yes --dir OLD --with NEW/operator-1.key",
		"dsvctl member remove n5 --yes --dir OLD --with NEW/operator-1.key",
	} {
		words := strings.Fields(command)
		for i, word := range words {
			words[i] = strings.NewReplacer("OLD", dir, "NEW", newDir).Replace(word)
		}
		uses = append(uses, func() error {
			ctx, cancel := context.WithTimeout(t.Context(), limit)
			defer cancel()
			_, err := run(exec.CommandContext(ctx, filepath.Join(bin, words[0]), words[1:]...), "")
			return err
		})
	}
	configtest.RefusesOld(t, dir, uses...)
}
