package main

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"os"
	"slices"
	"text/tabwriter"
	"time"

	"github.com/dsvault/dsv/internal/base/sleep"
	"github.com/dsvault/dsv/tests/bench/usage"
)

// compare measures each row, and prints a table. Ratios are those of the first system to the second, if there is one.
func compare(ctx context.Context, o options, systems []*system) error {
	table := tabwriter.NewWriter(os.Stdout, 0, 0, 2, ' ', 0)
	defer table.Flush()
	fmt.Fprint(table, "row\tshape\tclients\tsystem\tper second\tp50 ms\tp99 ms\tCPU µs: nodes\tbroker\tclient\tbusiest process\t")
	if o.network.zones != nil {
		fmt.Fprint(table, "p50 in round trips: a\tb\tc\t")
	}
	fmt.Fprintln(table, "ratio (range)")
	var rows []row
	for _, r := range o.rows {
		if r.fault == noFault {
			rows = append(rows, r.inShapes(o.shapes)...)
		}
	}
	for _, r := range rows {
		step("measuring %s in the shape %s", r.name, r.shape)
		turns, err := takeTurns(ctx, o, r, systems)
		if err != nil {
			return fmt.Errorf("%s: %w", r.name, err)
		}
		for i, s := range systems {
			fmt.Fprintf(table, "%s\t%s\t%d\t%s\t", r.name, r.shape, r.clients, s.name)
			printMedians(table, turns[i])
			if r.zoned() {
				printRoundTrips(table, turns[i], o.roundTrip)
			}
			if i == 0 && len(systems) == 2 {
				printRatio(table, r, turns[0], turns[1])
			}
			fmt.Fprintln(table)
		}
	}
	printMemory(table, "largest node", systems)
	if o.rest > 0 && o.network.zones == nil {
		step("resting for %v", o.rest)
		if !sleep.For(ctx, o.rest) {
			return ctx.Err()
		}
		printMemory(table, "after a rest", systems)
	}
	return compareFailures(ctx, table, o, systems)
}

func prepare(ctx context.Context, o options, r row, systems []*system) error {
	if r.prepare == nil {
		return nil
	}
	for _, s := range systems {
		if err := r.prepare(s, ctx, o); err != nil {
			return fmt.Errorf("%s: %w", s.name, err)
		}
	}
	for _, s := range systems {
		s.settle(30 * time.Second)
	}
	return nil
}

// takeTurns returns the turns of each system. Who goes first alternates.
func takeTurns(ctx context.Context, o options, r row, systems []*system) ([][]turn, error) {
	if err := prepare(ctx, o, r, systems); err != nil {
		return nil, err
	}
	var takeTurn []func() (turn, error)
	for _, s := range systems {
		if r.reader != nil {
			takeTurn = append(takeTurn, func() (turn, error) { return s.readWithLibrary(ctx, o, r) })
			continue
		}
		if r.burst {
			takeTurn = append(takeTurn, func() (turn, error) { return s.startPrograms(ctx, r.clients, r.shape) })
			continue
		}
		count := r.clients
		if r.zoned() {
			count = max(count, zoneCount)
		}
		cs, err := s.connect(ctx, count, r.shape)
		if err != nil {
			return nil, err
		}
		defer cs.close()
		takeTurn = append(takeTurn, func() (turn, error) {
			if r.zoned() && r.clients == 1 {
				return cs.driveSingly(ctx, r, o.phase)
			}
			return cs.drive(ctx, r, o.phase)
		})
	}
	profile := r.name + "." + string(r.shape)
	if err := systems[0].profiler.heap(ctx, profile+".before"); err != nil {
		return nil, err
	}
	turns := make([][]turn, len(systems))
	for pair := range o.pairs {
		for place := range systems {
			i := (pair + place) % len(systems)
			profiled := systems[i].profiler.start(ctx, profile, pair, o.phase)
			t, err := takeTurn[i]()
			if err := cmp.Or(err, profiled()); err != nil {
				return nil, err
			}
			turns[i] = append(turns[i], t)
			systems[i].settle(10 * time.Second)
		}
	}
	return turns, systems[0].profiler.heap(ctx, profile+".heap")
}

func printMedians(w io.Writer, turns []turn) {
	column := func(format string, figure func(turn) float64) {
		var figures []float64
		for _, t := range turns {
			figures = append(figures, figure(t))
		}
		fmt.Fprintf(w, format+"\t", median(figures))
	}
	column("%.0f", func(t turn) float64 { return t.perSecond })
	column("%.2f", func(t turn) float64 { return t.p50.Seconds() * 1e3 })
	column("%.2f", func(t turn) float64 { return t.p99.Seconds() * 1e3 })
	column("%.0f", func(t turn) float64 { return t.nodes.Seconds() * 1e6 })
	column("%.0f", func(t turn) float64 { return t.broker.Seconds() * 1e6 })
	column("%.0f", func(t turn) float64 { return t.client.Seconds() * 1e6 })
	column("%.0f", func(t turn) float64 { return t.busiest.Seconds() * 1e6 })
}

// printRoundTrips prints the median time of each zone's requests over all turns.
func printRoundTrips(w io.Writer, turns []turn, roundTrip time.Duration) {
	for zone := range zoneCount {
		var trips []float64
		for _, t := range turns {
			for _, took := range t.byZone[zone] {
				trips = append(trips, took.Seconds()/roundTrip.Seconds())
			}
		}
		fmt.Fprintf(w, "%.1f\t", median(trips))
	}
}

// printRatio compares the median time of a lone or resting client, the whole time of a burst, and otherwise the rate.
// Libraries are always compared by rate.
func printRatio(w io.Writer, r row, ours, theirs []turn) {
	what := "rate"
	figure := func(t turn) float64 { return t.perSecond }
	if r.clients == 1 && r.reader == nil || r.rest > 0 {
		what = "time"
		figure = func(t turn) float64 { return t.p50.Seconds() }
	}
	if r.burst {
		what = "time"
		figure = func(t turn) float64 { return t.length.Seconds() }
	}
	var ratios []float64
	for i := range ours {
		ratios = append(ratios, figure(ours[i])/figure(theirs[i]))
	}
	fmt.Fprintf(w, "%s %.2f (%.2f to %.2f)", what, median(ratios), slices.Min(ratios), slices.Max(ratios))
}

func printMemory(w io.Writer, title string, systems []*system) {
	fmt.Fprintln(w, "\n"+title+"\tsecrets\tresident MB\twithout mapped files\tpeak\tratio")
	for i, s := range systems {
		resident := usage.Resident(s.nodes...)
		fmt.Fprintf(w, "%s\t%d\t%d\t%d\t%d\t", s.name, s.created.Load()+int64(s.readable),
			resident/1e6, usage.Anonymous(s.nodes...)/1e6, usage.Peak(s.nodes...)/1e6)
		if i == 0 && len(systems) == 2 {
			fmt.Fprintf(w, "%.2f", float64(resident)/float64(usage.Resident(systems[1].nodes...)))
		}
		fmt.Fprintln(w)
	}
}

func median(figures []float64) float64 {
	sorted := slices.Sorted(slices.Values(figures))
	return (sorted[(len(sorted)-1)/2] + sorted[len(sorted)/2]) / 2
}
