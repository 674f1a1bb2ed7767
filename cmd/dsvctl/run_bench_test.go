package main

import (
	"flag"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/dsvault/dsv/tests/kit/programs"
)

var baseline = flag.String("baseline", "", "the dsvctl that BenchmarkRunStart runs with variables (default: this tree's)")

// BenchmarkRunStart times dsvctl run with 50 secrets in turns: with variables alone, and with a context, a project
// file and a fallback, which each start writes anew. The ratio of the medians must stay within 1.2.
func BenchmarkRunStart(b *testing.B) {
	const secrets, bound, enoughRuns = 50, 1.2, 100
	bin, err := programs.Dir()
	if err != nil {
		b.Fatal(err)
	}
	dsvctl := filepath.Join(bin, "dsvctl")
	if *baseline == "" {
		*baseline = dsvctl
	}
	timed := func(home string, env []string, argv ...string) (string, time.Duration) {
		cmd := exec.Command(argv[0], argv[1:]...)
		cmd.Dir = home
		cmd.Env = append([]string{"HOME=" + home, "PATH=" + os.Getenv("PATH")}, env...)
		began := time.Now()
		out, err := cmd.CombinedOutput()
		if err != nil {
			b.Fatalf("%q: %v\n%s", argv, err, out)
		}
		return string(out), time.Since(began)
	}
	milliseconds := func(out string, took time.Duration) float64 {
		if strings.Count(out, "FROM_DSV_") != secrets || strings.Contains(out, "WARNING") {
			b.Fatal(out)
		}
		return took.Seconds() * 1e3
	}

	c := startDev(b).Context()
	addr := strings.Join(c.Addr, ",")
	variables := []string{"DSV_ADDR=" + addr, "DSV_CA=" + c.CA, "DSV_TOKEN_FILE=" + c.TokenFile, "DSV_NAMESPACE=app"}
	bare, home := b.TempDir(), b.TempDir()
	timed(home, nil, dsvctl, "context", "add", "dev", "--addr", addr, "--ca", c.CA, "--token-file", c.TokenFile)
	timed(home, nil, dsvctl, "setup", "-n", "app")
	for i := range secrets {
		timed(home, nil, dsvctl, "secret", "generate", fmt.Sprint("FROM_DSV_", i))
	}

	var without, with []float64
	for b.Loop() {
		without = append(without, milliseconds(timed(bare, variables, *baseline, "run", "--", "env")))
		with = append(with, milliseconds(timed(home, nil, dsvctl, "run", "--fallback", "file", "--fallback-key", "key", "--", "env")))
	}
	median := func(times []float64) float64 { return slices.Sorted(slices.Values(times))[len(times)/2] }
	ratio := median(with) / median(without)
	b.ReportMetric(0, "ns/op")
	b.ReportMetric(median(without), "ms-without")
	b.ReportMetric(median(with), "ms-with")
	b.ReportMetric(ratio, "ratio")
	if ratio > bound && len(with) >= enoughRuns {
		b.Errorf("%.1f ms against %.1f ms is more than %.1f times as long", median(with), median(without), bound)
	}
}
