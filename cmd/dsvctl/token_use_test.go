package main

import (
	"testing"

	"github.com/rogpeppe/go-internal/testscript"

	"github.com/dsvault/dsv/tests/kit/long"
)

// These scripts ask about all tokens, so they keep away from the cluster that the others share.
func TestScriptsAboutAllTokens(t *testing.T) {
	long.Slow(t)
	_, params := scriptCluster(t)
	params.Dir = "testdata/tokens"
	testscript.Run(t, params)
}
