package main

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/client"
	"github.com/dsvault/dsv/internal/base/sleep"
	"github.com/dsvault/dsv/tests/kit/cluster"
	"github.com/dsvault/dsv/tests/kit/disk"
	"github.com/dsvault/dsv/tests/kit/history"
	"github.com/dsvault/dsv/tests/kit/netns"
)

// run is one cluster, from its start to the verdict.
type run struct {
	plan
	dir  string // for the cluster; removed at the end
	kept string // for what a failed run leaves

	c       *cluster.Cluster
	net     *network
	volumes []*disk.Volume
	at      []*client.Client // at[i] speaks to node i alone and tries nothing twice
	load    *load
	settled *history.Recorder
	fillers []dsv.Path // what compareDigests has written

	began    time.Time
	timeline *os.File
	tally    tally
}

// play returns an error if the run has failed. Nothing of it runs afterwards.
func (r *run) play(ctx context.Context) (err error) {
	r.began = time.Now()
	if r.kept, err = filepath.Abs(filepath.Join(*out, fmt.Sprintf("%s-seed-%d", r.began.UTC().Format("20060102-150405"), r.Seed))); err != nil {
		return err
	}
	text, err := json.MarshalIndent(r.plan, "", " ")
	if err := errors.Join(err, os.MkdirAll(r.dir, 0o700), os.MkdirAll(r.kept, 0o700)); err != nil {
		return err
	}
	r.timeline, err = os.Create(filepath.Join(r.kept, "timeline.txt"))
	if err := errors.Join(err, os.WriteFile(filepath.Join(r.kept, planFile), text, 0o600)); err != nil {
		return err
	}
	defer func() { _ = r.timeline.Close() }()
	if err = r.start(ctx); err == nil {
		err = r.breakAndCheck(ctx)
	}
	if err = errors.Join(err, r.close()); err == nil {
		return os.RemoveAll(r.kept)
	}
	_, _ = fmt.Fprintln(r.timeline, "FAILED:", err)
	if r.load != nil {
		err = errors.Join(err, r.load.history.Save(r.kept, "history", *patience))
	}
	if r.settled != nil {
		err = errors.Join(err, r.settled.Save(r.kept, "settled", *patience))
	}
	return err
}

func (r *run) start(ctx context.Context) (err error) {
	ctx, cancel := context.WithTimeout(ctx, *patience*time.Duration(1+r.Kafka))
	defer cancel()
	wire, err := netns.PlugIn(address(0))
	if err != nil {
		return fmt.Errorf("the network needs /dev/net/tun: %w", err)
	}
	if r.net, err = newNetwork(wire, r.machines()...); err != nil {
		return err
	}
	o := cluster.Options{Dir: filepath.Join(r.dir, "site"), Logs: r.kept, Nodes: nodes, Keepers: keepers, Kafka: r.Kafka, Machine: r.net.machine}
	o.Java = []string{"-XX:TieredStopAtLevel=1"} // else brokers spend their short lives on compiling
	if o.Bin, err = filepath.Abs(*bin); err != nil {
		return err
	}
	for i := 0; r.Disks && i < nodes; i++ {
		o.Data = filepath.Join(r.dir, "disks")
		k := &disk.Volume{Image: filepath.Join(r.dir, name(i)+".image"), At: filepath.Join(o.Data, name(i))}
		r.volumes = append(r.volumes, k)
		if err := k.Make(3 << 29); err != nil { // nodes warn if less than 1 GiB is free
			return err
		}
	}
	if r.c, err = cluster.Start(ctx, o); err != nil {
		return err
	}
	token, err := r.c.Token()
	if err != nil {
		return err
	}
	for i := range nodes {
		cl, err := client.New(client.Config{Endpoints: []string{r.c.Endpoint(i)}, Token: token, CAFile: r.c.Layout().CACert(), Once: true})
		if err != nil {
			return err
		}
		r.at = append(r.at, cl)
	}
	return r.awaitInSync(ctx, *patience)
}

func (r *run) breakAndCheck(ctx context.Context) error {
	r.began, r.load = time.Now(), newLoad(r.at, &r.tally)
	r.say("the clients begin")
	breaking, fail := context.WithCancelCause(ctx)
	defer fail(nil)
	stop := r.load.start(breaking, r.Seed, r.Clients, fail)
	var wg sync.WaitGroup
	for lane := range lanes {
		wg.Go(func() {
			if err := r.playLane(breaking, lane); err != nil {
				fail(err)
			}
		})
	}
	wg.Wait()
	sleep.For(breaking, max(time.Until(r.began.Add(r.Length)), time.Second))
	stop()
	took := time.Since(r.began)
	if err := context.Cause(breaking); err != nil {
		return err
	}
	r.say("the faults are over, and the clients have ended")
	return r.check(ctx, took)
}

// playLane begins each fault at its time, or when the one before it is over.
func (r *run) playLane(ctx context.Context, lane int) error {
	for _, f := range r.Faults {
		k := kindOf(f.Kind)
		if k.name == "" {
			return fmt.Errorf("there is no fault %q", f.Kind)
		}
		if k.lane != lane {
			continue
		}
		if !sleep.For(ctx, time.Until(r.began.Add(f.At))) {
			return nil
		}
		if lane == nodeLane {
			if err := r.allRun(); err != nil {
				return err
			}
		}
		r.say("%v", f)
		if err := k.do(r, ctx, f); err != nil {
			return fmt.Errorf("%v: %w", f, err)
		}
		r.note("%s is over", f.Kind)
		r.tally.add("faults", 1)
		r.tally.add("fault "+f.Kind, 1)
	}
	return nil
}

// allRun: no node may end by itself.
func (r *run) allRun() error {
	for i := range nodes {
		if !r.c.Node(i).Running() {
			return fmt.Errorf("%s has ended by itself:\n%s", name(i), r.c.Node(i).Output())
		}
	}
	return nil
}

// said is all that a node has printed.
func (r *run) said(i int) string {
	text, _ := os.ReadFile(filepath.Join(r.kept, name(i)+".log"))
	return string(text)
}

// note adds a line to the timeline, with the time of day as in the logs of the nodes.
func (r *run) note(format string, a ...any) {
	_, _ = fmt.Fprintf(r.timeline, "%s %6.1fs  %s\n", time.Now().Format("15:04:05.000"), time.Since(r.began).Seconds(), fmt.Sprintf(format, a...))
}

// say prints the line, too.
func (r *run) say(format string, a ...any) {
	r.note(format, a...)
	fmt.Printf("%6.1fs  %s\n", time.Since(r.began).Seconds(), fmt.Sprintf(format, a...))
}

func (r *run) close() error {
	var errs []error
	for _, cl := range r.at {
		cl.Close()
	}
	if r.c != nil {
		errs = append(errs, r.c.Close())
	}
	if r.net != nil {
		r.net.close()
	}
	for _, k := range r.volumes {
		errs = append(errs, k.Unmount())
	}
	return errors.Join(append(errs, os.RemoveAll(r.dir))...)
}

// tally counts what has happened, by name.
type tally struct {
	mu sync.Mutex
	n  map[string]int
}

func (t *tally) add(what string, n int) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.n == nil {
		t.n = map[string]int{}
	}
	t.n[what] += n
}

func (t *tally) counts() map[string]int {
	t.mu.Lock()
	defer t.mu.Unlock()
	return maps.Clone(t.n)
}

func (t *tally) addAll(other *tally) {
	for what, n := range other.counts() {
		t.add(what, n)
	}
}

func (t *tally) String() string {
	var all []string
	counts := t.counts()
	for _, what := range slices.Sorted(maps.Keys(counts)) {
		all = append(all, fmt.Sprint(what, " ", counts[what]))
	}
	return strings.Join(all, ", ")
}
