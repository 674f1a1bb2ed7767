package main

import (
	"context"
	"encoding/json"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/rogpeppe/go-internal/testscript"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/node/api"
	"github.com/dsvault/dsv/internal/node/gateway"
	"github.com/dsvault/dsv/tests/kit/apitest"
)

type nodeKey struct{}

// stagedNode is the node behind one script, with the answers that the script has chosen for it. The nodes of package
// core have neither gossip nor keepers, so their status is always staged.
type stagedNode struct {
	*apitest.Node

	mu       sync.Mutex
	status   dsv.Status
	outcome  string     // of every operation, if it is set
	failing  string     // the route that gives the failures
	failures [][]string // a status and a code each, which are given in turn
}

// routesThatFail has the routes by the names that the command fail takes.
var routesThatFail = map[string]string{
	"get":             "GET /v1/ns/{ns}/secrets/{key}",
	"update":          "PUT /v1/ns/{ns}/secrets/{key}",
	"undelete":        "POST /v1/ns/{ns}/secrets/{key}/undelete",
	"batch":           anyBatch,
	"namespaces":      "GET /v1/ns",
	"keepers reshare": "PUT /v1/keepers",
	"keys rotate":     "POST /v1/keys/rotate",
}

// anyBatch stands for the batches of all routes. The route env makes one only when it stores something.
const anyBatch = "batch"

type stagedSecrets struct {
	api.Secrets
	node *stagedNode
}

func (s stagedSecrets) Batch(ctx context.Context, session *gateway.Session, ns dsv.Namespace, ops []dsv.Op, m gateway.Meta) (dsv.BatchResult, error) {
	s.node.mu.Lock()
	defer s.node.mu.Unlock()
	if s.node.failing == anyBatch {
		return dsv.BatchResult{}, s.node.nextFailure()
	}
	return s.Secrets.Batch(ctx, session, ns, ops, m)
}

func stage(n *apitest.Node) *stagedNode {
	self := dsv.MemberStatus{Node: "n1", Addr: strings.TrimPrefix(n.URL, "https://")}
	s := &stagedNode{Node: n, status: dsv.Status{Node: "n1", Members: []dsv.MemberStatus{self}}}
	n.Gateway.Secrets = stagedSecrets{n.Gateway.Secrets, s}
	n.Intercept(func(c *api.Call, handle func(*api.Call) error) error {
		if staged, err := s.answer(c); staged {
			return err
		}
		return handle(c)
	})
	return s
}

// answer answers a request if the script has staged that.
func (s *stagedNode) answer(c *api.Call) (staged bool, _ error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	switch route := c.Route.Method + " " + c.Route.Pattern; {
	case route == s.failing:
		err := s.nextFailure()
		return err != nil, err
	case route == "GET /v1/cluster":
		return true, apitest.Answer(c, s.status)
	case route == "PUT /v1/keepers":
		return true, s.reshare(c)
	case route == "GET /v1/operations/{id}" && s.outcome != "":
		outcome := dsv.Outcome{Operation: c.Param("id"), State: s.outcome}
		if s.outcome == dsv.Committed {
			outcome.Results = []dsv.Written{{Version: 1}}
		}
		return true, apitest.Answer(c, outcome)
	}
	return false, nil
}

func (s *stagedNode) nextFailure() error {
	failure := s.failures[0]
	s.failures = append(s.failures[1:], failure)
	status, err := strconv.Atoi(failure[0])
	if err != nil || status == http.StatusOK {
		return err
	}
	return &dsv.Error{
		Kind: dsv.KindOfStatus(status), Code: dsv.Code(failure[1]), Detail: "as the test wants",
		Have: 2, Need: 3, Silent: []string{"n2", "n4"}, Operation: dsv.TxID{Partition: 1}.String(),
	}
}

func (s *stagedNode) reshare(c *api.Call) error {
	var set dsv.KeeperSet
	if err := json.NewDecoder(c.R.Body).Decode(&set); err != nil {
		return err
	}
	s.status.Keepers = nil
	for _, k := range set.Keepers {
		s.status.Keepers = append(s.status.Keepers, dsv.KeeperStatus{Keeper: k.Keeper, Addr: k.Addr, Reachable: true, Holds: true})
	}
	return c.SendEmpty(http.StatusNoContent)
}

// restage changes the node of a script.
func restage(ts *testscript.TestScript, change func(*stagedNode)) {
	s := ts.Value(nodeKey{}).(*stagedNode)
	s.mu.Lock()
	defer s.mu.Unlock()
	change(s)
}

// fail makes a route fail from now on: fail get 503 not_enough_shards. Without arguments, it ends that.
// Several pairs of status and code are given in turn, and "200 ok" lets a call through.
func fail(ts *testscript.TestScript, _ bool, args []string) {
	restage(ts, func(s *stagedNode) {
		s.failing = ""
		if len(args) > 0 {
			s.failing = routesThatFail[args[0]]
			s.failures = slices.Collect(slices.Chunk(args[1:], 2))
		}
	})
}

// outcome sets the state of every operation: outcome expired
func outcome(ts *testscript.TestScript, _ bool, args []string) {
	restage(ts, func(s *stagedNode) { s.outcome = args[0] })
}

// state sets what status answers: state degraded
func state(ts *testscript.TestScript, _ bool, args []string) {
	at := dsv.Time{Time: time.Date(2026, 1, 31, 0, 0, 0, 0, time.UTC)}
	status := dsv.Status{
		Cluster: "test", Node: "n1", Software: "0.1", State: args[0], Why: []string{"n2 does not answer"},
		Findings: []dsv.Finding{{ID: "member-down", Severity: args[0], Text: "n2 does not answer"}},
		Quorum:   dsv.Quorum{K: 3, N: 5, W: 4}, Reachable: 4, Margin: 1,
		Members: []dsv.MemberStatus{
			{Node: "n1", Addr: "h1:1", State: "alive", Position: 42, Shards: 7, DiskFree: 600 << 20, RTT: 0.4, LastSeen: at, MustRun: []string{"n2 does not answer", "n3 does not have all its shards yet"}},
			{Node: "n2", Addr: "127.0.0.1:0", State: "dead", Sealed: true, Position: 40, Lag: 2, Shards: -1, Holes: -1, Staged: -1, DiskFree: -1},
		},
		Keepers:    []dsv.KeeperStatus{{Keeper: "k1", Reachable: true, Holds: true, Generation: 1, LastSeen: at}, {Keeper: "k2", Problem: "connection refused"}},
		Log:        dsv.LogStatus{Brokers: []string{"b1:9092"}, Available: true, Good: true, Records: 42},
		Partitions: []dsv.PartitionStatus{{Partition: 0, Applied: 10, End: 13, T: at}, {Partition: 1, End: 0, Diverged: "gap at 7"}},
	}
	restage(ts, func(s *stagedNode) { s.status = status })
}

// seal seals the node: seal REASON, or unseals it again: seal
func seal(ts *testscript.TestScript, _ bool, args []string) {
	var reason *string
	if len(args) > 0 {
		reason = &args[0]
	}
	restage(ts, func(s *stagedNode) { s.Sealed.Store(reason) })
}
