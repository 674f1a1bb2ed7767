package main

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"os"
	"time"

	"github.com/dsvault/dsv/client"
	"github.com/dsvault/dsv/client/e2e"
	"github.com/dsvault/dsv/tests/kit/cluster"
)

// shared is the tree that has the secrets for the rows that only read.
const shared = "secret/shared"

// site is a cluster with one shape of secrets.
type site struct {
	dir     string
	cluster *cluster.Cluster
	client  *client.Client
	http    *http.Client
	token   string
	secrets []secret
	start   time.Duration // what dsvctl takes to start, connect and make one request
	trials  int

	left     map[string][]*trial // by the state of their trees
	endToEnd *client.Client      // nil until a row needs it
}

func startSite(ctx context.Context, bin string, secrets []secret) (_ *site, err error) {
	s := &site{secrets: secrets, left: map[string][]*trial{}}
	if s.dir, err = os.MkdirTemp("", "dsv-wide-"); err != nil {
		return nil, err
	}
	if s.cluster, err = cluster.Start(ctx, cluster.Options{Dir: s.dir, Bin: bin}); err != nil {
		return nil, errors.Join(err, os.RemoveAll(s.dir))
	}
	if err := s.fill(ctx); err != nil {
		return nil, errors.Join(err, s.close())
	}
	return s, nil
}

// fill connects, stores the shared secrets, and reads them once, since the first read of each costs more.
func (s *site) fill(ctx context.Context) error {
	token, err := s.cluster.Token()
	if err != nil {
		return err
	}
	s.token = string(token.Reveal())
	s.http = &http.Client{Transport: &http.Transport{TLSClientConfig: s.cluster.Roots(), MaxIdleConnsPerHost: callers}}
	if s.client, err = s.cluster.LongTimeoutClient(); err != nil {
		return err
	}
	if err := steps(putBatches, getBatches, hasValues)(s.newTrial(ctx, shared)); err != nil {
		return err
	}
	start := s.measure(ctx, options{limit: time.Minute, repeatFor: time.Minute}, row{name: "whoami", do: ctl("whoami")})
	s.start = start.took
	return start.err
}

func (s *site) close() error {
	for _, c := range []*client.Client{s.client, s.endToEnd} {
		if c != nil {
			c.Close()
		}
	}
	return errors.Join(s.cluster.Close(), os.RemoveAll(s.dir))
}

// endToEnd gives a trial an end-to-end client, and a tree under a protected prefix.
func endToEnd(t *trial) error {
	if t.endToEnd == nil {
		if _, err := t.cluster.Protect(t.ctx, "safe"); err != nil {
			return err
		}
		config, err := t.cluster.EndToEnd(t.ctx)
		if err != nil {
			return err
		}
		if t.endToEnd, err = e2e.New(config); err != nil {
			return err
		}
	}
	t.client, t.tree = t.endToEnd, "safe/"+t.name()
	return nil
}

var errLimit = errors.New("it has met the time limit")

// try runs a row once. A row that writes gets a tree of its own.
func (s *site) try(ctx context.Context, r row, limit time.Duration) (time.Duration, error) {
	t := s.newTrial(ctx, shared)
	if r.batch == writes {
		t.tree = fmt.Sprint("secret/own", s.trials)
	}
	if err := steps(r.before)(t); err != nil {
		return 0, err
	}
	limited, cancel := context.WithTimeout(ctx, limit)
	defer cancel()
	t.ctx = limited
	t.overhead = 0
	began := time.Now()
	err := r.do(t)
	took := max(time.Since(began)-t.overhead, time.Microsecond)
	if err != nil && errors.Is(limited.Err(), context.DeadlineExceeded) {
		return limit, errLimit
	}
	if err != nil {
		return took, err
	}
	t.ctx = ctx
	return took, steps(r.check)(t)
}
