package rollout

import (
	"context"
	"fmt"
	"os"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/operator/bundle"
	"github.com/dsvault/dsv/internal/operator/doctor"
	"github.com/dsvault/dsv/internal/operator/machine"
	"github.com/dsvault/dsv/internal/operator/setup"
	"github.com/dsvault/dsv/internal/operator/setup/setuptest"
)

const (
	allNodes   = "m1 node, m2 node, m3 node, m4 node, m5 node"
	allKeepers = "m1 keeper, m2 keeper, m3 keeper"
	allBrokers = "m1 broker, m2 broker, m3 broker"
	everything = allNodes + ", " + allKeepers + ", " + allBrokers
)

func withFleet(t *testing.T, test func(*testing.T, *fleet)) {
	synctest.Test(t, func(t *testing.T) { test(t, newFleet(t)) })
}

// expect runs an update, which must succeed with exactly these restarts.
func (f *fleet) expect(u *Update, restarts string) {
	f.t.Helper()
	err := u.Run(f.t.Context())
	if got := f.restarts(); err != nil || got != restarts {
		f.t.Errorf("%v after the restarts %q, want %q:\n%s", err, got, restarts, f.said)
	}
}

// expectRefusal runs an update, which must change nothing, and say why.
func (f *fleet) expectRefusal(u *Update, why string) {
	f.t.Helper()
	err := u.Run(f.t.Context())
	if dsv.KindOf(err) != dsv.KindConflict || !strings.Contains(f.said+err.Error(), why) || len(f.changes) > 0 {
		f.t.Errorf("%v after %q, want a refusal with %q", err, f.changes, why)
	}
}

func (f *fleet) checkVersion(version string) {
	f.t.Helper()
	f.each(func(host string, role bundle.Role, p *fleetProcess) {
		if p.version != version || len(f.hosts[host].uploads) > 0 {
			f.t.Errorf("the %s on %s runs version %s, and the uploads are %v", role, host, p.version, f.hosts[host].uploads)
		}
	})
}

func TestUpdateRestartsWhatHasChanged(t *testing.T) {
	withFleet(t, func(t *testing.T, f *fleet) {
		f.expect(f.update("1"), "")
		u := f.update("2")
		u.DryRun = true
		if err := u.Run(t.Context()); err != nil || len(f.changes) > 0 || !strings.Contains(f.said, "m3: restart the broker (new program)") {
			t.Errorf("the dry run: %v after %q:\n%s", err, f.changes, f.said)
		}
		f.expect(f.update("2"), everything)
		f.checkVersion("2")
		f.expect(f.update("2"), "")

		u = f.update("1")
		u.Packages = u.Packages[:1]
		f.expect(u, allNodes+", "+allKeepers)
		u.RestartAll = true
		f.expect(u, everything)
	})
}

func TestUpdateCanBeInterruptedAtEachStep(t *testing.T) {
	withFleet(t, func(t *testing.T, f *fleet) {
		for f.failAt = 1; ; f.failAt++ {
			version := fmt.Sprint("v", f.failAt)
			err := f.update(version).Run(t.Context())
			if len(f.changes) < f.failAt {
				return
			}
			if dsv.KindOf(err) != dsv.KindUnavailable || len(f.changes) != f.failAt {
				t.Fatalf("the failure of change %d gave %v after %q", f.failAt, err, f.changes)
			}
			if err := f.update(version).Run(t.Context()); err != nil {
				t.Fatal(err)
			}
			if got := f.restarts(); got != everything {
				t.Errorf("with a failure of change %d, the restarts were %q", f.failAt, got)
			}
			f.checkVersion(version)
		}
	})
}

func TestABadPackageCostsOneNodeAndCanBeRolledBack(t *testing.T) {
	withFleet(t, func(t *testing.T, f *fleet) {
		began := time.Now()
		err := f.update(badVersion).Run(t.Context())
		if got := f.restarts(); got != "m1 node" || !strings.Contains(fmt.Sprint(err), "cannot start") || time.Since(began) > time.Minute {
			t.Errorf("%v after the restarts %q and %s", err, got, time.Since(began))
		}
		if !strings.Contains(f.said, "DEGRADED: n1 does not answer") || f.hosts["m2"].packages["dsv"] != "1" {
			t.Errorf("m2 has %v, and the command said:\n%s", f.hosts["m2"].packages, f.said)
		}
		f.expectRefusal(f.update(badVersion), "n1 does not answer")
		f.expect(f.update("1"), "m1 node, m1 keeper")
		f.checkVersion("1")
	})
}

func TestUpdateRefusesBeforeAnyChange(t *testing.T) {
	for why, spoil := range map[string]func(*fleet, *Update){
		"n4 does not answer":      func(f *fleet, _ *Update) { f.hosts["m4"].processes[bundle.Node].stopped = true },
		"does not hold the share": func(f *fleet, _ *Update) { f.hosts["m2"].processes[bundle.Keeper].stopped = true },
		"understand only level 8": func(f *fleet, _ *Update) { f.level = 9 },
		"the disk takes no writes": func(f *fleet, _ *Update) {
			f.diagnose = doctor.Result{State: doctor.Failed, Detail: "the disk takes no writes"}
		},
		"m3:/etc/dsv/member.key": func(f *fleet, _ *Update) { f.hosts["m3"].processes[bundle.Node].files["member.key"] = []byte("newer") },
		"belongs to node n1": func(f *fleet, _ *Update) {
			f.hosts["m2"].processes[bundle.Node].files = f.hosts["m1"].processes[bundle.Node].files
		},
		"Give --token-file": func(_ *fleet, u *Update) {
			u.AskNodes = func(context.Context) Views {
				return Views{{Node: "n1", Err: dsv.E(dsv.KindUnauthenticated, "", "revoked")}}
			}
		},
		"needs the package dsv for amd64": func(_ *fleet, u *Update) { u.Packages[0].Architecture = "arm64" },
		"no machine gets a file dsv.yml":  func(_ *fleet, u *Update) { u.Replace = []string{"dsv.yml"} },
	} {
		t.Run(why, func(t *testing.T) {
			withFleet(t, func(t *testing.T, f *fleet) {
				u := f.update("2")
				spoil(f, u)
				f.expectRefusal(u, why)
				f.checkVersion("1")
			})
		})
	}
}

func TestANodeThatMustRunIsNotRestarted(t *testing.T) {
	withFleet(t, func(t *testing.T, f *fleet) {
		f.mustRun = []string{"it could not start again"}
		err := f.update("2").Run(t.Context())
		if got := f.restarts(); got != "" || !strings.Contains(fmt.Sprint(err), "n1 must keep running: it could not start again") {
			t.Errorf("%v after the restarts %q", err, got)
		}
	})
}

func TestUpdateReplacesFilesOnlyAsDecided(t *testing.T) {
	withFleet(t, func(t *testing.T, f *fleet) {
		path := f.dir.Layout().NodeConfig("n2")
		text, err := os.ReadFile(path)
		setuptest.Must(t, err)
		setuptest.Must(t, os.WriteFile(path, append(text, "# edited\n"...), 0o600))
		u := f.update("1")
		u.Replace = []string{"none"}
		f.expect(u, "")
		u.Replace = nil
		f.expect(u, "m2 node")

		f.hosts["m2"].processes[bundle.Node].files["dsv.yaml"] = []byte("edited on the machine")
		f.expectRefusal(u, "m2:/etc/dsv/dsv.yaml")
		u.Replace = []string{"dsv.yaml"}
		f.expect(u, "m2 node")
	})
}

func TestUpdateRenewsCertificatesPastHalfTheirLife(t *testing.T) {
	withFleet(t, func(t *testing.T, f *fleet) {
		time.Sleep(setup.DefaultCertificateLife/2 - time.Hour)
		f.expect(f.update("1"), "")
		time.Sleep(2 * time.Hour)

		// An interrupted run has renewed them in the directory alone.
		f.failAt = 1
		if f.update("1").Run(t.Context()) == nil {
			t.Error("the failure was hidden")
		}
		f.expect(f.update("1"), allBrokers)
		f.each(func(host string, role bundle.Role, p *fleetProcess) {
			if left := time.Until(leafOf(p.files[bundle.CertFile]).NotAfter); (left - setup.DefaultCertificateLife).Abs() > time.Hour {
				t.Errorf("the certificate of the %s on %s lasts %s", role, host, left)
			}
		})

		time.Sleep(setup.DefaultCertificateLife/2 + time.Hour)
		f.failAt = 0
		f.expect(f.update("2"), everything)

		// During a change of the CA, a renewal would lock out the clients that lack the new one.
		time.Sleep(setup.DefaultCertificateLife/2 + time.Hour)
		setuptest.Must(t, f.dir.AddCA())
		if renews, err := f.dir.HasAgingCertificates(); renews || err == nil {
			t.Errorf("with two CAs: %v, %v", renews, err)
		}
	})
}

func TestRenewalRestartsTheBrokersAlsoAfterTheExpiry(t *testing.T) {
	for _, age := range []time.Duration{time.Hour, 2 * setup.DefaultCertificateLife} {
		withFleet(t, func(t *testing.T, f *fleet) {
			time.Sleep(age)
			setuptest.Must(t, f.dir.Renew(0))
			hosts := []string{"m1", "m2", "m3"}
			push := func() error { return f.pushCertificates(t.Context(), hosts) }
			for _, want := range []int{3, 0} {
				err := f.update("1").ReloadBrokers(t.Context(), hosts, push)
				if got := f.restarts(); err != nil || strings.Count(got, "broker") != want {
					t.Errorf("after %s: %v after the restarts %q, want %d", age, err, got, want)
				}
			}
		})
	}
}

func TestRenewalLeavesTheBrokersRunningWhileOneIsAway(t *testing.T) {
	withFleet(t, func(t *testing.T, f *fleet) {
		setuptest.Must(t, f.dir.Renew(0))
		f.hosts["m2"].processes[bundle.Broker].stopped = true
		hosts := []string{"m1", "m2", "m3"}
		began := time.Now()
		err := f.update("1").ReloadBrokers(t.Context(), hosts, func() error { return f.pushCertificates(t.Context(), hosts) })
		if got := f.restarts(); got != "" || !strings.Contains(fmt.Sprint(err), "on m1, m3 still run") || time.Since(began) > 0 {
			t.Errorf("%v after the restarts %q and %s", err, got, time.Since(began))
		}
	})
}

func TestBrokersOfARemovedCAAreRestartedAtOnce(t *testing.T) {
	withFleet(t, func(t *testing.T, f *fleet) {
		setuptest.Must(t, f.dir.AddCA())
		setuptest.Must(t, f.dir.Renew(0))
		setuptest.Must(t, f.dir.DropCA())
		hosts := []string{"m1", "m2", "m3"}
		err := f.update("1").ReloadBrokers(t.Context(), hosts, func() error { return f.pushCertificates(t.Context(), hosts) })
		if got := f.restarts(); err != nil || strings.Count(got, "broker") != 3 {
			t.Errorf("%v after the restarts %q", err, got)
		}
	})
}

func TestThePlanNamesTheRemovalOfABackupJob(t *testing.T) {
	withFleet(t, func(t *testing.T, f *fleet) {
		f.hosts["m1"].backupJob = "installed"
		u := f.update("2")
		u.Replace = []string{machine.ReplaceBackups}
		u.DryRun = true
		if err := u.Run(t.Context()); err != nil || !strings.Contains(f.said, "remove the backup job") {
			t.Errorf("%v\n%s", err, f.said)
		}
	})
}

func TestANewMachineIsNotLeftWithoutItsBrokerInSilence(t *testing.T) {
	withFleet(t, func(t *testing.T, f *fleet) {
		for host, warns := range map[string]bool{"m2": true, "m4": false} {
			f.said = ""
			clear(f.hosts[host].packages)
			clear(f.hosts[host].processes)
			u := f.update("1")
			u.Packages = u.Packages[:1]
			u.Hosts = []Host{{Name: host, RunsDSV: true}}
			u.AskNodes = func(context.Context) Views { return nil }
			u.Partial = true
			u.DryRun = true
			if err := u.Run(t.Context()); err != nil || strings.Contains(f.said, "does not install the Kafka broker of "+host) != warns {
				t.Errorf("%s: %v\n%s", host, err, f.said)
			}
		}
	})
}
