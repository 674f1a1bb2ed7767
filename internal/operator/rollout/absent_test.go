package rollout

import (
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/dsvault/dsv/internal/operator/bundle"
)

func (f *fleet) powerOff(host string, isOff bool) {
	f.hosts[host].isOff = isOff
	for _, p := range f.hosts[host].processes {
		p.stopped = isOff
	}
}

func TestARollbackGoesOnWithOneMachineOff(t *testing.T) {
	withFleet(t, func(t *testing.T, f *fleet) {
		f.expect(f.update("2"), everything)
		f.powerOff("m3", true)

		f.failAt = 2
		if err := f.update("1").Run(t.Context()); err == nil || errors.Is(err, ErrMachineLeftOut) {
			t.Fatalf("the failure was hidden: %v", err)
		}
		err := f.update("1").Run(t.Context())
		if got := f.restarts(); !errors.Is(err, ErrMachineLeftOut) || got != "m1 node, m2 node, m4 node, m5 node" {
			t.Errorf("%v after the restarts %q:\n%s", err, got, f.said)
		}
		if !strings.Contains(f.said, "m5: restart node n5 (new program); writes pause meanwhile") {
			t.Errorf("the plan names no pause:\n%s", f.said)
		}

		f.failAt = 0
		f.powerOff("m3", false)
		time.Sleep(time.Minute)
		f.expect(f.update("1"), "m3 node, "+allKeepers+", "+allBrokers)
		f.checkVersion("1")
	})
}

func TestOnlyASafeRollbackLeavesOutAMachine(t *testing.T) {
	for name, c := range map[string]struct {
		version, why string
		spoil        func(*fleet)
	}{
		"an upgrade": {"2", "m3: no route", func(*fleet) {}},
		"the end of an upgrade": {"2", "m3: no route", func(f *fleet) {
			for _, h := range f.hosts {
				h.packages["dsv"] = "2"
				h.processes[bundle.Node].changed = []string{"program"}
			}
		}},
		"two machines":     {"0", "m4: no route", func(f *fleet) { f.powerOff("m4", true) }},
		"only SSH is down": {"0", "m3: no route", func(f *fleet) { f.hosts["m3"].processes[bundle.Node].stopped = false }},
		"one keeper left":  {"0", "too few keepers", func(f *fleet) { f.hosts["m2"].processes[bundle.Keeper].stopped = true }},
		"another node":     {"0", "reads need all", func(f *fleet) { f.hosts["m5"].processes[bundle.Node].stopped = true }},
	} {
		t.Run(name, func(t *testing.T) {
			withFleet(t, func(t *testing.T, f *fleet) {
				f.powerOff("m3", true)
				c.spoil(f)
				err := f.update(c.version).Run(t.Context())
				if !strings.Contains(fmt.Sprint(err), c.why) || len(f.changes) > 0 {
					t.Errorf("%v after %q, want a refusal with %q", err, f.changes, c.why)
				}
			})
		})
	}
}
