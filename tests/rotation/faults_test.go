package rotation

import (
	"errors"
	"strings"
	"syscall"
	"testing"

	"github.com/dsvault/dsv/internal/base/lists"
	"github.com/dsvault/dsv/tests/kit/cluster"
)

// TestNoLoginFails has an application log in all the time, while one node is down and three workers rotate. Before
// each message that a rotation sends, a worker is killed, and another is paused. That one wakes with its connections
// open, after the others have given the same user a later password.
func TestNoLoginFails(t *testing.T) {
	withOwnCluster := func(t testing.TB) *site { return siteOn(t, ownCluster(t, ""), workerVerbs) }
	eachServer(t, withOwnCluster, func(t *testing.T, d *database) {
		d.keys = "timeout: " + patience.String() // A worker that wakes must not give up by itself.
		file := d.file("rotate.yaml")
		d.setUp(file)
		run := &faultRun{application: startApplication(d), file: file}
		run.catchUp()
		d.must(d.Node(0).Kill())
		for step := 1; run.play(step, syscall.SIGKILL); step++ {
			run.play(step, syscall.SIGSTOP)
		}
		for d.head().Version <= 50 {
			run.others("--now")
		}
		run.stop()
		run.catchUp()
		t.Logf("%d rotations, %d faults, %d logins, %d failed", d.head().Version-1, len(run.faults), run.logins, len(run.failures))

		count := func(words string) int {
			return lists.Count(run.faults, func(step string) bool { return strings.Contains(step, words) })
		}
		if count("PUT /v1/ns/rotation/") != 2 || count("PUT /v1/ns/"+d.ns) != 2 || count("database") < 10 {
			t.Errorf("the faults have missed a step:\n%s", strings.Join(run.faults, "\n"))
		}
	})
}

type faultRun struct {
	*application
	file   string
	faults []string // their steps
}

// play sends a worker a signal before a step, and reports whether a rotation has so many steps.
func (f *faultRun) play(step int, signal syscall.Signal) bool {
	trap := newTrap(step)
	worker, stop := trap.worker(f.database, 1)
	defer stop()
	f.must(worker.Start())
	ended := make(chan error, 1)
	go func() { ended <- worker.Wait() }()
	var when string
	select {
	case when = <-trap.sprung:
	case err := <-ended:
		if err != nil {
			f.t.Fatalf("without a fault: %v\n%s", err, worker.said())
		}
		f.catchUp()
		return false
	}
	defer worker.Process.Kill()
	f.must(worker.Process.Signal(signal))
	f.faults = append(f.faults, when)
	when = signal.String() + " before " + when
	if signal == syscall.SIGKILL {
		<-ended
		trap.verdict <- false
		f.others()
		f.checkOverlap(when)
		return true
	}
	f.others()
	f.others("--now")
	f.others("--now")
	trap.verdict <- true
	f.must(worker.Process.Signal(syscall.SIGCONT))
	if err := <-ended; err != nil { // On a busy machine, its time may be up.
		f.t.Logf("%s: the worker ends with %v\n%s", when, err, worker.said())
		f.others()
	}
	f.catchUp()
	f.checkOverlap(when)
	return true
}

// others runs the two other workers at once. The first gets the flags, and the second helps with what is unfinished.
func (f *faultRun) others(flags ...string) {
	f.t.Helper()
	errs := make([]error, 2)
	lists.AtOnce([][]string{flags, nil}, func(i int, flags []string) {
		errs[i] = f.dsvctl(f.token, append([]string{"rotate", f.file}, flags...)...).run()
	})
	if err := errors.Join(errs...); err != nil { // As a timer would, since the cluster may refuse a write just now.
		f.t.Log(err)
		f.must(cluster.Within(f.ctx, patience, func() error { return f.dsvctl(f.token, "rotate", f.file).run() }))
	}
	f.catchUp()
}
