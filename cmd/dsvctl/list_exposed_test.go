package main

import (
	"testing"

	"github.com/rogpeppe/go-internal/testscript"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/client"
	"github.com/dsvault/dsv/tests/kit/long"
)

// An import marks versions as compromised, for which the script would otherwise need compromised nodes.
func TestListOfCompromisedSecrets(t *testing.T) {
	long.Slow(t)
	cluster, params := scriptCluster(t)
	given := cluster.Context()
	c, err := client.New(client.Config{Endpoints: given.Addr, CAFile: given.CA, TokenFile: given.TokenFile})
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	for key, value := range map[string]string{
		"OLD": "old-value", "NEW": "replaced-value", "AGAIN": "again-value", "BACK": "back-value", "UNDONE": "undone-value",
		"GONE": "gone-value", "PURGED": "purged-value", "FIELD": `{"user":"first-user","password":"same-password"}`,
	} {
		path, err := dsv.ParsePath("shop", key)
		if err == nil {
			in := &dsv.ImportedVersion{Version: 1, Exposure: dsv.ExposureRead, Intervals: []dsv.Interval{{From: dsv.TimeOf(1)}}}
			_, err = c.ImportHistory(t.Context(), path, []dsv.Op{{Import: in, Value: dsv.SecretOf([]byte(value))}})
		}
		if err != nil {
			t.Fatal(err)
		}
	}
	params.Dir = "testdata/stolen"
	testscript.Run(t, params)
}
