package machine

import (
	"context"
	"errors"
	"slices"
	"testing"
)

func TestInstallStartsOnlyAFormattedBroker(t *testing.T) {
	r := newCluster(t)
	b := decoded(r.Bundle(r.Machines()[0]))
	b.Hold = ""
	for state, starts := range map[string]bool{"formatted": true, "used": true, "new": false, "lost": false, "odd": false, "": false} {
		f := newFixture(t)
		f.write("/usr/bin/dsv-kafka", "")
		systemctl := f.Run
		f.Run = func(ctx context.Context, tool string, args ...string) (string, error) {
			switch {
			case tool != brokerTool:
				return systemctl(ctx, tool, args...)
			case args[0] != "state":
				t.Errorf("%q: install has run dsv-kafka %q", state, args)
			case state == "":
				return "", errors.New("not mounted")
			}
			return state, nil
		}
		want := []string{"dsv-kafka.service", "dsvkeeper.service", "dsvnode.service"}
		if !starts {
			want = want[1:]
		}
		if err := f.Install(t.Context(), b, Options{}); (err == nil) != starts || !slices.Equal(f.started, want) {
			t.Errorf("%q: started %q, %v", state, f.started, err)
		}
	}
}
