package query

import (
	"bytes"
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/audit"
	"github.com/dsvault/dsv/internal/audit/auditpb"
	"github.com/dsvault/dsv/internal/base/lists"
)

const (
	// maxHeads is more than an honest witness keeps of one node.
	maxHeads = 1024
	// maxProblems bounds what one node reports of itself.
	maxProblems = 100
)

// Verify has each member read all its chains and copies, and compares them with the heads which the others keep.
func (q *Query) Verify(ctx context.Context) (dsv.AuditChains, error) {
	q.discoverChains(ctx, nil)
	heads := q.fetchWitnessHeads(ctx)
	var sources []*source
	for _, c := range q.chains {
		sources = append(sources, c.sources...)
		if heads[c.name.Node] == nil {
			heads[c.name.Node] = headsByWitness{}
		}
	}
	q.eachSource(sources, func(_ int, s *source) { s.checked = q.checkSource(ctx, s, heads[s.name.Node]) })
	chains := lists.Map(sortedNodes(heads), func(node dsv.NodeID) dsv.AuditChain { return q.verify(node, heads[node]) })
	chains = slices.DeleteFunc(chains, func(c dsv.AuditChain) bool {
		return len(c.Problems) == 0 && c.Records == 0 && !slices.Contains(q.members, c.Node)
	})
	return dsv.AuditChains{Chains: chains}, ctx.Err()
}

// headsByWitness has the heads of one node, by the witness that keeps them.
type headsByWitness map[dsv.NodeID][]*auditpb.Head

// fetchWitnessHeads returns the heads that witnesses keep of each member, and of former members.
func (q *Query) fetchWitnessHeads(ctx context.Context) map[dsv.NodeID]headsByWitness {
	about := map[dsv.NodeID]headsByWitness{}
	for _, node := range q.members {
		about[node] = headsByWitness{}
	}
	query := &auditpb.Request_Witnessed{Witnessed: &auditpb.Witnessed{}}
	responses := make([]*auditpb.Response, len(q.members))
	lists.Parallel(q.members, func(i int, member dsv.NodeID) {
		responses[i] = q.queryMember(ctx, member, &auditpb.Request{Question: query}, nil)
	})
	for i, response := range responses {
		witness := q.members[i]
		for _, h := range response.GetHeads() {
			node, err := dsv.ParseNodeID(h.Node)
			if err != nil || node == witness || len(about[node][witness]) == maxHeads {
				continue
			}
			if about[node] == nil {
				about[node] = headsByWitness{}
			}
			about[node][witness] = append(about[node][witness], h)
		}
	}
	return about
}

// checkResult is what a member reports after it has verified a chain or a copy.
type checkResult struct {
	hashes   map[uint64][]byte // at the sequence numbers of the heads; nil where the record is gone
	records  uint64
	problems []dsv.AuditProblem
}

func (q *Query) verify(node dsv.NodeID, heads headsByWitness) dsv.AuditChain {
	result := dsv.AuditChain{Node: node, Witnesses: []dsv.NodeID{}, Problems: []dsv.AuditProblem{}}
	for _, c := range q.chainsOf(node) {
		q.addChain(&result, c)
	}
	if slices.Contains(q.members, node) && !q.reachable(node) {
		silent := dsv.AuditProblem{Node: node, Kind: dsv.AuditSilent, Detail: "it did not answer, so it was not checked"}
		result.Problems = append(result.Problems, silent)
		return result
	}
	disputes := map[string]headsByWitness{dsv.AuditChanged: {}, dsv.AuditLost: {}, dsv.AuditEnded: {}}
	for witness, list := range heads {
		for _, h := range list {
			kind := q.checkHead(h)
			// A node may have dropped a record on time by its own clock.
			retained := time.Since(time.UnixMicro(h.Time-maxSkew)) < q.cfg.Keep && h.Time > q.formerExpiry()
			switch {
			case kind == "":
				result.Witnesses = withNode(result.Witnesses, witness)
			case retained && !h.Restored || kind == dsv.AuditChanged:
				disputes[kind][witness] = append(disputes[kind][witness], h)
			}
		}
	}
	for _, kind := range []string{dsv.AuditChanged, dsv.AuditLost, dsv.AuditEnded} {
		problem, ok := q.problemFromHeads(node, kind, disputes[kind])
		// Records that the node itself reports as unreadable are not reported again because a head covers them.
		covers := func(p dsv.AuditProblem) bool { return !p.Time.Before(problem.Time.Time) }
		repeats := kind == dsv.AuditLost && slices.ContainsFunc(result.Problems, covers)
		if ok && !repeats {
			result.Problems = append(result.Problems, problem)
		}
	}
	return result
}

// addChain adds to the result what the members find by themselves in one chain and its copies.
func (q *Query) addChain(result *dsv.AuditChain, c *knownChain) {
	best := q.bestSource(c)
	if best == nil {
		return
	}
	result.Records += best.checked.records
	if since := timeOf(best.Since); result.Since.IsZero() || since.Before(result.Since.Time) {
		result.Since = since
	}
	for _, s := range c.sources {
		for _, p := range s.checked.problems {
			// A copy begins later than the chain if that had lost records before, which is no second problem.
			if p.Kind == dsv.AuditLost && (s != best || p.Time.UnixMicro() < q.formerExpiry()) {
				continue
			}
			if s.isCopy {
				p.Detail = fmt.Sprintf("in the copy at %s, %s", s.member, p.Detail)
			}
			result.Problems = append(result.Problems, p)
		}
	}
	retained := time.Since(time.UnixMicro(best.Newest)) < q.cfg.Keep
	hasNoStop := !audit.IsComplete(best.Holding) && !best.Bounds.GetRestored() // Queries name the time after a backup.
	if best.isCopy && retained && hasNoStop && q.hasEnded(c) && c.head.GetSequence() <= best.Last {
		detail := fmt.Sprintf("a chain has ended without a stop, and its copy may lack records after %d", best.Last)
		problem := dsv.AuditProblem{Node: c.name.Node, Kind: dsv.AuditEnded, Time: timeOf(best.Newest), Detail: detail}
		result.Problems = append(result.Problems, problem)
	}
}

// checkSource has a member verify a chain or a copy, and compute its hashes at the sequence numbers of the heads.
func (q *Query) checkSource(ctx context.Context, s *source, heads headsByWitness) checkResult {
	c := checkResult{hashes: map[uint64][]byte{}}
	var at []uint64
	for _, list := range heads {
		for _, h := range list {
			if audit.NameOfHead(h) == s.name {
				at = append(at, h.Sequence)
				c.hashes[h.Sequence] = nil
			}
		}
	}
	request := func(from uint64) *auditpb.Request {
		return &auditpb.Request{Question: &auditpb.Request_Check{Check: &auditpb.Check{From: from, At: at}}}
	}
	q.scan(ctx, s, request, func(response *auditpb.Response) bool {
		for _, h := range response.Heads {
			if _, asked := c.hashes[h.Sequence]; asked {
				c.hashes[h.Sequence] = h.Hash
			}
		}
		c.records += response.Checked
		c.problems = append(c.problems, problemsOf(s.name.Node, response)...)
		c.problems = c.problems[max(0, len(c.problems)-maxProblems):]
		return true
	})
	return c
}

// checkHead returns the kind of problem that a head reveals, or "" if its chain matches it. A node must have the
// records of its current chain itself. For an ended chain, some copy must have the head's record, and no copy a
// different one.
func (q *Query) checkHead(h *auditpb.Head) string {
	c := q.chain(audit.NameOfHead(h))
	if c == nil {
		return dsv.AuditEnded
	}
	sources, missing := c.sources, dsv.AuditEnded
	if c.current != nil {
		sources, missing = []*source{c.current}, dsv.AuditLost
	}
	kind := missing
	for _, s := range sources {
		switch hash := s.checked.hashes[h.Sequence]; {
		case bytes.Equal(hash, h.Hash) && hash != nil:
			kind = ""
		case hash != nil:
			return dsv.AuditChanged
		}
	}
	return kind
}

var mismatchFormats = map[string]string{
	dsv.AuditChanged: "its records up to %d differ from the head that it gave to %s",
	dsv.AuditLost:    "it no longer has record %d, whose head it gave to %s",
	dsv.AuditEnded:   "a chain has ended, and no node has its record %d, whose head is kept by %s",
}

// problemFromHeads returns the problem that mismatching heads prove. One witness is enough only if the head has the
// node's signature. Two are enough without it, since the node may have a new key, or have left.
func (q *Query) problemFromHeads(node dsv.NodeID, kind string, heads headsByWitness) (dsv.AuditProblem, bool) {
	var newest *auditpb.Head
	var witnesses []string
	for _, witness := range sortedNodes(heads) {
		witnesses = append(witnesses, string(witness))
		for _, h := range heads[witness] {
			if newest != nil && h.Time <= newest.Time {
				continue
			}
			if len(heads) > 1 || audit.SignedBy(h, q.cfg.ClusterID, q.cfg.Cluster.KeyOf(node)) {
				newest = h
			}
		}
	}
	if newest == nil {
		return dsv.AuditProblem{}, false
	}
	detail := fmt.Sprintf(mismatchFormats[kind], newest.Sequence, strings.Join(witnesses, ", "))
	return dsv.AuditProblem{Node: node, Kind: kind, Time: timeOf(newest.Time), Detail: detail}, true
}
