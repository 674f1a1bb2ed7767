package cluster

import (
	"context"
	"fmt"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/client"
	"github.com/dsvault/dsv/internal/protocol/health"
)

// CheckInSync returns the status of each node, or an error unless all are healthy and at rest: they have nothing
// staged, miss no shard, and have applied the same log records. Each client must speak to one node.
func CheckInSync(ctx context.Context, nodes []*client.Client) ([]dsv.Status, error) {
	var all []dsv.Status
	for i, node := range nodes {
		s, err := node.Status(ctx)
		if err != nil {
			return nil, fmt.Errorf("node %d: %w", i+1, err)
		}
		all = append(all, s)
		if self := SelfStatus(s); !health.IsSound(s) || !self.Whole || self.Staged != 0 || self.Holes != 0 {
			return nil, fmt.Errorf("%s has %d staged writes and %d holes, and says %s %q %q", s.Node, self.Staged, self.Holes, s.State, s.Why, s.Alarms)
		}
		for p, at := range s.Partitions {
			if first := all[0].Partitions[p]; at.Applied != first.Applied || at.Diverged != "" {
				return nil, fmt.Errorf("%s has %+v, and %s %+v", s.Node, at, all[0].Node, first)
			}
		}
	}
	return all, nil
}

// SelfStatus returns what a node's status reports about that node itself.
func SelfStatus(s dsv.Status) dsv.MemberStatus {
	for _, m := range s.Members {
		if m.Node == s.Node {
			return m
		}
	}
	return dsv.MemberStatus{}
}
