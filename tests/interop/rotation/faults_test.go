package rotation

import (
	"errors"
	"strings"
	"syscall"
	"testing"

	"github.com/dsvault/dsv/internal/base/lists"
	"github.com/dsvault/dsv/tests/kit/cluster"
)

// TestNoLoginFails has an application log in all the time, while one node is down and three workers rotate. For each
// message that a rotation sends, one worker is paused before it and another is killed before it. The first wakes with
// its connections open, after the same user has got a later password.
func TestNoLoginFails(t *testing.T) {
	withOwnCluster := func(t testing.TB) *site { return siteOn(t, ownCluster(t), workerVerbs) }
	eachServer(t, withOwnCluster, func(t *testing.T, d *database) {
		d.keys = "timeout: " + waitTimeout.String() // A worker that wakes must not give up by itself.
		file := d.file("rotate.yaml")
		d.setUp(file)
		run := &faultRun{application: startApplication(d), file: file}
		run.catchUp()
		d.must(d.Node(0).Kill())
		for run.play() {
		}
		run.rotateTo(51)
		run.stop()
		run.catchUp()
		t.Logf("%d rotations, %d faults, %d logins, %d failed", d.head().Version-1, len(run.faults), run.logins, len(run.failures))

		count := func(words string) int {
			return lists.Count(run.faults, func(step string) bool { return strings.Contains(step, words) })
		}
		if count("PUT /v1/ns/rotation/") < 2 || count("PUT /v1/ns/"+d.ns) < 2 || count("database") < 6 {
			t.Errorf("the faults have missed a step:\n%s", strings.Join(run.faults, "\n"))
		}
	})
}

type faultRun struct {
	*application
	file   string
	faults []string // their steps
	next   step
}

// play causes both faults at the next step, and reports whether there was one.
func (f *faultRun) play() bool {
	before := f.head().Version
	return f.interrupt(f.next, syscall.SIGSTOP, func(at step) {
		f.next = step{request: at.request, write: at.write + 1}
		f.passes(nil)
		f.interrupt(at, syscall.SIGKILL, func(step) {})
		f.rotateTo(before + 3)
	})
}

// interrupt starts a worker, and sends it a signal before a step. A paused worker goes on after meanwhile has returned.
func (f *faultRun) interrupt(at step, signal syscall.Signal, meanwhile func(step)) (hasStep bool) {
	trap := newTrap(at)
	worker, stop := trap.worker(f.database, 1)
	defer stop()
	f.must(worker.Start())
	defer worker.Process.Kill()
	ended := make(chan error, 1)
	go func() { ended <- worker.Wait() }()
	select {
	case at = <-trap.sprung:
	case err := <-ended:
		if err != nil {
			f.t.Fatalf("without a fault: %v\n%s", err, worker.said())
		}
		f.catchUp()
		return false
	}
	f.must(worker.Process.Signal(signal))
	when := signal.String() + " before " + at.String()
	f.t.Log(when)
	f.faults = append(f.faults, when)
	meanwhile(at)
	isPaused := signal == syscall.SIGSTOP
	trap.verdict <- isPaused
	if isPaused {
		f.must(worker.Process.Signal(syscall.SIGCONT))
	}
	if err := <-ended; err != nil {
		if isPaused { // On a busy machine, its time may be up.
			f.t.Logf("%s: the worker ends with %v\n%s", when, err, worker.said())
		}
		f.passes(nil, nil)
	}
	f.catchUp()
	f.checkOverlap(when)
	return true
}

func (f *faultRun) rotateTo(version uint64) {
	for f.head().Version < version {
		f.passes([]string{"--now"}, nil)
	}
}

// passes runs a worker for each list of flags, all at once. One without flags finishes what another has begun.
func (f *faultRun) passes(flags ...[]string) {
	f.t.Helper()
	errs := make([]error, len(flags))
	lists.Parallel(flags, func(i int, flags []string) {
		errs[i] = f.dsvctl(f.token, append([]string{"rotate", f.file}, flags...)...).run()
	})
	if err := errors.Join(errs...); err != nil { // As a timer would, since the cluster may refuse a write just now.
		f.t.Log(err)
		f.must(cluster.Retry(f.ctx, waitTimeout, func() error { return f.dsvctl(f.token, "rotate", f.file).run() }))
	}
	f.catchUp()
}
