package integration

import (
	"errors"
	"os/exec"
	"strings"
	"testing"

	"github.com/dsvault/dsv/internal/access/auth"
	"github.com/dsvault/dsv/internal/base/lists"
	"github.com/dsvault/dsv/tests/kit/cluster"
	"github.com/dsvault/dsv/tests/kit/long"
)

// exitOf runs a command, and returns what it has printed and its exit code.
func exitOf(t *testing.T, cmd *exec.Cmd) (string, int) {
	t.Helper()
	out, err := cmd.CombinedOutput()
	if _, exited := errors.AsType[*exec.ExitError](err); err != nil && !exited {
		t.Error(err)
	}
	return string(out), cmd.ProcessState.ExitCode()
}

// expectActive runs a command at n1. It must say that its change is not active if, and only if, the exit code is 6.
func (w *world) expectActive(t *testing.T, code int, line string) {
	cmd := w.Ctl(t.Context(), strings.Fields(line)...)
	cmd.Env = append(cmd.Env, "DSV_ADDR="+w.Endpoint(0), "XDG_CONFIG_HOME="+t.TempDir())
	if out, got := exitOf(t, cmd); got != code || strings.Contains(out, "not in force yet") != (code == 6) {
		t.Errorf("%s: exit code %d, want %d\n%s", line, got, code, out)
	}
}

// A command that takes a right away succeeds with one node down. It does not while k nodes have not read its change.
func TestAChangeThatIsNotActiveIsNoSuccess(t *testing.T) {
	long.Slow(t)
	embeddedOnly(t)
	w := ownWorld(t, "in-force", 5)
	lay := w.Layout()
	signed := " --dir " + lay.Dir + " --with " + lay.OperatorKey(1)
	expect := func(code int, line string) { w.expectActive(t, code, line) }
	tokens := lists.Map([]string{"first", "second"}, func(name string) string {
		token, err := w.Issue(t.Context(), w.at[0], auth.TokenRequest{Name: name, Prefixes: []string{"a"}, Verbs: []string{"read"}})
		if err != nil {
			t.Fatal(err)
		}
		return token.ID
	})
	expect(0, "role create readers --rule a=read")
	spare, err := w.PlanNode("n6")
	if err != nil {
		t.Fatal(err)
	}
	expect(0, "member add "+spare+signed)

	if err := w.Node(4).Kill(); err != nil {
		t.Fatal(err)
	}
	expect(0, "token revoke "+tokens[0])
	expect(0, "operator replace --yes"+signed)
	expect(0, "protect first --yes"+signed)
	expect(0, "member remove n6 --stolen --yes"+signed)

	if err := errors.Join(w.Node(3).Kill(), w.Node(2).Kill()); err != nil {
		t.Fatal(err)
	}
	expect(6, "token revoke --timeout 3s "+tokens[1])
	expect(6, "token revoke --timeout 1s second")
	expect(6, "role delete --timeout 3s readers")
	expect(6, "role delete --timeout 1s readers")
	expect(6, "operator replace --yes"+signed)
	expect(6, "protect second --yes"+signed)
	expect(6, "nodes new-key n2 --yes"+signed)
	expect(6, "member remove n6 --stolen --yes"+signed)
}

// Nodes that run and get no records still serve a revoked token, and still accept a replaced key.
func TestNodesThatAreHeldBackConfirmNoChange(t *testing.T) {
	long.Only(t)
	w := ownWorld(t, "held-back", 5, func(o *cluster.Options) { o.CuttableLog = true })
	replace := "operator replace --yes --dir " + w.Layout().Dir + " --with " + w.Layout().OperatorKey(1)
	token, err := w.Issue(t.Context(), w.at[0], auth.TokenRequest{Name: "ci", Prefixes: []string{"a"}, Verbs: []string{"read"}})
	if err := errors.Join(err, w.CutLog(2), w.CutLog(3), w.CutLog(4)); err != nil {
		t.Fatal(err)
	}
	w.expectActive(t, 6, "token revoke --timeout 5s "+token.ID)
	w.expectActive(t, 6, replace)

	if err := errors.Join(w.HealLog(2), w.HealLog(3), w.HealLog(4)); err != nil {
		t.Fatal(err)
	}
	w.healthy(t)
	w.expectActive(t, 0, "token revoke "+token.ID)
	w.expectActive(t, 0, replace)
}
