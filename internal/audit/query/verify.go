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
	"github.com/dsvault/dsv/internal/lists"
)

const (
	// maxHeads is more than an honest witness keeps of one node.
	maxHeads = 1024
	// maxProblems bounds what one node reports of itself.
	maxProblems = 100
)

// Verify has each member read its whole chain, and compares that with the heads which the others keep.
func (q *Query) Verify(ctx context.Context) (dsv.AuditChains, error) {
	heads := q.witnessed(ctx)
	nodes := sortedNodes(heads)
	chains := make([]dsv.AuditChain, len(nodes))
	lists.AtOnce(nodes, func(i int, node dsv.NodeID) { chains[i] = q.verify(ctx, node, heads[node]) })
	chains = slices.DeleteFunc(chains, func(c dsv.AuditChain) bool {
		return len(c.Problems) == 0 && !slices.Contains(q.members, c.Node)
	})
	return dsv.AuditChains{Chains: chains}, ctx.Err()
}

// testimony has heads of one node, by the witness that keeps them.
type testimony map[dsv.NodeID][]*auditpb.Head

// witnessed returns the testimony about each member, and about former ones.
func (q *Query) witnessed(ctx context.Context) map[dsv.NodeID]testimony {
	about := map[dsv.NodeID]testimony{}
	for _, node := range q.members {
		about[node] = testimony{}
	}
	question := &auditpb.Request_Witnessed{Witnessed: &auditpb.Witnessed{}}
	for i, response := range q.askAll(ctx, &auditpb.Request{Question: question}) {
		witness := q.members[i]
		for _, h := range response.GetHeads() {
			node, err := dsv.ParseNodeID(h.Node)
			if err != nil || node == witness || len(about[node][witness]) == maxHeads {
				continue
			}
			if about[node] == nil {
				about[node] = testimony{}
			}
			about[node][witness] = append(about[node][witness], h)
		}
	}
	return about
}

// computed is what a node says of its chain after it has read it.
type computed struct {
	chain  []byte
	hashes map[uint64][]byte // at the sequence numbers of the heads; nil where the record is gone
}

func (q *Query) verify(ctx context.Context, node dsv.NodeID, heads testimony) dsv.AuditChain {
	result := dsv.AuditChain{Node: node, Witnesses: []dsv.NodeID{}, Problems: []dsv.AuditProblem{}}
	own := q.compute(ctx, heads, &result)
	if slices.Contains(q.members, node) && !q.answers(node) {
		silent := dsv.AuditProblem{Node: node, Kind: dsv.AuditSilent, Detail: "it did not answer, so it was not checked"}
		result.Problems = append(result.Problems, silent)
		return result
	}
	disputes := map[string]testimony{dsv.AuditChanged: {}, dsv.AuditLost: {}, dsv.AuditEnded: {}}
	for witness, list := range heads {
		for _, h := range list {
			kind := own.judge(h)
			// A node may have dropped a record on time by its own clock.
			young := time.Since(time.UnixMicro(h.Time-skew)) < q.cfg.Keep
			switch {
			case kind == "":
				result.Witnesses = withNode(result.Witnesses, witness)
			case young || kind == dsv.AuditChanged:
				disputes[kind][witness] = append(disputes[kind][witness], h)
			}
		}
	}
	for _, kind := range []string{dsv.AuditChanged, dsv.AuditLost, dsv.AuditEnded} {
		problem, ok := q.accuse(node, kind, disputes[kind])
		// Records that a node cannot read are not lost a second time because a head covers them.
		covers := func(p dsv.AuditProblem) bool { return !p.Time.Before(problem.Time.Time) }
		repeats := kind == dsv.AuditLost && slices.ContainsFunc(result.Problems, covers)
		if ok && !repeats {
			result.Problems = append(result.Problems, problem)
		}
	}
	return result
}

// compute has a node read its chain, and adds to the result what it finds by itself.
func (q *Query) compute(ctx context.Context, heads testimony, result *dsv.AuditChain) computed {
	own := computed{hashes: map[uint64][]byte{}}
	var at []uint64
	for _, list := range heads {
		for _, h := range list {
			at = append(at, h.Sequence)
			own.hashes[h.Sequence] = nil
		}
	}
	request := func(from uint64) *auditpb.Request {
		return &auditpb.Request{Question: &auditpb.Request_Check{Check: &auditpb.Check{From: from, At: at}}}
	}
	q.scan(ctx, result.Node, request, func(response *auditpb.Response) bool {
		own.chain = response.Chain
		for _, h := range response.Heads {
			if _, asked := own.hashes[h.Sequence]; asked {
				own.hashes[h.Sequence] = h.Hash
			}
		}
		result.Records += response.Checked
		result.Since = timeOf(response.Since)
		result.Problems = append(result.Problems, problemsOf(result.Node, response)...)
		result.Problems = result.Problems[max(0, len(result.Problems)-maxProblems):]
		return true
	})
	return own
}

// judge returns the kind of problem that a head shows, or "" if the chain matches it.
func (c computed) judge(h *auditpb.Head) string {
	switch hash := c.hashes[h.Sequence]; {
	case !bytes.Equal(c.chain, h.Chain):
		return dsv.AuditEnded
	case hash == nil:
		return dsv.AuditLost
	case !bytes.Equal(hash, h.Hash):
		return dsv.AuditChanged
	}
	return ""
}

var accusations = map[string]string{
	dsv.AuditChanged: "its records up to %d differ from the head that it gave to %s",
	dsv.AuditLost:    "it no longer has record %d, whose head it gave to %s",
	dsv.AuditEnded:   "a chain of at least %d records has ended; its head is kept by %s",
}

// accuse returns the problem that some heads show. One witness is enough only with the node's signature. Two count
// without it, since the node may have got a new key, or have left.
func (q *Query) accuse(node dsv.NodeID, kind string, heads testimony) (dsv.AuditProblem, bool) {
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
	detail := fmt.Sprintf(accusations[kind], newest.Sequence, strings.Join(witnesses, ", "))
	return dsv.AuditProblem{Node: node, Kind: kind, Time: timeOf(newest.Time), Detail: detail}, true
}
