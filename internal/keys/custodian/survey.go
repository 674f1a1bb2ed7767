package custodian

import (
	"context"
	"slices"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/base/lists"
)

// Survey has the status of the current members, and says how they differ from the nodes in the key file.
type Survey struct {
	Nodes   []NodeStatus `json:"nodes"`
	Added   []dsv.NodeID `json:"added,omitempty"`
	Moved   []dsv.NodeID `json:"moved,omitempty"`
	Removed []dsv.NodeID `json:"removed,omitempty"`
	// Unconfirmed are the new members that too few nodes report. They were not queried.
	Unconfirmed []dsv.NodeID `json:"unconfirmed,omitempty"`
}

// Survey queries the nodes in the key file, and follows each change of membership that more than half of them report.
// So no single node can direct a share to an address of its choice, or keep a share from another node. Survey submits
// no share: see SubmitShares.
func (k *Key) Survey(ctx context.Context) Survey {
	known := nodeReports(k.QueryNodes(ctx, false))
	if k.Cluster.Partial {
		return Survey{Nodes: known}
	}
	var s Survey
	for _, status := range known {
		if known.confirmRemoval(status.Node) {
			s.Removed = append(s.Removed, status.Node)
		} else {
			s.Nodes = append(s.Nodes, status)
		}
	}

	var toQuery []Node
	for _, m := range known.members() {
		i := s.index(m.ID)
		settled := i >= 0 && (s.Nodes[i].Reached || s.Nodes[i].API == m.API)
		if !settled && known.confirm(m) {
			toQuery = append(toQuery, Node{ID: m.ID, API: m.API})
		}
	}
	for _, status := range k.queryNodes(ctx, toQuery, false) {
		i := s.index(status.Node)
		switch {
		case i < 0:
			s.Nodes = append(s.Nodes, status)
			s.Added = append(s.Added, status.Node)
		case status.Reached:
			s.Nodes[i] = status
			s.Moved = append(s.Moved, status.Node)
		}
	}

	for _, m := range known.members() {
		explained := s.index(m.ID) >= 0 || known.confirmRemoval(m.ID)
		if !explained && !slices.Contains(s.Unconfirmed, m.ID) {
			s.Unconfirmed = append(s.Unconfirmed, m.ID)
		}
	}
	return s
}

// SubmitShares sends this custodian's share to each sealed node of a survey, and returns the survey with their new status.
func (k *Key) SubmitShares(ctx context.Context, s Survey) Survey {
	nodes := lists.Map(s.Nodes, func(status NodeStatus) Node { return Node{ID: status.Node, API: status.API} })
	s.Nodes = k.queryNodes(ctx, nodes, true)
	return s
}

func (s *Survey) index(id dsv.NodeID) int {
	return slices.IndexFunc(s.Nodes, func(status NodeStatus) bool { return status.Node == id })
}

// nodeReports has the status of every node in a key file, including those that did not answer.
type nodeReports []NodeStatus

// members returns each member that any node reports, once for each address.
func (reports nodeReports) members() []Member {
	var all []Member
	for _, status := range reports {
		if status.roster == nil {
			continue
		}
		for _, m := range status.roster.Members {
			_, err := dsv.ParseNodeID(string(m.ID))
			if err == nil && !slices.Contains(all, m) {
				all = append(all, m)
			}
		}
	}
	return all
}

func (reports nodeReports) confirm(m Member) bool {
	return reports.majority(func(status NodeStatus) bool { return status.roster.has(m) })
}

func (reports nodeReports) confirmRemoval(id dsv.NodeID) bool {
	return reports.majority(func(status NodeStatus) bool { return status.roster.removed(id) })
}

// majority reports whether more than half of the nodes agree. It requires two, even if the key file was cut down to one node.
func (reports nodeReports) majority(agrees func(NodeStatus) bool) bool {
	return lists.Count(reports, agrees) > max(len(reports)/2, 1)
}
