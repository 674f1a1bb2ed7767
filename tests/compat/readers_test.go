package compat

import (
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/dsvault/dsv/internal/access/auth"
	"github.com/dsvault/dsv/tests/compat/release"
	"github.com/dsvault/dsv/tests/kit/cluster"
	"github.com/dsvault/dsv/tests/kit/issuer"
	"github.com/dsvault/dsv/tests/kit/long"
)

// Replicas are told apart only once the level is raised, and then also those that use the old dsvctl.
func TestReadersDuringAnUpgrade(t *testing.T) {
	release.Require(t)
	long.Only(t)
	t.Parallel()
	before := release.LatestBelow(auth.ReplicaLevel)
	old := &oldCluster{release: before, bin: before.Bin(t)}
	old.Cluster, old.site = startCluster(t, cluster.Options{Bin: old.bin})
	s, tree, dir := old.site, release.Tree.Bin(t), t.TempDir()
	at := func(node int) site { return site{endpoints: []string{old.Endpoint(node)}, lay: s.lay} }
	file := func(name, text string) string {
		must(t, os.WriteFile(filepath.Join(dir, name), []byte(text), 0o600))
		return filepath.Join(dir, name)
	}
	const url = "https://jobs.invalid"
	read := func(node int, replica string) {
		now := time.Now().Unix()
		jwt := signingKey.Sign(issuer.Claims{"iss": url, "sub": "web", "aud": "dsv", "iat": now, "exp": now + 600, "job_id": replica})
		cmd := at(node).command(t, old.bin, "secret", "get", "app:K")
		cmd.Env = append(cmd.Env, "DSV_TOKEN_FILE=", "DSV_JWT_FILE="+file("jwt", jwt))
		_, err := run(cmd, "")
		must(t, err)
	}
	expect := func(node int, line string, code int, text string) {
		t.Helper()
		out, err := at(node).command(t, tree, strings.Fields(line)...).CombinedOutput()
		if err != nil && exitCode(t, err) != code || err == nil && code != 0 || !strings.Contains(string(out), text) {
			t.Fatalf("%s: want the exit code %d and %q, got %v:\n%s", line, code, text, err, out)
		}
	}
	upgrade := func(nodes ...int) {
		for _, i := range nodes {
			must(t, old.Node(i).Stop())
			old.Node(i).Use(tree)
			must(t, errors.Join(old.Node(i).Start(), old.WaitReady(t.Context(), i)))
		}
		old.settle(t)
	}
	const behind = "audit readers app: --behind"
	rotate := "rotate --now " + file("rotate.yaml", "secrets:\n  app:K: {every: 30d, random: {}}\n")

	s.mustCtl(t, old.bin, "role", "create", "app", "--rule", "app=read")
	s.mustCtl(t, old.bin, "issuer", "create", "jobs", "--url", url, "--keys-file", keysFile(t))
	s.mustCtl(t, old.bin, "binding", "create", "jobs/web", "--role", "app", "--subject", "web")
	expect(4, rotate, 0, "rotated")
	read(4, "a")
	expect(4, rotate, 0, "rotated")

	upgrade(0, 1)
	expect(0, behind, 5, "(web)")
	expect(4, behind, 1, "too old")
	expect(4, rotate, 0, "(web) has read version 1")
	read(0, "a")
	expect(0, behind, 6, "replicas cannot be told apart")

	upgrade(2, 3, 4)
	old.upgradeLog(t)
	read(0, "b")
	expect(0, rotate, 0, "rotated")
	read(0, "a")
	expect(1, "audit verify", 0, "")
	must(t, old.Node(0).Stop())
	expect(1, behind, 5, " b ")
	read(1, "b")
	expect(1, behind+" --except a,b", 5, " - ") // The read from before the level was raised, until its login runs out.
	expect(1, behind+" --except web", 0, "nobody is behind")
}
