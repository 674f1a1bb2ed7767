// Command mutants tests the tests: it builds variants of the product that are known to be wrong, and
// runs the random simulation on each until that fails. No file of the product is changed: the compiler
// gets the variants by -overlay. Run it in the root of the module, with names of variants or with none.
//
// It exits with 1 if a variant survives, and with 2 if one could not be judged.
package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"os"
	"os/signal"
	"syscall"
	"time"

	"github.com/dsvault/dsv/tests/kit/overlay"
)

var (
	limit   = flag.Duration("limit", 10*time.Minute, "for how long the tests may run on one variant")
	verbose = flag.Bool("v", false, "also print all that a test said when it caught a variant")
)

func main() {
	flag.Parse()
	code, err := run(flag.Args())
	if err != nil {
		fmt.Fprintln(os.Stderr, "mutants:", err)
		code = 2
	}
	os.Exit(code)
}

func run(names []string) (code int, err error) {
	chosen, err := overlay.Choose(names)
	if err != nil {
		return 0, err
	}
	if len(names) == 0 {
		chosen = overlay.Variants
	}
	l := &lab{limit: *limit, unchanged: map[string]string{}, passes: map[trial]bool{}}
	if l.root, err = os.Getwd(); err != nil {
		return 0, err
	}
	if l.dir, err = os.MkdirTemp("", "dsv-mutants-"); err != nil {
		return 0, err
	}
	defer func() { _ = os.RemoveAll(l.dir) }()
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer stop()
	began, caught, survived := time.Now(), 0, 0
	for _, v := range chosen {
		c, err := l.hunt(ctx, v)
		switch {
		case ctx.Err() != nil:
			return 0, errors.New("interrupted")
		case errors.Is(err, errSurvived):
			survived, code = survived+1, max(code, 1)
			fmt.Printf("SURVIVED %s: %v\n", v.Name, err)
		case err != nil:
			code = 2
			fmt.Printf("ERROR    %s: %v\n%s", v.Name, err, c.output)
		default:
			caught++
			report(v, c)
		}
	}
	fmt.Printf("%d caught, %d survived, %d errors, in %v\n", caught, survived, len(chosen)-caught-survived, time.Since(began).Round(time.Second))
	return code, nil
}

func report(v overlay.Variant, c catch) {
	fmt.Printf("caught   %s: after %.1f s by %v (run %d)\n         %.200s\n", v.Name, c.took.Seconds(), c.trial, c.runs, c.what)
	if *verbose {
		fmt.Print(c.output)
	}
}
