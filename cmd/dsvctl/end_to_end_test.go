package main

import (
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/rogpeppe/go-internal/testscript"

	"github.com/dsvault/dsv/internal/access/auth"
	"github.com/dsvault/dsv/internal/base/lists"
	"github.com/dsvault/dsv/internal/ctl/cmdutil"
	"github.com/dsvault/dsv/internal/dev"
	"github.com/dsvault/dsv/tests/kit/long"
)

// scriptMode is set while a script of the ordinary mode runs in end-to-end mode.
const scriptMode = "SCRIPT_END_TO_END"

// scriptMain is dsvctl in scripts. It has them create the tokens of the mode that they run in.
func scriptMain() {
	if inScript := os.Getenv("WORK") != ""; inScript {
		_ = os.Setenv("DSV_QUIET", "1") // A busy machine must not change the output.
	}
	createsToken := len(os.Args) > 2 && os.Args[1] == "token" && os.Args[2] == "create"
	if os.Getenv(scriptMode) != "" && createsToken && !slices.Contains(os.Args, "admin") {
		os.Args = append(os.Args, "--end-to-end")
	}
	main()
}

func scriptsIn(dir, names string) []string {
	return lists.Map(strings.Fields(names), func(name string) string { return dir + name + ".txtar" })
}

// TestEndToEnd runs testdata/end-to-end/*.txtar, which use both modes through the contexts plain and pinned.
func TestEndToEnd(t *testing.T) {
	long.Slow(t)
	c, params := scriptCluster(t, "pay", "rotation/pay/db", "mixed/inner", "vaulted", "render", "setfield", "undo", "undo-ttl")
	t.Run("contexts", func(t *testing.T) {
		both := params
		both.Dir = "testdata/end-to-end"
		both.Setup = func(env *testscript.Env) error {
			pinned := c.EndToEndContext()
			env.Setenv("HOME", env.WorkDir)
			env.Setenv("DSV_ADMIN_TOKEN_FILE", pinned.AdminTokenFile)
			env.Setenv("ADDR", strings.Join(pinned.Addr, ","))
			env.Setenv("NODE", pinned.Addr[0])
			env.Setenv("CA", pinned.CA)
			env.Setenv("FINGERPRINT", pinned.Fingerprint)
			env.Setenv("E2E", pinned.TokenFile)
			env.Setenv("ORDINARY", pinned.GatewayTokenFile)
			return nil
		}
		testscript.Run(t, both)
	})
	if !long.Enabled() {
		t.Run("some", func(t *testing.T) {
			testscript.Run(t, endToEnd(c, params, scriptsIn("testdata/cluster/", "render setfield undo")))
		})
	}
}

// TestAllScriptsEndToEnd runs the scripts about secrets, templates, programs and rotation with all namespaces protected.
// A line with [!e2e] needs a gateway, or an answer that TestScripts stages.
func TestAllScriptsEndToEnd(t *testing.T) {
	long.Only(t)
	t.Run("cluster", func(t *testing.T) {
		c, params := scriptCluster(t, "/")
		names := "all_or_none dates encrypted environments examples fallback fields files find formats keepoverrides keeprunning layered layers " +
			"manners metadata move own_template personal project promote recorded rename render rotate runfiles setfield slips spellings undo vault vaulthistory watch"
		testscript.Run(t, endToEnd(c, params, scriptsIn("testdata/cluster/", names)))
	})
	// These share their namespaces, so each gets a cluster.
	for name := range strings.FieldsSeq("empty env env_beside env_names files run secret slips") {
		t.Run(name, func(t *testing.T) {
			c, params := scriptCluster(t, "/")
			params = endToEnd(c, params, scriptsIn("testdata/", name))
			setup := params.Setup
			params.Setup = func(env *testscript.Env) error {
				if err := setup(env); err != nil {
					return err
				}
				env.Setenv("DSV_NAMESPACE", "")
				return createScriptTokens(env)
			}
			testscript.Run(t, params)
		})
	}
}

// endToEnd returns the parameters that run scripts of the ordinary mode in end-to-end mode.
func endToEnd(c *dev.Cluster, ordinary testscript.Params, files []string) testscript.Params {
	params := ordinary
	params.Files = files
	params.Condition = modeIs("e2e")
	params.Setup = func(env *testscript.Env) error {
		err := ordinary.Setup(env)
		pinned := c.EndToEndContext()
		env.Setenv("DSV_FINGERPRINT", pinned.Fingerprint)
		env.Setenv("DSV_TOKEN_FILE", pinned.TokenFile)
		env.Setenv("DSV_GATEWAY_TOKEN_FILE", pinned.GatewayTokenFile)
		env.Setenv(scriptMode, "1")
		return err
	}
	return params
}

// modeIs decides the condition [e2e].
func modeIs(mode string) func(string) (bool, error) {
	return func(condition string) (bool, error) {
		if condition != "e2e" {
			return false, fmt.Errorf("unknown condition %s", condition)
		}
		return mode == condition, nil
	}
}

// createScriptTokens creates the token files that TestScripts offers.
func createScriptTokens(env *testscript.Env) error {
	for name, verbs := range map[string]string{"reader": "read,list", "creator": "create"} {
		create := exec.Command("dsvctl", "token", "create", "--name", name, "--prefix", "team-a", "--verb", verbs, "--out", name+".token")
		create.Dir = env.WorkDir
		create.Env = env.Vars
		if output, err := create.CombinedOutput(); err != nil {
			return fmt.Errorf("%w: %s", err, output)
		}
	}
	return os.WriteFile(filepath.Join(env.WorkDir, "unknown.token"), auth.NewToken().EndToEndText().Reveal(), 0o600)
}

func TestCommandsOfEachModeExist(t *testing.T) {
	root := newRoot(&cmdutil.App{Stdout: io.Discard, Stderr: io.Discard})
	for _, name := range cmdutil.GatewayCommands {
		if cmd, _, err := root.Find(strings.Fields(name)); err != nil || cmd.CommandPath() != "dsvctl "+name {
			t.Errorf("there is no dsvctl %s: %v", name, err)
		}
	}
}
