package main

import (
	"io"
	"net/http"
	"strings"
	"testing"

	"github.com/dsvault/dsv/internal/ctl/cmdutil"
	"github.com/dsvault/dsv/internal/ctl/resolve"
)

// Each command that takes the values of an instant warns once if they may still change.
func TestNotFinalIsReported(t *testing.T) {
	const reference = `{"state":"found","version":1,"not_final":true}`
	getenv := nodeThatAnswers(t, `{"names":[{"namespace":"a","key":"K"},{"namespace":"a","key":"L"}],"value":"eA==","version":1,"not_final":true,`+
		`"references":[`+reference+`,`+reference+`]}`)
	for _, command := range []string{"get K", "rollback K", "copy a:K b:K", "export -"} {
		printed := new(strings.Builder)
		root := newRoot(&cmdutil.App{Stdout: io.Discard, Stderr: printed, Getenv: getenv})
		root.SetArgs(strings.Fields("secret " + command + " -n a --at 1h"))
		err := root.ExecuteContext(t.Context())
		if strings.Count(printed.String(), resolve.NotFinalWarning) != 1 {
			t.Errorf("%s: %v, and it says\n%s", command, err, printed)
		}
	}
}

// An export may be the last chance to save values, when no strict read succeeds any more.
func TestExportReadsValuesLocally(t *testing.T) {
	getenv := nodeThatAnswers(t, `{"names":[{"namespace":"a","key":"K"}],"value":"eA==","version":1}`, func(r *http.Request) {
		if strings.HasSuffix(r.URL.Path, "/K") && r.URL.Query().Get("consistency") != "local" {
			t.Errorf("it asks for %s", r.URL)
		}
	})
	root := newRoot(&cmdutil.App{Stdout: io.Discard, Stderr: io.Discard, Getenv: getenv})
	root.SetArgs(strings.Fields("secret export - -n a --consistency local"))
	if err := root.ExecuteContext(t.Context()); err != nil {
		t.Error(err)
	}
}

// Each command that reads locally warns once of a node that lags, also if the node finds nothing.
func TestALaggingNodeIsReported(t *testing.T) {
	for _, status := range []int{http.StatusOK, http.StatusNotFound} {
		for lag, warnings := range map[string]int{"0": 0, "90000": 1} {
			getenv := nodeThatDoes(t, func(w http.ResponseWriter, _ *http.Request) {
				w.Header().Set("DSV-Code", "ok")
				w.Header().Set("DSV-Lag", lag)
				w.WriteHeader(status)
				_, _ = io.WriteString(w, `{"names":[{"namespace":"a","key":"K"},{"namespace":"a","key":"L"}],"value":"eA==","version":1}`)
			})
			for _, command := range []string{"secret get K", "secret list", "secret history K", "secret export -", "ns list"} {
				printed, _ := runInProcess(t, getenv, command+" -n a --consistency local")
				if strings.Count(printed, "may lack the changes of the last 1m30s") != warnings {
					t.Errorf("%s, with status %d and a lag of %s:\n%s", command, status, lag, printed)
				}
			}
			if printed, _ := runInProcess(t, getenv, "secret get a:K"); strings.Contains(printed, "lagging behind") {
				t.Errorf("a strict read warns: %s", printed)
			}
		}
	}
}
