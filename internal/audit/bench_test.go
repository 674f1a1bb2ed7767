package audit_test

import (
	"flag"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/dsvault/dsv/internal/base/crypt"
	"github.com/dsvault/dsv/tests/kit/cluster"
)

var before = flag.String("before", "", "folder with dsvnode and dsvctl of a revision without the audit log")

const benchSecrets = 400

// BenchmarkReads has two clusters take turns, and reports the medians of the ratios. One iteration is one turn of each.
func BenchmarkReads(b *testing.B) {
	if *before == "" {
		b.Skip("make bench-audit runs this")
	}
	worlds := []*world{start(b, cluster.Options{Bin: *before}), start(b, cluster.Options{})}
	for _, w := range worlds {
		w.store(b, "bench", benchSecrets)
		w.readAll(b, w.token)
	}
	ratios := map[string][]float64{}
	for round := 0; b.Loop(); round++ {
		tokens := []string{worlds[0].issue(b, "bench", "", "read"), worlds[1].issue(b, "bench", "", "read")}
		for _, kind := range []string{"first", "repeated"} {
			var took, cpu [2]float64
			for _, i := range []int{round % 2, 1 - round%2} {
				took[i], cpu[i] = worlds[i].readAll(b, tokens[i])
			}
			ratios[kind+"-rate"] = append(ratios[kind+"-rate"], took[0]/took[1])
			ratios[kind+"-per-cpu"] = append(ratios[kind+"-per-cpu"], cpu[0]/cpu[1])
		}
	}
	for name, list := range ratios {
		slices.Sort(list)
		b.ReportMetric(list[len(list)/2], name)
	}
}

// readAll has 64 clients read each secret through each node, and returns the time and the nodes' processor time.
func (w *world) readAll(b *testing.B, token string) (took, cpu float64) {
	cpu, began := w.cpu(), time.Now()
	var next atomic.Int64
	var clients sync.WaitGroup
	for range 64 {
		clients.Go(func() {
			for n := int(next.Add(1)); n < 5*benchSecrets; n = int(next.Add(1)) {
				if status, body := w.call(n%5, token, get("bench", n/5)); status != 200 {
					b.Error(status, body)
					return
				}
			}
		})
	}
	clients.Wait()
	return time.Since(began).Seconds(), w.cpu() - cpu
}

// cpu returns the nanoseconds that Linux has run the threads of all nodes.
func (w *world) cpu() (total float64) {
	for i := range w.Nodes() {
		for _, file := range crypt.Must(filepath.Glob(fmt.Sprintf("/proc/%d/task/*/schedstat", w.Node(i).PID()))) {
			var ran float64
			line, _ := os.ReadFile(file)
			_, _ = fmt.Sscan(string(line), &ran)
			total += ran
		}
	}
	return total
}
