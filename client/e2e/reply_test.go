package e2e

import (
	"net/http"
	"testing"
)

func TestOnlyAMissingRouteCountsWithoutAConfig(t *testing.T) {
	for r, want := range map[*reply]bool{
		{status: http.StatusNotFound, newRoute: true}: true,
		{status: http.StatusOK, newRoute: true}:       false,
		{status: http.StatusNotFound}:                 false,
	} {
		if got := r.requireConfig(&cluster{id: "config"}).answered(); got != want {
			t.Errorf("%d from a new route %v counts: %v", r.status, r.newRoute, got)
		}
	}
}
