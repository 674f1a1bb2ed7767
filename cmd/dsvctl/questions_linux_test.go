package main

import (
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"github.com/dsvault/dsv/internal/ctl/exit"
	"github.com/dsvault/dsv/tests/kit/long"
	"github.com/dsvault/dsv/tests/kit/pty"
)

// TestTypedCommandsAsk covers the questions that a script does not get.
func TestTypedCommandsAsk(t *testing.T) {
	long.Slow(t)
	c, _ := scriptCluster(t)
	dir := t.TempDir()
	cluster := c.Context()
	env := []string{
		"HOME=" + dir, "DSV_ADDR=" + strings.Join(cluster.Addr, ","), "DSV_CA=" + cluster.CA,
		"DSV_TOKEN_FILE=" + cluster.TokenFile, "DSV_ADMIN_TOKEN_FILE=" + cluster.AdminTokenFile,
	}
	stale := filepath.Join(dir, "stale.yaml")
	if err := os.WriteFile(stale, []byte("roles: {}\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	values := filepath.Join(dir, "values.env")
	if err := os.WriteFile(values, []byte("STAYS=other\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	mover := filepath.Join(dir, "mover.token")
	for _, step := range []struct{ command, answer, says string }{
		{"role create a --rule a=read", "", "created role a"},
		{"role create b --rule b=read", "", "created role b"},
		{"token create --name app --role a --role b", "", "(app)"},
		{"access apply " + stale, "no\n", "not confirmed"},
		{"role delete a", "no\n", "not confirmed"},
		{"role delete a", "a\n", "deleted role a"},
		{"access apply --yes " + stale, "", "deleted role b"},
		{"token revoke app", "no\n", "not confirmed"},
		{"token revoke app", "app\n", "revoked"},
		{"ns limits a: --max-versions 1", "no\n", "not confirmed"},
		{"ns limits b: --max-versions 1 -y", "", "max-versions"},
		{"ns limits b: --max-versions 0", "b\n", "max-versions"},
		{"role create c --rule c=reader", "", "created role c"},
		{"issuer create ci --url ci --keys-file " + cluster.CA, "", "created issuer ci"},
		{"binding create ci/job --role c --subject job", "", "created binding"},
		{"role delete c", "no\n", "not confirmed"},
		{"issuer delete ci", "no\n", "not confirmed"},
		{"binding delete ci/job", "ci/job\n", "deleted binding"},
		{"role delete c", "", "deleted role c"},
		{"context add self --addr " + strings.Join(cluster.Addr, ",") + " --ca " + cluster.CA + " --token-file " + cluster.TokenFile, "", "self"},
		{"secret generate from:STAYS", "", "version 1"},
		{"secret generate from:GOES", "", "version 1"},
		{"secret import dsv:self/from: -n to --history --prune -o json", "", `"state": "new"`},
		{"secret purge from:GOES -y", "", "is purged"},
		{"secret import dsv:self/from -n to --history --prune", "no\n", "not confirmed"},
		{"secret import dsv:self/from -n to --history --prune -o json", "self\n", `"state": "purged"`},
		{"secret import -n from --update " + values, "no\n", "not confirmed"},
		{"secret import -n from --update -o json " + values, "from\n", `"state": "changed"`},
		{"mount create m", "", "m"},
		{"secret generate m:K --field f", "", "version 1"},
		{"secret generate staging:K", "", "version 1"},
		{"secret generate prod:K", "", "version 1"},
		{"secret copy staging: prod: --update", "no\n", "not confirmed"},
		{"secret copy staging: prod: --update", "prod\n", "updated 1 secret"},
		{"secret delete staging:K", "", "is deleted"},
		{"secret undelete -r staging: --since 1h", "no\n", "not confirmed"},
		{"secret undelete -r staging: --since 1h", "staging:\n", "undeleted 1 secret"},
		{"role create d --rule d=read --rule e=read", "", "created role d"},
		{"role update d --rule d=reader --rule e=read", "", "updated role d"},
		{"role update d --rule f=read", "no\n", "not confirmed"},
		{"role update d --add-rule f=read", "", "updated role d"},
		{"secret generate a:OLD", "", "version 1"},
		{"token create --name mover --prefix a --verb read,history,destroy,import --out " + mover, "", "mover"},
		{"secret move a:OLD a:NEW --token-file " + mover, "no\n", "not confirmed"},
	} {
		control, _, cmd := onTerminal(t, env, step.command)
		if step.answer != "" {
			pty.ReadUntil(t, control, "to go on: ")
			if _, err := control.WriteString(step.answer); err != nil {
				t.Fatal(err)
			}
		}
		pty.ReadUntil(t, control, step.says)
		if err := cmd.Wait(); (err != nil) != (step.answer == "no\n") {
			t.Fatalf("%s: %v", step.command, err)
		}
	}

	for _, step := range []struct{ command, question, answer string }{
		{"mount delete m", "to go on: ", "m\n"},
		{"secret copy staging: m: --update", "to go on: ", "m\n"},
		{"secret rollback m: --at 1d", "to go on: ", "m\n"},
		{"secret put m:K --field f", "m:K", "value\n"},
	} {
		control, _, cmd := onTerminal(t, env, step.command)
		pty.ReadUntil(t, control, step.question)
		_, _, meanwhile := onTerminal(t, env, "secret generate m:K --field f --update")
		if err := meanwhile.Wait(); err != nil {
			t.Fatal(err)
		}
		if _, err := control.WriteString(step.answer); err != nil {
			t.Fatal(err)
		}
		if err := cmd.Wait(); cmd.ProcessState.ExitCode() != exit.Conflict {
			t.Errorf("%s, with a write during its question: %v", step.command, err)
		}
	}

	control, tty := pty.Open(t)
	script := exec.CommandContext(t.Context(), "sh", "-c", `dsvctl role update d --rule f=read && dsvctl token revoke mover; echo "exit $?"`)
	script.Env = append(env, "PATH="+os.Getenv("PATH"))
	script.Stdin = tty
	script.Stdout = tty
	script.SysProcAttr = &syscall.SysProcAttr{Setsid: true, Setctty: true}
	if err := script.Start(); err != nil {
		t.Fatal(err)
	}
	pty.ReadUntil(t, control, "exit 0")
	if err := script.Wait(); err != nil {
		t.Error(err)
	}
}
