package compat

import (
	"errors"
	"os"
	"strings"
	"testing"

	"github.com/dsvault/dsv/tests/compat/release"
	"github.com/dsvault/dsv/tests/kit/cluster"
)

// Before the nodes begin to refuse reads and logins that work, log upgrade stops and lists them.
func TestUpgradeListsWhatItWouldRefuse(t *testing.T) {
	release.Require(t)
	t.Parallel()
	before, tree := release.Named("0.6").Bin(t), release.Tree.Bin(t)
	c, s := startCluster(t, cluster.Options{Bin: before})
	ctl := func(bin, line string) string {
		t.Helper()
		out, err := s.ctl(t, bin, "value", strings.Fields(line)...)
		must(t, err)
		return out
	}
	ctl(before, "secret put old:EXPIRED - --expires 1s")
	ctl(before, "secret put loaders:LD_PRELOAD -")
	ctl(before, "secret put harmless:PATH - --label dsv.allow-loader=true")
	ctl(before, "secret put harmless:LATER - --expires 30d")
	ctl(before, "secret put harmless:LD_AUDIT - --expires 1s")
	ctl(before, "secret delete harmless:LD_AUDIT")
	ctl(before, "role create shop --rule shop=read")
	ctl(before, "issuer create github --keys-file "+keysFile(t))
	ctl(before, "binding create github/any --role shop --repository acme/shop --branch main")
	ctl(before, "binding create github/harmless --role shop --repository acme/shop --claim event_name=push")
	ctl(before, "issuer create sso --url https://sso.example --keys-file "+keysFile(t))
	ctl(before, "binding create sso/staff --role shop --audience web --group staff --name-claim email")
	ctl(before, "binding create sso/harmless --role shop --audience web --email bea@example.com")
	ctl(before, "token create part --prefix harmless --verb list,observe --out "+s.lay.Dir+"/part.token")
	for i := range c.Nodes() {
		must(t, c.Node(i).Stop())
		c.Node(i).Use(tree)
		must(t, errors.Join(c.Node(i).Start(), c.WaitReady(t.Context(), i)))
	}

	upgrade := "log upgrade --dir " + s.lay.Dir + " --with " + s.lay.OperatorKey(1)
	stops := func(env []string, want ...string) {
		t.Helper()
		eventually(t, func() error {
			cmd := s.command(t, tree, strings.Fields(upgrade)...)
			cmd.Env = append(cmd.Env, env...)
			out, err := cmd.CombinedOutput()
			for _, text := range want {
				if err == nil || !strings.Contains(string(out), text) || strings.Contains(string(out), "harmless") {
					return errors.New("want a refusal with " + text + ", got: " + string(out))
				}
			}
			return nil
		})
	}
	stops(nil, "  old:EXPIRED\n", "  loaders:LD_PRELOAD\n", "  github/any\n", "  sso/staff\n", "nothing was done")

	must(t, os.Rename(s.lay.Token(), s.lay.Token()+".away"))
	stops([]string{"DSV_TOKEN_FILE="}, "cannot be listed")
	stops([]string{"DSV_TOKEN_FILE=" + s.lay.Dir + "/part.token"}, "may not list all secrets")
	must(t, os.Rename(s.lay.Token()+".away", s.lay.Token()))

	if out, err := s.command(t, tree, strings.Fields(upgrade+" --yes")...).CombinedOutput(); err != nil || !strings.Contains(string(out), "github/any") {
		t.Fatalf("with --yes: %v\n%s", err, out)
	}
	if out := ctl(tree, "binding create github/later --role shop --repository acme/shop --branch main"); !strings.Contains(out, " dsv\n") {
		t.Errorf("the cluster has lost its audience:\n%s", out)
	}
}
