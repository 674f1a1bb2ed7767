// Command peer drives DSV and OpenBao in turn with the same load, and prints their ratios.
// docs/design/performance.md has the method.
//
//	make bench-peer
//	make bench-scale
//	go run ./tests/bench/peer -alone -rows read -pairs 2 -profile profiles
//	go run ./tests/bench/peer -against older/bin -rows create,lone-create -shapes spread
//	go run ./tests/bench/peer -alone -rows zones -round-trip 100ms
package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"os"
	"os/signal"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"
	"time"

	"github.com/dsvault/dsv/tests/kit/programs"
)

type options struct {
	rows           []row
	shapes         []shape
	pairs          int
	phase          time.Duration
	warm           time.Duration
	keys           int
	many           int
	outage         time.Duration
	raftMultiplier int
	bin            string
	bao            string
	libraries      string
	against        string
	alone          bool
	embedded       bool
	profile        string
	scale          []int
	idle           time.Duration
	rest           time.Duration
	roundTrip      time.Duration
	network        network
}

func main() {
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer stop()
	if err := run(ctx, parseFlags()); err != nil {
		fmt.Fprintln(os.Stderr, "bench:", err)
		os.Exit(1)
	}
}

func parseFlags() (o options) {
	flag.Func("rows", "rows to measure, by comma (default: most); zones and library stand for all rows that begin so: "+rowNames(), func(list string) (err error) {
		o.rows, err = rowsNamed(list)
		return err
	})
	o.shapes = []shape{oneNode, spread}
	flag.Func("shapes", "where the clients are, by comma: one has all at one node, and spread has them at all nodes (default: both)", func(list string) (err error) {
		o.shapes, err = shapesNamed(list)
		return err
	})
	flag.IntVar(&o.pairs, "pairs", 5, "turns of each system in each row")
	flag.DurationVar(&o.phase, "phase", 2*time.Second, "length of a turn")
	flag.DurationVar(&o.warm, "warm", 30*time.Second, "load on each system before the first turn")
	flag.IntVar(&o.keys, "keys", 2000, "number of secrets among which reads choose")
	flag.IntVar(&o.many, "many", 100_000, "the same for read-many")
	flag.DurationVar(&o.outage, "outage", 8*time.Second, "least time for which a node stays killed or paused")
	flag.IntVar(&o.raftMultiplier, "raft-multiplier", 5, "OpenBao's performance_multiplier: 5 is its own default, and 1 elects fastest")
	flag.StringVar(&o.bin, "bin", "", "folder with dsvnode and dsvctl (default: built for the run)")
	flag.StringVar(&o.bao, "bao", "bao", "OpenBao's program")
	flag.StringVar(&o.libraries, "libraries", "", "folder in which run.sh has installed the libraries for Python and Node.js")
	flag.StringVar(&o.against, "against", "", "compare with the dsvnode and dsvctl of this folder in place of OpenBao")
	flag.BoolVar(&o.alone, "alone", false, "measure DSV alone")
	flag.BoolVar(&o.embedded, "embedded", false, "use the embedded broker, which needs no warming, in place of Kafka")
	flag.StringVar(&o.profile, "profile", "", "folder for the nodes' profiles of each row; -bin must be built with -tags pprof")
	flag.Func("scale", "compare with an empty cluster at these numbers of secrets, by comma", func(list string) error {
		for text := range strings.SplitSeq(list, ",") {
			size, err := strconv.Atoi(text)
			if err != nil || size < 1 {
				return fmt.Errorf("%q is no number of secrets", text)
			}
			o.scale = append(o.scale, size)
		}
		return nil
	})
	flag.DurationVar(&o.idle, "idle", 20*time.Second, "with -scale: how long idle nodes are watched")
	flag.DurationVar(&o.roundTrip, "round-trip", 30*time.Millisecond, "between two zones, in the rows zones-*, which need root")
	flag.DurationVar(&o.rest, "rest", 0, "print the memory again after this time without load")
	flag.Parse()
	return o
}

func run(ctx context.Context, o options) error {
	if o.pairs < 1 || o.keys < 1 || o.many < 1 || o.phase <= 0 || o.idle <= 0 || o.roundTrip <= 0 {
		return errors.New("-pairs, -keys, -many, -phase, -idle and -round-trip must be above zero")
	}
	local, zoned, err := chooseRows(o)
	if err != nil {
		return err
	}
	dir, err := os.MkdirTemp("", "dsv-bench-")
	if err != nil {
		return err
	}
	defer os.RemoveAll(dir)
	if bin := os.Getenv(isolatedVar); bin != "" {
		o.bin = bin
		o.rows = zoned
		return measureZones(ctx, o, dir)
	}
	if o.bin, err = findPrograms(ctx, o, dir); err != nil {
		return err
	}
	if len(local) > 0 {
		o.rows = local
		if err := measure(ctx, o, dir); err != nil {
			return err
		}
	}
	if len(zoned) > 0 {
		return runIsolated(ctx, o.bin)
	}
	return nil
}

// findPrograms returns the folder of dsvnode and dsvctl, and builds them unless -bin names one.
func findPrograms(ctx context.Context, o options, dir string) (string, error) {
	switch {
	case o.bin != "":
		return o.bin, nil
	case o.profile != "":
		bin := filepath.Join(dir, "bin")
		return bin, programs.Build(ctx, bin, "-tags", "pprof")
	default:
		return programs.Dir()
	}
}

// measure starts the systems, compares them, and stops them.
func measure(ctx context.Context, o options, dir string) error {
	ours, err := startDSV(ctx, o, "DSV", o.bin, dir)
	if err != nil {
		return err
	}
	defer ours.stop()
	systems := []*system{ours}
	if !o.alone {
		other, err := startOther(ctx, o, ours, dir)
		if err != nil {
			return err
		}
		defer other.stop()
		systems = append(systems, other)
	}
	if err := warm(ctx, o, systems); err != nil {
		return err
	}
	if o.scale != nil {
		return compareSizes(ctx, o, systems)
	}
	return compare(ctx, o, systems)
}

// startOther starts the system that DSV is compared with.
func startOther(ctx context.Context, o options, ours *system, dir string) (*system, error) {
	o.profile = ""
	switch {
	case o.against != "":
		return startDSV(ctx, o, "other", o.against, dir)
	case o.scale != nil:
		return startDSV(ctx, o, "empty", o.bin, dir)
	default:
		return startOpenBao(ctx, o, ours.cluster, dir)
	}
}

func step(format string, a ...any) {
	fmt.Fprintln(os.Stderr, "#", time.Now().Format(time.TimeOnly), fmt.Sprintf(format, a...))
}
