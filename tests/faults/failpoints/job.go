package main

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"runtime"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/base/sleep"
	"github.com/dsvault/dsv/tests/faults/failpoints/fail"
	"github.com/dsvault/dsv/tests/kit/cluster"
)

// sweep is a case in which each step of a procedure is hit, in one role and with one action.
type sweep struct {
	procedure
	role, action string
}

func (w sweep) String() string { return w.name + "/" + w.role + "/" + w.action }

var (
	hit = regexp.MustCompile(`(?m)^hit .*\n`)
	// routine matches the loops that always run. What they write together changes with the timing, so they have new steps for a long time.
	// Of upkeep.go only the loop that removes shards is routine: a change of the members is not.
	routine = regexp.MustCompile(` (replica/(apply|tick)\.go|replica/decide\.go:\d+ replica/upkeep\.go|repair/|badger/sync\.go:\d+ /)`)
)

// play does the procedure on one new cluster after the other, until it comes to no new step but routine ones.
// Once is not enough: after a fault it may go another way. It returns the number of faults.
func (w sweep) play(ctx context.Context, dir, bin string) (faults int, err error) {
	dir = filepath.Join(dir, strings.ReplaceAll(w.String(), "/", "."))
	for {
		j := &job{sweep: w, stage: &stage{no500: w.role == "operator" || w.action == "exit" || w.action == "sleep"}, holds: func() {}, dir: filepath.Join(dir, "cluster"), hits: filepath.Join(dir, w.action)}
		j.options = cluster.Options{Dir: j.path("site"), Logs: j.dir, Bin: bin, KeepLog: w.keep, Env: []string{fail.Env + "=" + j.dir, "GOMAXPROCS=1"}, Run: j.repeat}
		if err := j.run(ctx); err != nil {
			return faults, fmt.Errorf("%w\n       see %s", err, j.dir)
		}
		hits := hit.FindAllString(j.said("*"), -1)
		if *verbose {
			fmt.Printf("       %v: a cluster has ended\n%s", w, strings.Join(hits, ""))
		}
		if faults += len(hits); faults == 0 {
			return 0, errors.New("no step was hit")
		} else if len(slices.DeleteFunc(hits, routine.MatchString)) == 0 {
			return faults, os.RemoveAll(dir)
		} else if err := os.RemoveAll(j.dir); err != nil {
			return faults, err
		}
	}
}

// job is one run of a procedure. Its operator runs each command again that has failed, and starts each node again
// that has ended. He does nothing else unless a message says so. After an error its methods do not return.
type job struct {
	sweep
	*stage
	dir, hits string
	options   cluster.Options
	people    [2]string // who open the nodes in the end
	holds     func()    // checks the effect of the procedure once more
	ctx       context.Context
	fail      context.CancelCauseFunc
	progress  atomic.Int64
	waitsFor  atomic.Pointer[error]
	mayEnd    sync.Map          // ids of the nodes that the procedure itself ends
	ongoing   map[string]func() // each ends something that goes on beside it
}

func (j *job) path(name string) string { return filepath.Join(j.dir, name) }

func (j *job) run(ctx context.Context) error {
	j.ctx, j.fail = context.WithCancelCause(ctx)
	defer j.fail(nil)
	j.ongoing, j.people = map[string]func(){}, [2]string{"person-1", "person-3"}
	go j.watch()
	var wg sync.WaitGroup
	wg.Go(func() {
		defer j.end()
		j.must(os.MkdirAll(j.dir, 0o700), os.MkdirAll(j.hits, 0o700))
		j.do(j)
		if j.count("*", "\nhit ") > 0 {
			j.verdict()
		}
	})
	wg.Wait()
	return context.Cause(j.ctx)
}

func (j *job) must(errs ...error) {
	if err := errors.Join(errs...); err != nil || j.ctx.Err() != nil {
		j.fail(err)
		runtime.Goexit()
	}
}

// watch fails the job if no step is hit and no wait ends for too long.
func (j *job) watch() {
	for last, since := int64(-1), time.Now(); sleep.For(j.ctx, time.Second); {
		hit, _ := os.ReadDir(j.hits)
		if now := j.progress.Load() + int64(len(hit)); now != last {
			last, since = now, time.Now()
		} else if why := j.waitsFor.Load(); time.Since(since) > *patience+fail.Sleep && why != nil {
			j.fail(fmt.Errorf("it does not go on: %w", *why))
		}
	}
}

// await asks until f has nothing to say, or the job has failed.
func (j *job) await(f func() error) error {
	j.progress.Add(1)
	defer j.progress.Add(1)
	j.waitsFor.Store(new(errors.New("a command does not end")))
	for {
		err := f()
		if err == nil || !sleep.For(j.ctx, time.Second/2) {
			return err
		}
		j.waitsFor.Store(&err)
	}
}

func (j *job) until(f func() error) { j.must(j.await(f)) }

// count tells how often some processes have printed these words.
func (j *job) count(who, words string) int { return strings.Count(j.said(who), words) }

func (j *job) said(who string) (all string) {
	logs, _ := filepath.Glob(j.path(who + ".log"))
	for _, path := range logs {
		text, _ := os.ReadFile(path)
		all += "\n" + string(text)
	}
	return all
}

// try runs a dsvctl once, and returns all that it has printed.
func (j *job) try(like *exec.Cmd) ([]byte, error) {
	log, err := os.OpenFile(j.path("dsvctl.log"), os.O_CREATE|os.O_APPEND|os.O_WRONLY, 0o600)
	if err != nil {
		return nil, err
	}
	defer log.Close()
	cmd := exec.CommandContext(j.ctx, like.Path, like.Args[1:]...)
	cmd.Env = append(like.Env, j.options.Env...)
	out, err := cmd.CombinedOutput()
	fmt.Fprintf(log, "$ %s %s\n%s%v\n", time.Now().Format(time.TimeOnly), cmd.Args[1:], out, err)
	if err != nil {
		err = fmt.Errorf("dsvctl %s: %w: %s", cmd.Args[1:], err, out[max(0, len(out)-1500):])
	}
	return out, err
}

// repeat runs a dsvctl until it succeeds.
func (j *job) repeat(cmd *exec.Cmd) (out []byte, _ error) {
	err := j.await(func() (err error) {
		for out, err = j.try(cmd); err != nil && bytes.Contains(out, []byte("/"+j.action+"\n")); {
			out, err = j.try(cmd) // at once after a hit
		}
		return err
	})
	return out, err
}

func (j *job) ctl(args ...string) string {
	out, err := j.repeat(j.Ctl(j.ctx, args...))
	j.must(err)
	return string(out)
}

// sign is ctl for a command that takes the directory and a key of the operator.
func (j *job) sign(args ...string) {
	j.ctl(append(args, "--dir", j.Layout().Dir, "--with", j.Layout().OperatorKey(1))...)
}

// processes returns those that a role stands for. The gateway takes the command or is its subject: n1, or n6 if that comes.
func (j *job) processes() []string {
	return map[string][]string{"operator": {"dsvctl"}, "gateway": {"n1", "n6"}, "holder": {"n2", "n3", "n4", "n5"}}[j.role]
}

// armSteps lets the faults begin.
func (j *job) armSteps() {
	for _, who := range j.processes() {
		j.must(os.Symlink(j.hits, j.path(who)))
	}
}

// beside calls f again and again until stop is called with its name.
func (j *job) beside(name string, pause time.Duration, f func()) {
	ctx, cancel := context.WithCancel(j.ctx)
	var wg sync.WaitGroup
	wg.Go(func() {
		for sleep.For(ctx, pause) {
			f()
		}
	})
	j.ongoing[name] = func() { cancel(); wg.Wait() }
}

// stop ends some of what goes on beside the procedure; none is all.
func (j *job) stop(names ...string) {
	for name, stop := range j.ongoing {
		if len(names) == 0 || slices.Contains(names, name) {
			stop()
		}
	}
}

// cause matches what may end a node: an exit, a panic, a disk that fails, three sleeps in a row while it stops, and five
// failed attempts to give a keeper its first share.
var cause = regexp.MustCompile(`(?m)^hit .*/exit$|^panic: at a fail point|^hit (rows|fdatasync|Sync|CloseAtomicallyReplace|rename|remove|mkdir) .*/drop$|/sleep\n(?s:.*)the store does not close|^hit keeper (?s:.*)cannot make one without all of its keepers`)

// supervise starts a node whenever it does not run. Each end needs a cause since the start before it.
func (j *job) supervise(i int) {
	id, node := string(j.NodeID(i)), j.Node(i)
	j.beside(id, 100*time.Millisecond, func() {
		if _, err := os.Stat(j.Layout().NodeConfig(dsv.NodeID(id))); err != nil || node.Running() {
			return
		}
		if _, may := j.mayEnd.Load(id); may {
			time.Sleep(time.Second)
		} else if !cause.MatchString(node.OutputSinceStart()) {
			j.must(fmt.Errorf("%s has ended by itself:\n%s", id, node.Output()))
		}
		j.must(node.Start())
	})
}

// found makes a cluster, and starts its processes.
func (j *job) found() {
	c, err := cluster.Start(j.ctx, j.options)
	j.Cluster = c
	j.must(err)
	for i := range j.Nodes() {
		j.supervise(i)
	}
}

// serve waits for a new cluster, and writes its first versions. More come all the time.
func (j *job) serve() {
	var err error
	j.stage.path, err = dsv.ParsePath("steps", "KEY")
	j.must(err, j.connect())
	j.store(3)
	j.healthy()
	cl, pause := j.at[4], 2*time.Second
	if j.action == "sleep" {
		pause = fail.Sleep / 2
	}
	j.beside("writer", pause, func() { _ = j.put(j.ctx, cl) })
}

// begin is how most procedures begin.
func (j *job) begin() {
	j.found()
	j.serve()
	j.armSteps()
}

func (j *job) store(versions int) {
	for range versions {
		j.until(func() error { return j.put(j.ctx, j.at[2]) })
	}
}

func (j *job) healthy() { j.until(func() error { return j.whole(j.ctx, -1) }) }

// restart ends a node, and starts it again after something was done.
func (j *job) restart(i int, meanwhile func()) {
	j.stop(string(j.NodeID(i)))
	j.must(j.Node(i).Stop())
	meanwhile()
	j.must(j.Node(i).Start())
	j.supervise(i)
}

// blackout kills everything. Then it starts again, and two people open the nodes.
func (j *job) blackout() {
	j.stop()
	j.must(j.PowerOff(), j.PowerOn(j.ctx))
	for i := range j.Nodes() {
		j.supervise(i)
	}
	j.until(func() error {
		j.unseal(j.Layout())
		for _, cl := range j.at {
			if _, err := cl.Status(j.ctx); err != nil {
				return err
			}
		}
		return nil
	})
	j.healthy()
}

var hidden = regexp.MustCompile(`^\..*(key|token|\.shares)`)

// verdict checks all answers, before and after a blackout. So it also checks the files of the nodes and of the people.
func (j *job) verdict() {
	j.stop("writer")
	j.healthy()
	for _, who := range j.processes() {
		j.must(os.Remove(j.path(who)))
	}
	j.until(func() error {
		if j.action == "sleep" && j.count("n?", "\nhit ") > j.count("n?", "\nwoke ") && j.sleeps() {
			return errors.New("a node sleeps")
		}
		return nil
	})
	for _, before := range []func(){func() {}, j.blackout} {
		before()
		j.store(1)
		j.shards = 0
		j.waitsFor.Store(nil) // check has its own limits
		j.must(j.check(j.ctx))
		j.holds()
	}
	j.sign("log", "upgrade", "--yes") // the directory still fits the cluster
	j.must(filepath.WalkDir(j.Layout().Dir, func(path string, e fs.DirEntry, _ error) error {
		// One of tls.key may stay until the next renewal, and one beside a file of --out for good
		// (docs/design/threats-clients.md).
		if name := e.Name(); hidden.MatchString(name) && !strings.HasPrefix(name, ".tls.key") {
			return fmt.Errorf("%s is left: a hidden copy of a key", path)
		}
		return nil
	}))
	for line := range strings.Lines(j.said("n?")) {
		if strings.Contains(line, "handler panicked") && !strings.Contains(line, "fail.act") {
			j.must(fmt.Errorf("a request has panicked, and not at a fail point: %s", line))
		}
	}
	if j.count("*", "\npanic: ") > j.count("*", "\npanic: at a fail point") || j.count("*", "\nfatal error: ") > 0 {
		j.must(errors.New("a process has crashed, and not at a fail point"))
	} else if j.count("*", "data damaged") > 0 {
		j.must(errors.New("a node has called its store damaged"))
	}
}

// sleeps reports whether the last hit was less than a sleep ago. A node that was stopped never wakes.
func (j *job) sleeps() bool {
	info, err := os.Stat(j.hits)
	return err == nil && time.Since(info.ModTime()) < fail.Sleep
}

func (j *job) end() {
	if j.stop(); j.Cluster != nil {
		_ = j.Close()
	}
}
