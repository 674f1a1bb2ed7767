// Command chaos runs a cluster of real processes under load, breaks it at random, and then holds it
// to every answer that it gave. README.md in this directory tells what is broken and what is checked.
//
//	make chaos RUNS=3     kills, pauses, a bad network, a bad log, damaged files
//	make damage FLIPS=20  damaged files alone, also on two nodes at once
//	make repro            the faults of the newest failed run, again
package main

import (
	"context"
	"encoding/json"
	"flag"
	"fmt"
	"math/rand/v2"
	"os"
	"os/signal"
	"path/filepath"
	"strings"
	"syscall"
	"time"

	"github.com/dsvault/dsv/tests/kit/kafka"
	"github.com/dsvault/dsv/tests/kit/netns"
	"github.com/dsvault/dsv/tests/kit/programs"
)

var (
	runs    = flag.Int("runs", 1, "clusters to break, one after the other")
	seed    = flag.Uint64("seed", 0, "of the first run, and the next runs count up; 0 draws one")
	length  = flag.Duration("length", 3*time.Minute, "time in which faults begin")
	longest = flag.Duration("longest", 90*time.Second, "that one fault lasts at most")
	only    = flag.String("faults", "", "kinds of faults, with commas; none is all that the cluster allows")
	flips   = flag.Int("flips", 0, "only damage files, until so many single bits are flipped")
	clients = flag.Int("clients", 20, "that ask at the same time")
	brokers = flag.Int("kafka", 0, "brokers of a real Apache Kafka (JDK 25, Maven); 0 is the embedded broker")
	disks   = flag.Bool("disks", false, "give each node a small disk of its own, to be filled and frozen (loop devices)")
	repro   = flag.String("repro", "", "folder of a failed run, whose plan is played again")

	rate     = flag.Float64("rate", 100, "answers a second that a run needs; a twentieth of it must be acknowledged writes")
	heal     = flag.Duration("heal", time.Minute, "time in which the cluster must be whole after the last fault")
	patience = flag.Duration("patience", 3*time.Minute, "limit of every other wait")
	out      = flag.String("out", ".chaos", "a failed run leaves a folder here")
	bin      = flag.String("bin", "", "folder of dsvnode and dsvctl; none builds them")
)

func main() {
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM, syscall.SIGHUP)
	defer stop()
	flag.Parse()
	do := goInside
	if dir := os.Getenv(inside); dir != "" {
		do = func(ctx context.Context) error { return playAll(ctx, dir) }
	}
	if err := do(ctx); err != nil {
		fmt.Fprintln(os.Stderr, err)
		os.Exit(1)
	}
}

// inside is set for the process that plays. It names a folder for it.
const inside = "DSV_CHAOS_DIR"

// goInside builds and downloads what the runs need. Then it starts this program again in a network namespace,
// so that the network of this machine stays as it is.
func goInside(ctx context.Context) error {
	p, err := planOf(1)
	if err != nil {
		return err
	}
	dir, err := os.MkdirTemp("", "dsv-chaos-")
	if err != nil {
		return err
	}
	defer func() { _ = os.RemoveAll(dir) }()
	if *bin == "" {
		*bin = filepath.Join(dir, "bin")
		err = programs.Build(ctx, *bin)
	}
	if err == nil && p.Kafka > 0 {
		err = kafka.Fetch(ctx)
	}
	if err != nil {
		return err
	}
	return netns.RunSelf(ctx, inside+"="+dir, append(os.Args[1:], "-bin", *bin)...)
}

// playAll ends at the first run that fails.
func playAll(ctx context.Context, dir string) error {
	if *seed == 0 {
		*seed = 1 + rand.Uint64N(1_000_000)
	}
	var sum tally
	for i := range *runs {
		p, err := planOf(*seed + uint64(i))
		if err != nil {
			return err
		}
		fmt.Printf("\nseed %d: %d faults\n", p.Seed, len(p.Faults))
		r := &run{plan: p, dir: filepath.Join(dir, fmt.Sprint(i))}
		err = r.play(ctx)
		fmt.Printf("seed %d: %s\n", p.Seed, &r.tally)
		if err != nil {
			return fmt.Errorf("seed %d FAILED: %w\nSee %s. `make repro RUN=%[3]s` plays its faults again", p.Seed, err, r.kept)
		}
		sum.addAll(&r.tally)
	}
	fmt.Printf("\npassed, %d in all: %s\n", *runs, &sum)
	return nil
}

// planOf is the plan that the flags ask for.
func planOf(seed uint64) (plan, error) {
	p := plan{Seed: seed, Clients: *clients, Kafka: *brokers, Disks: *disks}
	switch {
	case *repro != "":
		text, err := os.ReadFile(filepath.Join(*repro, planFile))
		if err != nil {
			return p, err
		}
		err = json.Unmarshal(text, &p)
		return p, err
	case *flips > 0:
		p.drawDamage(*flips)
		return p, nil
	}
	err := p.draw(strings.FieldsFunc(*only, func(r rune) bool { return r == ',' }), *length, *longest)
	return p, err
}
