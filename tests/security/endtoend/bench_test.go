package endtoend

import (
	"crypto/rand"
	"fmt"
	"slices"
	"sync/atomic"
	"testing"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/client"
	"github.com/dsvault/dsv/internal/base/crypt"
)

const manyCallers = 32

// mode is a way to use the cluster, with 50 secrets of its own.
type mode struct {
	clients []*client.Client
	env     []string // of dsvctl
	login   []string // the same, with a JWT in place of the token
	ns      string
	paths   []dsv.Path
}

func newMode(b *testing.B, connect func(testing.TB) *client.Client, ns string, env ...string) mode {
	m := mode{env: env, ns: ns}
	for range manyCallers {
		m.clients = append(m.clients, connect(b))
	}
	for i := range 50 {
		m.paths = append(m.paths, crypt.Must(dsv.ParsePath(ns, fmt.Sprint("KEY_", i))))
		put(b, m.clients[0], m.paths[i], rand.Text())
	}
	return m
}

// BenchmarkModes runs the ordinary and the end-to-end mode in turn, on five processes. It reports the medians of the
// time for one operation, and of the ratio in each turn.
func BenchmarkModes(b *testing.B) {
	s := shared(b)
	ordinary := newMode(b, s.ordinary, "ordinary")
	endToEnd := newMode(b, s.honest, prefix,
		"DSV_TOKEN_FILE=", "DSV_TOKEN="+string(s.pinned.Token.Reveal()), "DSV_FINGERPRINT="+s.pinned.Fingerprint)
	p := s.newProvider(b, time.Hour)
	ordinary.login = []string{"DSV_TOKEN_FILE=", "DSV_JWT=" + p.jwtFor("dsv")}
	endToEnd.login = []string{"DSV_TOKEN_FILE=", "DSV_JWT=" + p.jwtFor(audience), "DSV_FINGERPRINT=" + s.pinned.Fingerprint}

	read := func(m mode, caller, i int) error {
		_, err := m.clients[caller].Get(b.Context(), m.paths[i%len(m.paths)], nil)
		return err
	}
	// The concurrent gets of one end-to-end client share their requests.
	readShared := func(m mode, _, i int) error { return read(m, 0, i) }
	create := func(m mode, _, _ int) error {
		_, err := m.clients[0].Create(b.Context(), crypt.Must(dsv.ParsePath(m.ns+"/new", rand.Text())), secret(rand.Text()), nil)
		return err
	}
	update := func(m mode, _, i int) error {
		_, err := m.clients[0].Update(b.Context(), m.paths[i%len(m.paths)], secret(rand.Text()), nil)
		return err
	}
	run := func(m mode, _, _ int) error {
		cmd := s.Ctl(b.Context(), "run", "-n", m.ns, "--", "printenv", "KEY_49")
		cmd.Env = append(cmd.Env, m.env...)
		if out, err := cmd.CombinedOutput(); err != nil {
			return fmt.Errorf("%w: %s", err, out)
		}
		return nil
	}
	logInAndRun := func(m mode, caller, i int) error {
		m.env = m.login
		return run(m, caller, i)
	}
	for _, w := range []workload{
		{"read-32-clients", manyCallers, 1500, read},
		{"read-32-callers-of-one-client", manyCallers, 1500, readShared},
		{"read-1-caller", 1, 200, read},
		{"create", 1, 30, create},
		{"update", 1, 30, update},
		{"run-50-secrets", 1, 4, run},
		{"login-and-run-50-secrets", 1, 4, logInAndRun},
	} {
		b.Run(w.name, func(b *testing.B) { w.compare(b, ordinary, endToEnd) })
	}
}

// ordinary returns a client of the gateways.
func (s *site) ordinary(t testing.TB) *client.Client {
	c, err := s.Client()
	must(t, err)
	t.Cleanup(func() { c.Close() })
	return c
}

// workload is one turn of a mode.
type workload struct {
	name       string
	callers    int
	operations int
	do         func(m mode, caller, index int) error
}

func (w workload) compare(b *testing.B, ordinary, endToEnd mode) {
	w.measure(b, ordinary) // These two open the connections.
	w.measure(b, endToEnd)
	var before, after, ratios []float64
	for i := 0; b.Loop(); i++ {
		before = append(before, w.measure(b, ordinary))
		after = append(after, w.measure(b, endToEnd))
		ratios = append(ratios, after[i]/before[i])
	}
	b.ReportMetric(0, "ns/op")
	b.ReportMetric(median(before), "µs-ordinary")
	b.ReportMetric(median(after), "µs-end-to-end")
	b.ReportMetric(median(ratios), "time-ratio")
	b.ReportMetric(1/median(ratios), "rate-ratio")
}

// measure returns the microseconds of a turn, divided by its operations.
func (w workload) measure(b *testing.B, m mode) float64 {
	var callers errgroup.Group
	var taken atomic.Int64
	began := time.Now()
	for caller := range w.callers {
		callers.Go(func() error {
			for i := int(taken.Add(1)); i <= w.operations; i = int(taken.Add(1)) {
				if err := w.do(m, caller, i); err != nil {
					return err
				}
			}
			return nil
		})
	}
	must(b, callers.Wait())
	return float64(time.Since(began).Microseconds()) / float64(w.operations)
}

func median(all []float64) float64 { return slices.Sorted(slices.Values(all))[len(all)/2] }
