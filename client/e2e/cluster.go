package e2e

import (
	"cmp"
	"context"
	"slices"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/client"
	"github.com/dsvault/dsv/internal/meta"
)

// member is a member of one CONFIG, or an endpoint whose member is not known yet.
type member struct {
	name    dsv.NodeID
	rank    int // in the partition of the request
	link    *link
	address string // only of an endpoint
}

func (m member) String() string { return cmp.Or(string(m.name), m.address) }

func (m member) markSuspect() {
	if m.link != nil {
		m.link.markSuspect()
	}
}

// cluster is a CONFIG with the links to its members. It is immutable.
type cluster struct {
	meta.Config
	id    string
	links map[dsv.NodeID]*link
}

func (s *session) clusterOf(conf meta.Config) *cluster {
	c := &cluster{Config: conf, id: conf.ID(), links: map[dsv.NodeID]*link{}}
	for i, name := range conf.Members {
		c.links[name] = s.linkTo(string(conf.MemberKeys[i]))
	}
	return c
}

// ranked returns the named members, each with its index in names as its rank. Those that were suspected longest ago
// come first. Members that share a key count once.
func (c *cluster) ranked(names []dsv.NodeID) []member {
	members := make([]member, 0, len(names))
	for rank, name := range names {
		l := c.links[name]
		if l != nil && !slices.ContainsFunc(members, func(m member) bool { return m.link == l }) {
			members = append(members, member{name: name, rank: rank, link: l})
		}
	}
	slices.SortFunc(members, func(a, b member) int { return cmp.Compare(a.link.suspectedAt.Load(), b.link.suspectedAt.Load()) })
	return members
}

// holders returns the holders of a namespace, or all members for the zero Namespace.
func (c *cluster) holders(ns dsv.Namespace) []member {
	if ns.IsZero() {
		return c.ranked(c.Members)
	}
	return c.ranked(c.HoldersOf(ns))
}

func (c *cluster) partitionOf(ns dsv.Namespace) dsv.Partition {
	return meta.PartitionOf(ns, c.Partitions)
}

// refresh returns the CONFIG that k members of the pinned CONFIG report as active. If another call has replaced stale
// in the meantime, it returns that call's result. The epoch never decreases.
func (s *session) refresh(ctx context.Context, stale *cluster) (*cluster, error) {
	select {
	case s.refreshing <- struct{}{}:
		defer func() { <-s.refreshing }()
	case <-ctx.Done():
		return nil, dsv.E(dsv.KindUnavailable, client.CodeUnreachable, "too few nodes have answered in time")
	}
	if c := s.active.Load(); c != stale {
		return c, nil
	}
	v := &configDiscovery{s: s, votes: map[*link]string{}, reported: map[string]meta.Config{}}
	conf, err := v.run(ctx)
	if err != nil {
		return nil, err
	}
	if stale != nil && conf.Epoch < stale.Epoch {
		conf = stale.Config
	}
	if stale == nil || conf.Sum != stale.Sum {
		v.report(conf)
	}
	c := s.clusterOf(conf)
	s.active.Store(c)
	return c, nil
}
