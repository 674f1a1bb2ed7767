package node

import (
	"log/slog"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/commitlog"
	"github.com/dsvault/dsv/internal/keys/identity"
	"github.com/dsvault/dsv/tests/kit/configtest"
	"github.com/dsvault/dsv/tests/kit/core"
	"github.com/dsvault/dsv/tests/kit/faults"
)

// Somebody sets a retention while the node runs. It says so within minutes, and no more once that is fixed.
func TestChangedTopicIsReported(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := core.New(t, core.Options{})
		f, cfg := &logFollower{logger: slog.New(slog.DiscardHandler)}, c.LogConfig("10.0.2.1", dsv.Incarnation{1})
		l := c.OpenLog("10.0.2.1", dsv.Incarnation{1})
		go f.watchTopics(t.Context(), l)
		for _, step := range []struct{ retention, alarm string }{{"1000000000", "retention.ms is 1000000000"}, {"-1", ""}} {
			time.Sleep(time.Second)
			c.Must(faults.Alter(t.Context(), cfg, "test.log", "retention.ms", step.retention))
			time.Sleep(inspectInterval)
			if got := l.ConfigProblem(); !strings.Contains(got, step.alarm) || (got == "") != (step.alarm == "") {
				t.Errorf("with retention.ms=%s: %q", step.retention, got)
			}
		}
	})
}

// The CA that signs a node's certificate also signs a keeper's. That one gets nothing of the broker.
func TestBrokerRefusesKeepers(t *testing.T) {
	ca, err := identity.NewCA("prod", time.Hour)
	if err != nil {
		t.Fatal(err)
	}
	as := func(role identity.Role, name string) *identity.Identity {
		id, err := identity.Load(configtest.Issue(t, ca, t.TempDir(), role, name))
		if err != nil {
			t.Fatal(err)
		}
		return id
	}
	b, err := StartBroker(as(identity.RoleBroker, "broker"), commitlog.BrokerConfig{Memory: true})
	if err != nil {
		t.Fatal(err)
	}
	defer b.Close()
	for role, want := range map[identity.Role]bool{identity.RoleNode: true, identity.RoleKeeper: false} {
		id := as(role, "x1")
		if err := faults.Ping(t.Context(), b, id.ClientTLS(id.ID().Peer(identity.RoleBroker, "broker"))); (err == nil) != want {
			t.Errorf("a %s: %v", role, err)
		}
	}
}
