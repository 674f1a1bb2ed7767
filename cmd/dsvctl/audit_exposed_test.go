package main

import (
	"strings"
	"testing"

	"github.com/rogpeppe/go-internal/testscript"

	"github.com/dsvault/dsv/tests/kit/long"
)

// TestCompare has a cluster of its own, since --compare reads all secrets.
func TestCompare(t *testing.T) {
	long.Slow(t)
	_, params := scriptCluster(t)
	params.Dir = "testdata/compare"
	testscript.Run(t, atOneNode(params))
}

func TestLeaksEndToEnd(t *testing.T) {
	long.Only(t)
	for _, names := range []string{"compare/compare", "cluster/scan cluster/scan_audit cluster/mask"} {
		t.Run(names, func(t *testing.T) {
			c, params := scriptCluster(t, "/")
			testscript.Run(t, endToEnd(c, params, scriptsIn("testdata/", names)))
		})
	}
}

// atOneNode has scripts ask one node, which has applied each write that it has acknowledged.
func atOneNode(params testscript.Params) testscript.Params {
	setup := params.Setup
	params.Setup = func(env *testscript.Env) error {
		err := setup(env)
		first, _, _ := strings.Cut(env.Getenv("DSV_ADDR"), ",")
		env.Setenv("DSV_ADDR", first)
		return err
	}
	return params
}
