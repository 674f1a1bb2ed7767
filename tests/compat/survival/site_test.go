package survival

import (
	"context"
	"fmt"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/client"
	"github.com/dsvault/dsv/internal/access/auth"
	"github.com/dsvault/dsv/internal/base/sleep"
	"github.com/dsvault/dsv/tests/compat/release"
	"github.com/dsvault/dsv/tests/kit/cluster"
	"github.com/dsvault/dsv/tests/kit/issuer"
	"github.com/dsvault/dsv/tests/kit/long"
)

// waitTimeout is how long a step may take on a busy machine.
const waitTimeout = 90 * time.Second

// site is a cluster with its operator and its clients. Its methods end the test at an error.
type site struct {
	*cluster.Cluster
	t           *testing.T
	ctx         context.Context
	jwts        *issuer.Issuer
	operatorKey string // A restored cluster keeps the first one's.

	token dsv.Secret // has all verbs
	kept  []string   // the ids of the tokens that a restore is to keep
	all   atomic.Pointer[client.Client]
	nodes []*client.Client

	said strings.Builder // by the commands of the last event

	stopLoad  func()
	loads     []*atomic.Int64 // how often each during has run; none while there is no load
	backingUp atomic.Bool     // A restore may lose what is written from now on.
}

func newSite(t *testing.T, ofRelease bool) *site {
	s := &site{t: t, ctx: t.Context(), jwts: issuer.Start(t), stopLoad: func() {}}
	s.jwts.SetKeys(issuer.NewKey("ES256"))
	var options cluster.Options
	if ofRelease {
		options.Bin = release.Latest().Bin(t)
	}
	s.start(options)
	s.operatorKey = s.Layout().OperatorKey(1)
	first, err := s.Client()
	s.must(err)
	s.all.Store(first)
	s.token = s.issue(auth.TokenRequest{Name: "survival", Prefixes: []string{""}, Verbs: auth.AllVerbs.Names()}).Text()
	first.Close()
	s.connect()
	s.awaitStatus(healthy)
	return s
}

// start makes a cluster, which is the site's from now on.
func (s *site) start(o cluster.Options) {
	o.Dir = s.t.TempDir()
	o.Partitions = long.Choose(2, 12)
	release.Tree.Bin(s.t) // The build does not count as part of the start.
	ctx, cancel := context.WithTimeout(s.ctx, 2*waitTimeout)
	defer cancel()
	c, err := cluster.Start(ctx, o)
	s.must(err)
	s.Cluster = c
	s.t.Cleanup(func() {
		if s.t.Failed() && s.Cluster == c {
			for i := range c.Nodes() {
				s.t.Logf("%s said at the end:\n%s", c.NodeID(i), c.Node(i).Output())
			}
		}
		if err := c.Close(); err != nil {
			s.t.Error(err)
		}
	})
}

func (s *site) must(err error) {
	s.t.Helper()
	if err != nil {
		s.t.Fatal(err)
	}
}

func (s *site) within(limit time.Duration, f func() error) error {
	return cluster.Retry(s.ctx, limit, f)
}

// connect creates new clients for the present members.
func (s *site) connect() {
	open := func(endpoints ...string) *client.Client {
		c := s.clientOf(s.token, endpoints...)
		s.t.Cleanup(c.Close)
		return c
	}
	s.all.Store(open(s.Endpoints()...))
	s.nodes = nil
	for _, endpoint := range s.Endpoints() {
		s.nodes = append(s.nodes, open(endpoint))
	}
}

// api speaks to any node, with all verbs.
func (s *site) api() *client.Client { return s.all.Load() }

// clientOf returns a client that the caller closes. With one endpoint, it does not repeat a request.
func (s *site) clientOf(token dsv.Secret, endpoints ...string) *client.Client {
	c, err := client.New(client.Config{Token: token, CAFile: s.Layout().CACert(), Endpoints: endpoints, Once: len(endpoints) == 1})
	s.must(err)
	return c
}

// issue makes a token that every restore keeps.
func (s *site) issue(r auth.TokenRequest) auth.Token {
	s.t.Helper()
	token, err := s.Issue(s.ctx, s.api(), r)
	s.must(err)
	s.kept = append(s.kept, token.ID)
	return token
}

// happen runs an event while the cells write, and waits until the cluster is healthy. If it does not get so, the
// cells are still judged, since they show what is wrong.
func (s *site) happen(e *event, cells []*cell) {
	began := time.Now()
	s.said.Reset()
	s.startLoad(cells)
	defer s.stopLoad()
	e.run(s)
	if err := s.statusOfAll(healthy); err != nil {
		s.t.Errorf("after %s: %v", e.name, err)
	}
	s.t.Logf("%s has taken %v", e.name, time.Since(began).Round(time.Second))
}

func (s *site) startLoad(cells []*cell) {
	ctx, cancel := context.WithCancel(s.ctx)
	var writers sync.WaitGroup
	s.stopLoad = func() {
		cancel()
		writers.Wait()
		s.loads = nil
	}
	for _, c := range cells {
		if c.line.during == nil {
			continue
		}
		runs := new(atomic.Int64)
		s.loads = append(s.loads, runs)
		writers.Go(func() {
			for sleep.For(ctx, 250*time.Millisecond) {
				c.line.during(c)
				runs.Add(1)
			}
		})
	}
	s.awaitLoad()
}

// awaitLoad returns once each writer has begun and ended another write.
func (s *site) awaitLoad() {
	for _, runs := range s.loads {
		goal := runs.Load() + 2
		s.must(s.within(waitTimeout, func() error {
			if runs.Load() < goal {
				return fmt.Errorf("a writer stands still after %d writes", runs.Load())
			}
			return nil
		}))
	}
}

func (s *site) tryCtl(args []string) error {
	ctx, cancel := context.WithTimeout(s.ctx, 2*waitTimeout)
	defer cancel()
	out, err := s.Ctl(ctx, args...).CombinedOutput()
	if err != nil {
		return fmt.Errorf("dsvctl %s: %w\n%s", strings.Join(args, " "), err, out)
	}
	s.said.Write(out)
	return nil
}

// ctl runs dsvctl, and retry does so until it succeeds.
func (s *site) ctl(args ...string) {
	s.t.Helper()
	s.must(s.tryCtl(args))
}

func (s *site) retry(args ...string) {
	s.t.Helper()
	s.must(s.within(waitTimeout, func() error { return s.tryCtl(args) }))
}

func (s *site) asOperator(args ...string) []string {
	return append(args, "--yes", "--dir", s.Layout().Dir, "--with", s.operatorKey)
}

func (s *site) operate(args ...string) {
	s.t.Helper()
	s.ctl(s.asOperator(args...)...)
}

// statusOfAll waits until check accepts the status of each node, and awaitStatus ends the test otherwise.
func (s *site) statusOfAll(check func(dsv.Status) error) error {
	for _, node := range s.nodes {
		err := s.within(waitTimeout, func() error {
			status, err := node.Status(s.ctx)
			if err != nil {
				return err
			}
			return check(status)
		})
		if err != nil {
			return err
		}
	}
	return nil
}

func (s *site) awaitStatus(check func(dsv.Status) error) {
	s.t.Helper()
	s.must(s.statusOfAll(check))
}

func healthy(status dsv.Status) error {
	if status.State != dsv.Healthy {
		return fmt.Errorf("%s says %s: %q", status.Node, status.State, status.Why)
	}
	return nil
}

// awaitKeepers waits until each keeper has shown from now on that it holds its share of each root key.
func (s *site) awaitKeepers() {
	s.t.Helper()
	since := time.Now()
	s.awaitStatus(func(status dsv.Status) error {
		for _, k := range status.Keepers {
			if !k.Holds || !k.LastSeen.After(since) {
				return fmt.Errorf("%s does not hold the share of %s: %s", k.Keeper, status.Node, k.Problem)
			}
		}
		return nil
	})
}
