// Package scripts has what the test scripts share that run other people's programs.
package scripts

import (
	"context"
	"fmt"
	"os"
	"time"

	"github.com/rogpeppe/go-internal/testscript"

	"github.com/dsvault/dsv/internal/dev"
	"github.com/dsvault/dsv/tests/kit/cluster"
	"github.com/dsvault/dsv/tests/kit/programs"
)

// waitTimeout is how long anything may take on a busy machine.
const waitTimeout = time.Minute

// Prepare gives a script dsvctl and dsvnode, a home folder, and free ports in PORT1 and so on.
func Prepare(env *testscript.Env, ports int) error {
	bin, err := programs.Dir()
	if err != nil {
		return err
	}
	env.Setenv("PATH", bin+string(os.PathListSeparator)+env.Getenv("PATH"))
	env.Setenv("HOME", env.WorkDir)
	free, err := dev.FreePorts(ports)
	for i, port := range free {
		env.Setenv(fmt.Sprint("PORT", i+1), fmt.Sprint(port))
	}
	return err
}

// Commands returns these commands for a script:
//
//	eventually PROGRAM ARGS...   is like exec, but repeats the program until it succeeds
//	expand FILE...               fills in the variables in files, where ${$} stands for a dollar sign
func Commands() map[string]func(*testscript.TestScript, bool, []string) {
	return map[string]func(*testscript.TestScript, bool, []string){"eventually": eventually, "expand": expand}
}

func eventually(ts *testscript.TestScript, negated bool, args []string) {
	if negated || len(args) == 0 {
		ts.Fatalf("usage: eventually PROGRAM ARGS...")
	}
	ts.Check(cluster.Retry(context.Background(), waitTimeout, func() error { return ts.Exec(args[0], args[1:]...) }))
}

func expand(ts *testscript.TestScript, negated bool, files []string) {
	if negated || len(files) == 0 {
		ts.Fatalf("usage: expand FILE...")
	}
	for _, file := range files {
		ts.Check(os.WriteFile(ts.MkAbs(file), []byte(os.Expand(ts.ReadFile(file), ts.Getenv)), 0o600))
	}
}
