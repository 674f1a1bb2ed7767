package main

import (
	"context"
	"crypto/tls"
	"errors"
	"path/filepath"
	"strings"
	"sync/atomic"

	"github.com/dsvault/dsv/tests/kit/cluster"
)

// system is a running cluster of DSV or OpenBao.
type system struct {
	name    string
	tls     *tls.Config
	caFile  string
	token   string
	nodes   []int // process ids
	brokers []int
	stop    func()
	network network

	addrs    []string // of the nodes that forward nothing: all of DSV, and the active one of OpenBao
	allAddrs []string

	cluster  *cluster.Cluster // nil for OpenBao
	failover failover
	profiler profiler

	created    atomic.Int64 // numbers the keys of creates
	readable   int          // the secrets of storedPath below this number exist
	workingSet int
}

// startDSV starts five nodes, three keepers and one broker, in a new folder below dir. Across zones, each has a broker.
func startDSV(ctx context.Context, o options, name, bin, dir string) (s *system, err error) {
	step("starting %s", name)
	options := cluster.Options{Dir: filepath.Join(dir, name), Env: []string{"DSV_LOG_LEVEL=warn", "PPROF_DIR=" + dir}}
	if options.Bin, err = filepath.Abs(bin); err != nil {
		return nil, err
	}
	switch {
	case o.network.zones != nil:
		options.Kafka = zoneCount
		options.Machine = o.network.machine()
		options.Java = []string{"-XX:TieredStopAtLevel=1"} // At these rates, the optimizing compilers would work throughout the run.
	case !o.embedded:
		options.Kafka = 1
	}
	c, err := cluster.Start(ctx, options)
	if err != nil {
		return nil, err
	}
	token, err := c.Token()
	if err == nil && o.network.zones != nil {
		err = leadFromFirstZone(ctx, c)
	}
	if err != nil {
		return nil, errors.Join(err, c.Close())
	}
	s = &system{name: name, tls: c.Roots(), token: string(token.Reveal()), cluster: c, network: o.network}
	s.caFile = c.Layout().CACert()
	s.stop = func() {
		if err := c.Close(); err != nil {
			step("stopping %s: %v", name, err)
		}
	}
	for i := range c.Nodes() {
		s.addrs = append(s.addrs, strings.TrimPrefix(c.Endpoint(i), "https://"))
		s.nodes = append(s.nodes, c.Node(i).PID())
	}
	s.allAddrs = s.addrs
	if o.embedded {
		s.brokers = []int{c.Broker().PID()}
	} else {
		s.brokers = c.Kafka().PIDs()
	}
	s.failover = dsvFailover{s}
	s.profiler = profiler{sockets: dir, pids: s.nodes, into: o.profile}
	return s, nil
}
