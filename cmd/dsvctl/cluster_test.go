package main

import (
	"encoding/json"
	"flag"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/rogpeppe/go-internal/testscript"
	"github.com/spf13/cobra"
	"github.com/spf13/cobra/doc"

	"github.com/dsvault/dsv/internal/base/version"
	"github.com/dsvault/dsv/internal/ctl/cmdutil"
	"github.com/dsvault/dsv/internal/ctl/exit"
	"github.com/dsvault/dsv/internal/dev"
	"github.com/dsvault/dsv/tests/kit/long"
)

// TestScriptsOnACluster runs testdata/cluster/*.txtar against five real nodes. Each script keeps to
// namespaces that begin with its name.
func TestScriptsOnACluster(t *testing.T) {
	long.Slow(t)
	_, params := scriptCluster(t)
	params.Dir = "testdata/cluster"
	testscript.Run(t, params)
}

// scriptCluster starts five nodes, and returns the parameters for scripts that use them in the ordinary mode.
func scriptCluster(t *testing.T, protected ...string) (*dev.Cluster, testscript.Params) {
	dir := t.TempDir()
	c, err := dev.Start(t.Context(), dev.Options{Dir: dir, Protect: protected})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = c.Close() })
	examples, err := filepath.Abs("testdata/examples")
	if err != nil {
		t.Fatal(err)
	}
	return c, testscript.Params{
		RequireExplicitExec: true,
		Condition:           modeIs("ordinary"),
		Setup: func(env *testscript.Env) error {
			for _, line := range c.Exports() {
				name, value, _ := strings.Cut(strings.TrimPrefix(line, "export "), "=")
				if strings.HasPrefix(name, "DSV_") { // Scripts that import from a Vault name their own.
					env.Setenv(name, strings.Trim(value, "'"))
				}
			}
			env.Setenv("HOME", env.WorkDir)
			env.Setenv("EXAMPLES", examples)
			env.Setenv("PEOPLE", filepath.Join(dir, "people"))
			env.Setenv("OPERATOR_KEY", filepath.Join(dir, "operator-1.key"))
			return nil
		},
		Cmds: map[string]func(*testscript.TestScript, bool, []string){
			"code": code, "mode": mode, "now": now, "await": awaitText, "json": printsJSON,
			"cable": cuttableRelay, "stale-tree": staleTreeRelay,
		},
	}
}

// printsJSON runs a command with -o json, and asks for one JSON value: json dsvctl role list
// It accepts a partial answer, as audit queries give one when a node is slow.
func printsJSON(ts *testscript.TestScript, _ bool, args []string) {
	err := ts.Exec(args[0], append(args[1:], "-o", "json")...)
	if exitErr, ok := err.(interface{ ExitCode() int }); !ok || exitErr.ExitCode() != exit.Degraded {
		ts.Check(err)
	}
	if !json.Valid([]byte(ts.ReadFile("stdout"))) {
		ts.Fatalf("the output is not one JSON value")
	}
}

// awaitText waits until a file matches: await PATTERN FILE
func awaitText(ts *testscript.TestScript, _ bool, args []string) {
	for end := time.Now().Add(time.Minute); ; time.Sleep(20 * time.Millisecond) {
		text, _ := os.ReadFile(ts.MkAbs(args[1]))
		if regexp.MustCompile(args[0]).Match(text) {
			return
		}
		if time.Now().After(end) {
			ts.Fatalf("%s has %q", args[1], text)
		}
	}
}

var manDir = flag.String("man", "", "keep the man pages in this directory")

// TestManPages makes the man pages from the help of the commands. make dist keeps them.
func TestManPages(t *testing.T) {
	dir := *manDir
	if dir == "" {
		dir = t.TempDir()
	}
	root := newRoot(&cmdutil.App{})
	root.DisableAutoGenTag = true
	asWritten(root)
	if err := doc.GenManTree(root, &doc.GenManHeader{Section: "1", Source: "DSV " + version.Release, Manual: "DSV"}, dir); err != nil {
		t.Fatal(err)
	}
	page, err := os.ReadFile(filepath.Join(dir, "dsvctl-secret-import.1"))
	if err != nil || !strings.Contains(string(page), "VAULT_ADDR, VAULT_TOKEN") || !strings.Contains(string(page), "--dry-run") {
		t.Errorf("%s, %v", page, err)
	}
}

// asWritten keeps the help texts from being read as Markdown.
func asWritten(cmd *cobra.Command) {
	if cmd.Long != "" {
		cmd.Long = "```\n" + cmd.Long + "\n```"
	}
	for _, c := range cmd.Commands() {
		asWritten(c)
	}
}
