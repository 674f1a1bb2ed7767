package client

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync/atomic"
	"testing"
)

func TestGitHubIsAskedAgainAfterATransientFailure(t *testing.T) {
	const hangUp = 0
	for want, statuses := range map[string][]int{"the-jwt": {hangUp, 503, 429, 200}, "HTTP 403": {502, 403}} {
		var asked atomic.Int32
		runner := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
			status := statuses[asked.Add(1)-1]
			if status == hangUp {
				panic(http.ErrAbortHandler)
			}
			w.WriteHeader(status)
			fmt.Fprint(w, `{"value": "the-jwt"}`)
		}))
		jwt, err := gitHubActions(func(string) string { return runner.URL }, "")(t.Context())
		runner.Close()
		got := fmt.Sprint(string(jwt.Reveal()), err)
		if !strings.Contains(got, want) || int(asked.Load()) != len(statuses) {
			t.Errorf("%v: %s after %d requests", statuses, got, asked.Load())
		}
	}
}
