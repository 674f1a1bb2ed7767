package main

import (
	"strings"
	"testing"

	"github.com/rogpeppe/go-internal/testscript"

	"github.com/dsvault/dsv/internal/dev"
	"github.com/dsvault/dsv/tests/kit/long"
)

// Protection is for good, so this script has a cluster of its own.
func TestProtect(t *testing.T) {
	long.Slow(t)
	dir := t.TempDir()
	c, err := dev.Start(t.Context(), dev.Options{Dir: dir, Protect: []string{"bank"}})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = c.Close() })
	testscript.Run(t, testscript.Params{
		Dir: "testdata/protect", RequireExplicitExec: true,
		Setup: func(env *testscript.Env) error {
			ordinary := c.Context()
			env.Setenv("DSV_ADDR", strings.Join(ordinary.Addr, ","))
			env.Setenv("DSV_CA", ordinary.CA)
			env.Setenv("DSV_TOKEN_FILE", ordinary.TokenFile)
			env.Setenv("DSV_ADMIN_TOKEN_FILE", ordinary.AdminTokenFile)
			env.Setenv("HOME", env.WorkDir)
			env.Setenv("DIR", dir)
			env.Setenv("FIRST", c.Fingerprint())
			return nil
		},
		Cmds: map[string]func(*testscript.TestScript, bool, []string){"code": code, "await": awaitText},
	})
}
