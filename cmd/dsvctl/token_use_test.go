package main

import (
	"fmt"
	"io"
	"net/http"
	"strings"
	"testing"

	"github.com/rogpeppe/go-internal/testscript"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/tests/kit/long"
)

// These scripts ask about all tokens, so they keep away from the cluster that the others share.
func TestScriptsAboutAllTokens(t *testing.T) {
	long.Slow(t)
	_, params := scriptCluster(t)
	params.Dir = "testdata/tokens"
	testscript.Run(t, params)
}

func TestExposedFindsWritesAtAnOldNode(t *testing.T) {
	const page = `{%s, "complete": true, "reads_complete": true, "gaps": []}`
	env := nodeThatDoes(t, func(w http.ResponseWriter, r *http.Request) {
		query := r.URL.Query()
		if query.Get("by") == string(dsv.AuditByExposure) {
			refuse(w, http.StatusBadRequest, dsv.CodeInvalid)
			return
		}
		w.Header().Set("DSV-Code", "ok")
		switch {
		case r.URL.Path == "/v1/whoami":
			io.WriteString(w, `{"rules": [{"prefix": "", "verbs": ["audit"]}]}`)
		case query.Get("operation") == "put":
			fmt.Fprintf(w, page, `"events": [
				{"operation": "put", "outcome": "ok", "namespace": "shop", "key": "STORED", "version": 3, "last": "2027-01-01T00:00:00Z"},
				{"operation": "put", "outcome": "denied", "namespace": "shop", "key": "REFUSED", "last": "2027-01-01T00:00:00Z"}]`)
		case r.URL.Path == "/v1/audit/events" && !query.Has("operation"):
			fmt.Fprintf(w, page, `"events": [{"operation": "login", "outcome": "ok", "caller_name": "bea"}]`)
		default:
			fmt.Fprintf(w, page, `"reads": [], "events": []`)
		}
	})
	printed, code := runInProcess(t, env, "audit exposed bea")
	printed = strings.Join(strings.Fields(printed), " ")
	if code != 0 || !strings.Contains(printed, "shop:STORED 3 unknown yes") || strings.Contains(printed, "REFUSED") {
		t.Errorf("exit code %d: %s", code, printed)
	}
}
