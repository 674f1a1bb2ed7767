package rotation

import (
	"errors"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/client"
	"github.com/dsvault/dsv/internal/ctl/rotate"
	"github.com/dsvault/dsv/internal/ctl/rotate/target"
	"github.com/dsvault/dsv/internal/protocol/attachment"
)

func TestARollbackPublishesNoEndedPassword(t *testing.T) {
	eachServer(t, newSite, func(t *testing.T, d *database) {
		rollback := func(flags ...string) error {
			return d.dsvctl(d.token, append([]string{"secret", "rollback", d.secret.String(), "--version"}, flags...)...).run()
		}
		file := d.file("rotate.yaml")
		d.setUp(file)
		d.rotate(0, "rotated", file, "--now")
		d.rotate(0, "rotated", file, "--now")
		if err := rollback("1"); err == nil || !strings.Contains(err.Error(), "rotation has retired") {
			t.Fatalf("a rollback to an ended password: %v", err)
		}
		d.checkOverlap("after a refused rollback")
		d.must(rollback("2"))
		d.must(d.login(d.credential(0)))

		d.must(rollback("1", "--allow-ended"))
		if d.login(d.credential(0)) == nil {
			t.Fatal("the password that was refused still works")
		}
		d.rotate(6, "dsvctl secret rollback "+d.secret.String()+" --version 3", file)
		d.must(rollback("3"))
		d.rotate(0, "rotated", file, "--now")
		d.checkOverlap("after the cure")
	})
}

func TestAFailingPassAttachesAnUnfinishedRecord(t *testing.T) {
	w := newWorker(newSite(t))
	w.refusal = func(target.Change) error { return errors.New("read only") }
	w.pass(forced, rotate.Failed, "read only")
	found, err := w.owner.Get(w.ctx, w.record, nil)
	w.must(err)
	w.ok(w.owner.Purge(w.ctx, w.record, nil))
	w.ok(w.owner.Put(w.ctx, w.record, found.Value, nil)) // Release 0.4 sets no label.
	w.ok(w.owner.SetMetadata(w.ctx, w.secret, dsv.MetadataChange{ReplaceLabels: true}, nil))

	outsider := w.issue("outsider", []string{"read"}, w.record.NS.String())
	transport := &http.Transport{TLSClientConfig: w.Roots()}
	defer transport.CloseIdleConnections()
	w.ok(w.owner.CreateMount(w.ctx, w.record.NS, dsv.MountChange{Adopt: true}))
	wantOfVault := func(status int) {
		t.Helper()
		request, err := http.NewRequestWithContext(w.ctx, http.MethodGet, w.Endpoint(0)+"/v1/"+w.record.NS.String()+"/data/DB", nil)
		w.must(err)
		request.Header.Set("X-Vault-Token", string(outsider.Reveal()))
		response, err := transport.RoundTrip(request)
		w.must(err)
		defer response.Body.Close()
		if response.StatusCode != status {
			t.Fatalf("Vault's API answers %s, want %d", response.Status, status)
		}
	}
	w.pass(dryRun, rotate.Unfinished, "")
	wantOfVault(http.StatusOK)
	w.pass(scheduled, rotate.Failed, "read only")
	wantOfVault(http.StatusForbidden)
	if secret, err := w.owner.Metadata(w.ctx, w.secret, nil); secret.Labels.Get(attachment.RotationRecordLabel) != "rotation" {
		t.Errorf("the secret has the labels %v: %v", secret.Labels, err)
	}
	plan, err := w.owner.PlanRollback(w.ctx, w.record.NS, dsv.RollbackOptions{At: time.Unix(1, 0)})
	if err != nil || len(plan.Steps) != 1 || plan.Steps[0].Action != dsv.StepSkip {
		t.Errorf("the rollback of its namespace does not skip the record: %+v, %v", plan, err)
	}
	w.refusal = nil
	w.pass(scheduled, rotate.Rotated, "")
}

func TestAnUndeleteKeepsTheAgeOfAPassword(t *testing.T) {
	w := newWorker(newSite(t))
	before := w.pass(scheduled, rotate.Current, "").Next
	w.ok(w.owner.Delete(w.ctx, w.secret, nil))
	w.ok(w.owner.Undelete(w.ctx, w.secret, nil))
	if after := w.pass(scheduled, rotate.Current, "").Next; !after.Equal(before.Time) {
		t.Errorf("the next rotation has moved from %v to %v", before, after)
	}
}

func TestAnOldRandomValueStaysOld(t *testing.T) {
	for name, isDated := range map[string]bool{"with a due date": true, "without": false} {
		t.Run(name, func(t *testing.T) {
			w := workerOn(newSite(t))
			w.useRandom()
			w.entry.Wait = 0
			written := dsv.Time{Time: time.Now().Add(-24 * time.Hour)}
			old := dsv.Op{Value: dsv.SecretOf([]byte("old"))}
			old.Import = &dsv.ImportedVersion{Version: 1, Last: true, Intervals: []dsv.Interval{{From: written}}}
			if isDated {
				old.Due = dsv.Time{Time: written.Add(2 * time.Hour)}
			}
			w.ok(w.owner.Import(w.ctx, w.secret, old, nil))
			w.ok(w.owner.Delete(w.ctx, w.secret, nil))
			w.ok(w.owner.Undelete(w.ctx, w.secret, nil))
			if isDated {
				w.pass(check, rotate.Overdue, "should have rotated")
			}
			w.pass(scheduled, rotate.Rotated, "")
			w.pass(scheduled, rotate.Current, "")

			w.ok(w.owner.Put(w.ctx, w.secret, old.Value, &client.WriteOptions{Due: old.Due.Time}))
			w.pass(scheduled, rotate.Rotated, "")
			w.put(w.secret, "new")
			w.pass(scheduled, rotate.Current, "")
			if err := w.dsvctl(w.token, "secret", "rollback", w.secret.String(), "--version", "2").run(); err == nil {
				t.Error("a rollback has published a value that has ended")
			}
			w.must(w.dsvctl(w.token, "secret", "rollback", w.secret.String(), "--version", "4").run())
		})
	}
}

// Vault's clients roll back with an ordinary write, which no command can refuse.
func TestAPassReportsARandomValueThatWasWrittenBack(t *testing.T) {
	w := workerOn(newSite(t))
	w.useRandom()
	w.entry.Wait = 0
	w.put(w.secret, "first")
	w.pass(forced, rotate.Rotated, "")
	w.put(w.secret, "first")
	w.pass(scheduled, rotate.Current, "")
	w.pass(forced, rotate.Rotated, "")
	w.pass(forced, rotate.Rotated, "")
	w.put(w.secret, "first")
	w.pass(scheduled, rotate.Current, "restored the value of version 1")
}

func TestWhatARandomRotationRefuses(t *testing.T) {
	w := workerOn(newSite(t))
	w.useRandom()
	w.put(w.secret, `{"user": "app"}`)
	w.pass(dryRun, rotate.Failed, "it has fields")
	due := dsv.Time{Time: w.head().ValidFrom.Add(3 * time.Hour)} // A worker of release 0.4 sets it without a look at the value.
	w.ok(w.owner.SetMetadata(w.ctx, w.secret, dsv.MetadataChange{Due: &due}, nil))
	w.pass(forced, rotate.Failed, "it has fields")

	w.put(w.secret, "plain")
	w.ok(w.owner.SetLimits(w.ctx, w.secret.NS, dsv.LimitsChange{MaxVersions: new(int64(1))}, nil))
	w.pass(forced, rotate.Failed, "a limit of one version")
	w.wantVersion(2)
	w.ok(w.owner.SetMetadata(w.ctx, w.secret, dsv.MetadataChange{LimitsChange: dsv.LimitsChange{MaxVersions: new(int64(2))}}, nil))
	w.pass(forced, rotate.Rotated, "")
	if r := w.pass(forced, rotate.Rotated, ""); len(r.Readers) > 0 {
		t.Errorf("the worker takes its own look at the value for a reader: %+v", r.Readers)
	}
}
