// Command wide times each feature through each interface, and compares its cost for each secret with that of batches.
// docs/design/performance.md has the method and the figures.
package main

import (
	"cmp"
	"context"
	"errors"
	"flag"
	"fmt"
	"io"
	"os"
	"os/signal"
	"regexp"
	"slices"
	"strings"
	"syscall"
	"text/tabwriter"
	"time"
)

type options struct {
	shapes, rows, bin string
	seed              uint64
	limit             time.Duration
	repeatFor         time.Duration
}

func main() {
	var o options
	flag.StringVar(&o.shapes, "shapes", "10x1,10000x1,10000x5000", "SECRETSxNAMESPACES, each on a cluster of its own")
	flag.StringVar(&o.rows, "rows", "", "regular expression for the rows to run besides the batches")
	flag.StringVar(&o.bin, "bin", "", "folder with the programs (default: those of the working tree)")
	flag.Uint64Var(&o.seed, "seed", 1, "of the names and values")
	flag.DurationVar(&o.limit, "limit", 3*time.Minute, "for one row")
	flag.DurationVar(&o.repeatFor, "repeat", 300*time.Millisecond, "a faster row runs up to three times, and the best counts")
	flag.Parse()
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer stop()
	if err := run(ctx, o, os.Stdout); err != nil {
		fmt.Fprintln(os.Stderr, err)
		os.Exit(1)
	}
}

// run prints a table for each shape. It fails if a row has a wrong result or meets the limit.
func run(ctx context.Context, o options, out io.Writer) (failures error) {
	chosen, err := regexp.Compile(o.rows)
	if err != nil {
		return err
	}
	for shape := range strings.SplitSeq(o.shapes, ",") {
		var secrets, namespaces int
		if _, err := fmt.Sscanf(shape, "%dx%d", &secrets, &namespaces); err != nil || namespaces < 1 || secrets < namespaces {
			return fmt.Errorf("the shape %q is not SECRETSxNAMESPACES with a secret for each namespace", shape)
		}
		s, err := startSite(ctx, o.bin, generate(o.seed, secrets, namespaces))
		if err != nil {
			return err
		}
		var results []result
		for _, r := range rows {
			fits := (!r.flat || namespaces == 1) && secrets <= cmp.Or(r.atMost, secrets)
			if ctx.Err() == nil && fits && (r.name == r.batch || chosen.MatchString(r.name)) {
				result := s.measure(ctx, o, r)
				fmt.Fprintf(os.Stderr, "%s %s: %.3f s\n", shape, r.name, result.took.Seconds()) // A whole run takes minutes.
				results = append(results, result)
				failures = errors.Join(failures, result.err)
			}
		}
		fmt.Fprintf(out, "\n%d secrets in %d namespaces\n", secrets, namespaces)
		if err := errors.Join(report(out, results, secrets), s.close(), ctx.Err()); err != nil {
			return err
		}
	}
	return failures
}

type result struct {
	row
	took time.Duration
	err  error
}

func (s *site) measure(ctx context.Context, o options, r row) result {
	best := result{row: r}
	var total time.Duration
	for range 3 {
		took, err := s.try(ctx, r, o.limit)
		if err != nil {
			return result{r, took, fmt.Errorf("%s with %d secrets: %w", r.name, len(s.secrets), err)}
		}
		best.took = min(took, cmp.Or(best.took, took))
		if total += took; total >= o.repeatFor {
			break
		}
	}
	return best
}

// report prints the costliest row first.
func report(out io.Writer, results []result, secrets int) error {
	took := map[string]time.Duration{}
	for _, r := range results {
		took[r.name] = r.took
	}
	ratio := func(r result) float64 { return r.took.Seconds() / took[r.batch].Seconds() }
	slices.SortStableFunc(results, func(a, b result) int { return cmp.Compare(ratio(b), ratio(a)) })
	w := tabwriter.NewWriter(out, 0, 0, 2, ' ', 0)
	fmt.Fprintln(w, "ROW\tMS\tµS A SECRET\tRATIO\tTO\t")
	for _, r := range results {
		verdict := ""
		switch {
		case errors.Is(r.err, errLimit):
			verdict = "stopped at the limit"
		case r.err != nil:
			verdict = "FAILED"
		}
		micros := float64(r.took.Microseconds())
		fmt.Fprintf(w, "%s\t%.1f\t%.0f\t%.1f\t%s\t%s\n", r.name, micros/1000, micros/float64(secrets), ratio(r), r.batch, verdict)
	}
	return w.Flush()
}
