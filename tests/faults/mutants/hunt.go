package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"time"

	"github.com/dsvault/dsv/tests/kit/overlay"
)

// lab builds variants and runs tests on them, one at a time.
type lab struct {
	root  string // of the module
	dir   string // for programs
	limit time.Duration

	unchanged map[string]string // test programs without edits, by test
	passes    map[trial]bool    // with the unchanged code
}

// trial is one run of the random simulation.
type trial struct {
	test  string
	seed  uint64
	fault string
}

func (t trial) String() string {
	if t.fault != "" {
		return fmt.Sprintf("%s seed %d with -fault %q", t.test, t.seed, t.fault)
	}
	return fmt.Sprint(t.test, " seed ", t.seed)
}

const simulation = "./tests/sim"

// catch is a trial that fails with a variant, and passes without.
type catch struct {
	trial
	runs   int
	took   time.Duration // by all runs of the variant
	what   string
	output string
}

// exact is the random simulation in the build of make sim.
const exact = "TestExact"

var errSurvived = errors.New("no test failed")

// hunt runs trials until one fails.
func (l *lab) hunt(ctx context.Context, v overlay.Variant) (c catch, err error) {
	c.trial = trial{"TestRandom", v.Seed, v.Fault}
	if v.Exact {
		c.test = exact
	}
	program, err := l.build(ctx, c.trial, &v)
	if err != nil {
		return c, err
	}
	defer func() { _ = os.Remove(program) }()
	limited, cancel := context.WithTimeout(ctx, l.limit)
	defer cancel()
	for began := time.Now(); ; c.seed += 4 {
		c.output, c.what, err = l.run(limited, program, c.trial)
		c.took = time.Since(began)
		if errors.Is(err, context.DeadlineExceeded) {
			return c, fmt.Errorf("%w in %d whole runs and %v", errSurvived, c.runs, l.limit)
		}
		switch c.runs++; {
		case err != nil:
			return c, err
		case c.what != "":
			return c, l.control(ctx, &c)
		}
	}
}

// control returns an error unless the unchanged code passes the trial of c.
func (l *lab) control(ctx context.Context, c *catch) (err error) {
	if l.passes[c.trial] {
		return nil
	}
	if l.unchanged[c.test] == "" {
		if l.unchanged[c.test], err = l.build(ctx, c.trial, nil); err != nil {
			return err
		}
	}
	limited, cancel := context.WithTimeout(ctx, l.limit)
	defer cancel()
	output, what, err := l.run(limited, l.unchanged[c.test], c.trial)
	if what != "" {
		err = errors.New(what)
	}
	if err != nil {
		c.output = output
		return fmt.Errorf("the unchanged code does not pass %v either: %w", c.trial, err)
	}
	l.passes[c.trial] = true
	return nil
}

// run returns all that a test has printed, and its complaint if it has failed.
func (l *lab) run(ctx context.Context, program string, t trial) (output, what string, err error) {
	scratch, err := os.MkdirTemp("/dev/shm", "dsv-mutant-") // where a sync costs nothing
	if err != nil {
		if scratch, err = os.MkdirTemp(l.dir, "run-"); err != nil {
			return "", "", err
		}
	}
	defer func() {
		if what == "" || program != l.unchanged[t.test] { // else somebody has to read what the nodes said
			_ = os.RemoveAll(scratch)
		}
	}()
	args := []string{"-test.v", "-test.run", "^" + t.test + "$", "-seed", fmt.Sprint(t.seed), "-seeds", "1", "-length", "60s", "-fault", t.fault}
	args = append(args, "-partitions", "2") // The first seed of each mutant was chosen for this number.
	if t.test == exact {
		args = append(args, "-alone", "-test.cpu=1")
	}
	cmd := command(ctx, filepath.Join(l.root, simulation), program, args...)
	cmd.Env = append(os.Environ(), "TMPDIR="+scratch)
	out, err := cmd.CombinedOutput()
	if ctx.Err() != nil {
		return string(out), "", ctx.Err()
	}
	what, err = verdict(t.test, string(out), err == nil)
	return string(out), what, err
}

func command(ctx context.Context, dir, name string, args ...string) *exec.Cmd {
	cmd := exec.CommandContext(ctx, name, args...)
	cmd.Dir = dir
	return cmd
}

var complaint = regexp.MustCompile(`(?m)^\s+(\w+\.go:\d+: .*)$`)

// verdict reads the output of a test, and returns its first complaint, or "" if it has passed. It is an
// error if the test did not run, was killed, or hung: no check has found anything then.
func verdict(test, output string, exitedWell bool) (string, error) {
	first := complaint.FindStringSubmatch(output)
	switch {
	case exitedWell && strings.Contains(output, "--- PASS: "+test+" "):
		return "", nil
	case !exitedWell && first != nil && strings.Contains(output, "--- FAIL: "+test+" "):
		return first[1], nil
	}
	return "", fmt.Errorf("%s has neither passed nor failed a check", test)
}
