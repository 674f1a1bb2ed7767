// Command failpoints hits each step between two durable actions with exit, panic, sleep and drop, on real
// processes. The points are those of package hook. Run it in the root of the module.
package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"os"
	"os/signal"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/dsvault/dsv/tests/kit/overlay"
	"github.com/dsvault/dsv/tests/kit/programs"
)

var (
	only     = flag.String("run", "", "only the cases whose name, point/role/action, matches this regular expression")
	short    = flag.Bool("short", false, "only some cases that wait for no transaction to expire, on two clusters")
	clusters = flag.Int("clusters", 4, "how many work at once, beside those of procedures that sleep; each plays one case after the other")
	verbose  = flag.Bool("v", false, "print each step of a procedure that was hit")
	variant  = flag.String("variant", "", "build this wrong variant of tests/kit/overlay in: the run should fail")
	patience = flag.Duration("patience", time.Minute, "for how long anything is waited for")
)

// few are the cases of -short.
const few = `after-commit/.*/(panic|drop)|before-decision/.*/exit|before-response/.*/drop|(before-sync|before-apply|amid-clear|before-repair|after-join)/holder/exit|after-apply/gateway/panic|group-amid-apply/holder/exit|init/operator/exit|rebuild/holder/drop`

// trial is one case: a point of one node, and what happens there.
type trial struct {
	point
	role, action string
	ends         bool // the node's process
}

func (t trial) String() string { return string(t.name) + "/" + t.role + "/" + t.action }

// trials returns the cases that match, those that sleep first.
func trials(match *regexp.Regexp) (list []trial) {
	for _, action := range []string{"sleep", "exit", "panic", "drop"} {
		for i, p := range slices.Concat(inRequest, others) {
			for _, role := range p.roles {
				ends := action == "exit" || action == "panic" && i >= len(inRequest) || action == "drop" && stops[p.name]
				if t := (trial{p, role, action, ends}); match.MatchString(t.String()) {
					list = append(list, t)
				}
			}
		}
	}
	return list
}

// sweeps returns the cases of procedures that match. For dsvctl, which runs alone, a panic is
// no more than an exit or an error. It does not sleep, so its own time limits are not tested.
func sweeps(match *regexp.Regexp) (list []sweep) {
	for _, action := range []string{"sleep", "drop", "exit", "panic"} {
		for _, p := range procedures {
			for role := range strings.FieldsSeq(p.roles) {
				if w := (sweep{p, role, action}); match.MatchString(w.String()) && (role != "operator" || action == "exit" || action == "drop") {
					list = append(list, w)
				}
			}
		}
	}
	return list
}

func main() {
	if flag.Parse(); *short {
		*only, *clusters = few, 2
	}
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer stop()
	if err := run(ctx); err != nil {
		fmt.Fprintln(os.Stderr, "failpoints:", err)
		os.Exit(1)
	}
}

func run(ctx context.Context) error {
	match, err := regexp.Compile(*only)
	if err != nil {
		return err
	}
	list, long, began := trials(match), sweeps(match), time.Now()
	cases := len(list) + len(long)
	if cases == 0 {
		return errors.New("no case matches -run")
	}
	dir, err := os.MkdirTemp("", "dsv-failpoints-")
	if err != nil {
		return err
	}
	defer func() { _ = os.Remove(dir) }() // unless a cluster has failed
	bin := filepath.Join(dir, "bin")
	defer func() { _ = os.RemoveAll(bin) }()
	if err := build(ctx, bin); err != nil {
		return err
	}
	fmt.Printf("built in %.0f s\n", time.Since(began).Seconds())
	queue := make(chan trial, len(list))
	for _, t := range list {
		queue <- t
	}
	close(queue)
	var passed atomic.Int64
	var wg sync.WaitGroup
	seats := map[bool]chan struct{}{false: make(chan struct{}, *clusters), true: make(chan struct{}, *clusters+2)} // who sleeps needs little
	for sleeps, seat := range seats {
		wg.Go(func() {
			for _, w := range long {
				if (w.action == "sleep") == sleeps && ctx.Err() == nil {
					seat <- struct{}{}
					wg.Go(func() { w.report(ctx, dir, bin, &passed); <-seat })
				}
			}
		})
	}
	wg.Wait()
	for range *clusters {
		wg.Go(func() {
			for len(queue) > 0 && ctx.Err() == nil { // a case that fails spoils its cluster
				if err := work(ctx, dir, bin, queue, &passed); err != nil && ctx.Err() == nil {
					fmt.Println("FAILED", err)
				}
			}
		})
	}
	wg.Wait()
	fmt.Printf("%d of %d cases passed in %.0f s\n", passed.Load(), cases, time.Since(began).Seconds())
	if int(passed.Load()) < cases {
		return errors.New("not all have passed")
	}
	return nil
}

func (w sweep) report(ctx context.Context, dir, bin string, passed *atomic.Int64) {
	began := time.Now()
	if faults, err := w.play(ctx, dir, bin); err == nil {
		passed.Add(1)
		fmt.Printf("ok     %-30v %4.0f s  %d faults\n", w, time.Since(began).Seconds(), faults)
	} else if ctx.Err() == nil {
		fmt.Printf("FAILED %v: %v\n", w, err)
	}
}

func build(ctx context.Context, bin string) error {
	wrong, err1 := overlay.Choose(strings.Fields(*variant))
	root, err2 := os.Getwd()
	if err := errors.Join(err1, err2, os.Mkdir(bin, 0o700)); err != nil {
		return err
	}
	var list []overlay.Edit
	for _, v := range wrong {
		list = append(list, v.Edits...)
	}
	list, err := product(root, list)
	if err != nil {
		return err
	}
	changed, err := overlay.Write(root, bin, list)
	if err != nil {
		return err
	}
	return programs.Build(ctx, bin, changed, overlay.HookTags, "-ldflags=-s")
}

// work plays cases on one cluster until none is left or one fails.
func work(ctx context.Context, dir, bin string, queue <-chan trial, passed *atomic.Int64) error {
	t, more := <-queue
	if !more {
		return nil
	}
	dir = filepath.Join(dir, strings.ReplaceAll(t.String(), "/", "."))
	s, err := start(ctx, dir, bin)
	if err != nil {
		return fmt.Errorf("%v: no cluster: %w", t, err)
	}
	for ; more; t, more = <-queue {
		began := time.Now()
		if err := s.play(ctx, t); err != nil {
			return errors.Join(fmt.Errorf("%v: %w\n       answers: %v; see %s", t, err, s.answers(), dir), s.Close())
		}
		passed.Add(1)
		fmt.Printf("ok     %-30v %4.1f s  %v\n", t, time.Since(began).Seconds(), s.answers())
	}
	return errors.Join(s.Close(), os.RemoveAll(dir))
}
