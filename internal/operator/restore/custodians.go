package restore

import (
	"context"
	"maps"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/base/lists"
	"github.com/dsvault/dsv/internal/base/sleep"
	"github.com/dsvault/dsv/internal/operator/setup"
)

const (
	pollInterval = time.Second
	// startTime is how long silent nodes are taken to be starting. A custodian who came meanwhile would miss them.
	startTime = 20 * time.Second
	// reminderInterval is how often an unchanged state is told again.
	reminderInterval = 5 * time.Minute
)

type nodeStates map[dsv.NodeID]NodeState

// in returns the nodes that are in one of some states, in order.
func (s nodeStates) in(states ...NodeState) []string {
	return lists.FilterMap(slices.Sorted(maps.Keys(s)), func(id dsv.NodeID) (string, bool) { return string(id), slices.Contains(states, s[id]) })
}

// String says what the nodes wait for.
func (s nodeStates) String() string {
	var parts []string
	add := func(what string, states ...NodeState) {
		if nodes := s.in(states...); len(nodes) > 0 {
			parts = append(parts, what+": "+strings.Join(nodes, ", "))
		}
	}
	add("still sealed", NodeSealed, NodeResealed)
	add("reading the backup", NodeLoading)
	add("no answer (see journalctl -u dsvnode there)", NodeSilent)
	return strings.Join(parts, "; ")
}

// awaitCustodians waits until the nodes have read their backups. It has no time limit, since custodians have to travel.
func (r *Restore) awaitCustodians(ctx context.Context) error {
	began := time.Now()
	invited := map[NodeState]bool{}
	var printed string
	var printedAt time.Time
	for {
		var states nodeStates
		states, err := r.Directory.NodeStates(ctx)
		if err != nil {
			return err
		}
		if r.canRebuild(states) {
			return nil
		}
		starting := len(states.in(NodeSilent)) > 0 && time.Since(began) < startTime
		for _, state := range []NodeState{NodeSealed, NodeResealed} {
			if nodes := states.in(state); !starting && !invited[state] && len(nodes) > 0 {
				r.invite(state, nodes)
				invited[state] = true
			}
		}
		isNews := states.String() != printed || time.Since(printedAt) >= reminderInterval
		if !starting && isNews {
			printed = states.String()
			printedAt = time.Now()
			r.Printf("%s", printed)
		}
		if !sleep.For(ctx, pollInterval) {
			return ctx.Err()
		}
	}
}

// invite says with which keys the custodians open the nodes that are in a sealed state.
func (r *Restore) invite(state NodeState, nodes []string) {
	keys, line := "the key that they had when the backups were made", r.Files.UnsealLine()
	if state == NodeResealed {
		keys = "their NEW key, from " + filepath.Dir(r.Files.Custodians()) + " unless they brought their own"
		line = "dsvctl unseal KEY_FILE --cluster " + setup.ShellWord(r.Files.CustodianCluster())
	}
	r.Printf("\nFor %s, enough key custodians now each run this, with %s:\n  %s\n"+
		"That file is not secret. This command waits for them; if you stop it, run it again later.", strings.Join(nodes, ", "), keys, line)
}

// awaitUnsealed waits for the nodes that a power cut during the restore has sealed. The custodians' first command has
// not reached those without a backup, which know only the new keys.
func (r *Restore) awaitUnsealed(ctx context.Context) error {
	nextCall := time.Now().Add(startTime) // The keepers unseal a node that has only restarted.
	for {
		sealed, err := r.Directory.SealedNodes(ctx)
		if err != nil || len(sealed) == 0 {
			return err
		}
		if !time.Now().Before(nextCall) {
			r.Printf("\nStill sealed: %s. Enough key custodians each run this, with their NEW key from %s:\n  dsvctl unseal KEY_FILE",
				strings.Join(sealed, ", "), filepath.Dir(r.Files.Custodians()))
			nextCall = time.Now().Add(reminderInterval)
		}
		if !sleep.For(ctx, pollInterval) {
			return ctx.Err()
		}
	}
}

// canRebuild reports whether all nodes have read their backups. With --newest, k nodes do if the others are silent.
func (r *Restore) canRebuild(states nodeStates) bool {
	loaded := len(states.in(NodeLoaded))
	if r.How.Newest && loaded >= r.Quorum.K {
		return loaded+len(states.in(NodeSilent)) == len(states)
	}
	return loaded == len(states)
}
