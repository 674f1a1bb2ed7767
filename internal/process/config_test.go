package process_test

import (
	"strings"
	"testing"
	"time"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/keys/identity"
	"github.com/dsvault/dsv/internal/process"
	"github.com/dsvault/dsv/tests/kit/configtest"
)

func TestCheckNamesEachFlag(t *testing.T) {
	good := process.DefaultConfig(identity.RoleKeeper, ":8410")
	if err := good.Check(); err != nil {
		t.Fatal(err)
	}
	for want, change := range map[string]func(*process.Config){
		`--listen "nowhere" must be`:                    func(c *process.Config) { c.Listen = "nowhere" },
		`--metrics-listen ":0" must have a port`:        func(c *process.Config) { c.MetricsListen = ":0" },
		`--metrics-listen "127.0.0.1:8410" is taken`:    func(c *process.Config) { c.MetricsListen = "127.0.0.1:8410" },
		"warn, error\n--log-format \"xml\" must be one": func(c *process.Config) { c.Log = process.Log{Level: "loud", Format: "xml"} },
	} {
		c := good
		change(&c)
		if err := c.Check(); dsv.KindOf(err) != dsv.KindInvalid || !strings.Contains(err.Error(), want) {
			t.Errorf("got %v, want a fault with %q", err, want)
		}
	}
}

func TestLoadIdentity(t *testing.T) {
	ca, err := identity.NewCA("prod", time.Hour)
	if err != nil {
		t.Fatal(err)
	}
	c := process.DefaultConfig(identity.RoleKeeper, ":8410")
	c.Identity = configtest.Issue(t, ca, t.TempDir(), identity.RoleKeeper, "k1")
	if _, err := c.LoadIdentity(); err != nil {
		t.Error(err)
	}
	withoutCA, ofNode := c, c
	withoutCA.Identity.CA = ""
	ofNode.Identity = configtest.Issue(t, ca, t.TempDir(), identity.RoleNode, "n1")
	for _, bad := range []process.Config{withoutCA, ofNode} {
		if _, err := bad.LoadIdentity(); dsv.KindOf(err) != dsv.KindInvalid {
			t.Errorf("%+v: %v", bad.Identity, err)
		}
	}
}
