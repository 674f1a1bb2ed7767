package sim

import (
	"crypto/ed25519"
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/dsvault/dsv/internal/operator/rebuild"
	"github.com/dsvault/dsv/internal/recovery"
	"github.com/dsvault/dsv/tests/kit/long"
)

// installJob gives node i the key of a job, and returns that job's client.
func (w *world) installJob(i int) *recovery.Client {
	public, private, err := ed25519.GenerateKey(nil)
	w.must(err)
	w.must(os.WriteFile(filepath.Join(w.lay.Node(w.nodes[i].id), recovery.JobKeyFile), recovery.EncodeJobKey(public), 0o600))
	job := w.askAsAdmin(i)
	job.Author = recovery.JobAuthor
	job.Key = private
	job.Dial = w.net.DialFrom(w.nodes[i].host)
	return job
}

func TestJobsFollowALogRebuildAndEachOther(t *testing.T) {
	long.Slow(t)
	withTLS(t, func(w *world) {
		ctx := w.t.Context()
		discard := func(r *recovery.Reader) error { return r.Copy(io.Discard, nil) }
		jobs := []*recovery.Client{w.installJob(0), w.installJob(1), w.installJob(2)}
		round := func(want string, jobs ...*recovery.Client) {
			w.t.Helper()
			time.Sleep(5 * time.Second)
			for _, job := range jobs {
				advice, err := job.Advise(ctx, recovery.Place{Newest: time.Now()})
				if err != nil || !strings.Contains(advice.Due, want) || advice.Set.IsZero() == (want == "") {
					w.t.Fatalf("%s advises %+v and %v, want %q", job.ID, advice, err, want)
				}
				if advice.Due != "" {
					w.must(job.Backup(ctx, discard))
				}
			}
		}
		round("no complete backup", jobs...)
		round("", jobs...)

		elsewhere := *jobs[0]
		elsewhere.Dial = w.net.DialFrom("operator")
		if err := elsewhere.Backup(ctx, discard); err == nil || !strings.Contains(err.Error(), "only on the machine") {
			w.t.Errorf("a job on another machine gets %v", err)
		}

		w.must(w.rebuildLog(io.Discard, rebuild.Options{Close: true}))
		w.checkQuiet()
		round("have changed", jobs...)
		round("", jobs...)

		time.Sleep(11 * time.Minute)
		w.must(jobs[0].Backup(ctx, discard))
		round("n1 has a newer backup", jobs[1:]...)
		round("", jobs...)
	})
}

func TestNodesCheckTheAuditLogByThemselves(t *testing.T) {
	long.Slow(t)
	withTLS(t, func(w *world) {
		for i, s := range w.nodes {
			w.stopNode(i)
			w.edit(w.lay.NodeConfig(s.id), "quorum:", "audit: {verify_every: 20s}\nquorum:")
			w.start(i)
			w.ready(i)
		}
		w.put(0, simPath("K1"), "v")
		time.Sleep(time.Minute)
		if w.hasFinding(1, "audit-check-failed") {
			w.t.Fatalf("a sound cluster has %+v", w.status(1).Findings)
		}

		for _, i := range []int{0, 1} { // The chain of n1 has its copy at n2. A stop would pass that on.
			w.crash(i, false)
			w.must(os.RemoveAll(filepath.Join(w.nodes[i].data, "audit")))
		}
		for _, i := range []int{0, 1} {
			w.start(i)
		}
		time.Sleep(time.Minute)
		if !w.hasFinding(3, "audit-check-failed") {
			w.t.Errorf("lost records give %+v", w.status(3).Findings)
		}
		w.stopNode(4)
		w.start(4)
		w.ready(4)
		if !w.hasFinding(4, "audit-check-failed") {
			w.t.Errorf("after a restart, they give %+v", w.status(4).Findings)
		}
	})
}
