// Package unseal acts for a key custodian: it fetches the custodian's key, and runs the service that unseals nodes with it.
package unseal

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/cenkalti/backoff/v7"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/base/sleep"
	"github.com/dsvault/dsv/internal/keys/custodian"
)

// maxBackoff is the longest delay between two attempts with the key. A KMS may charge for each.
const maxBackoff = time.Minute

// Service is `dsvctl unseal --wait`. It watches the nodes with the public half of a key, and fetches the private
// half each time that a node needs it. So a KMS records each use, and can refuse it.
type Service struct {
	Key      KeySource
	Note     func(format string, args ...any) // gets each change of a node's state
	Interval time.Duration                    // between two polls of the nodes

	watcher  *custodian.Key // nil until a fetch has succeeded
	waiting  []dsv.NodeID   // the nodes that lacked this custodian's share at the last poll
	reported []string       // the lines that describe the last poll
}

// Run serves until ctx is done. It fails only at its start, for a problem with the key that retrying cannot solve.
func (s *Service) Run(ctx context.Context) error {
	delays := backoff.ExponentialBackOff{InitialInterval: s.Interval, MaxInterval: max(maxBackoff, s.Interval), Multiplier: 2}
	for {
		settled, err := s.poll(ctx)
		switch {
		case ctx.Err() != nil:
			return nil
		case err == nil:
		case s.watcher == nil && !errors.Is(err, errKeyCommand):
			return err
		default:
			s.Note("%v; trying again", err)
		}
		if settled {
			delays.Reset()
		}
		if !sleep.For(ctx, delays.NextBackOff()) {
			return nil
		}
	}
}

// poll queries the nodes once, and gives the share to those that need it.
// settled is false if the key was needed and has not helped.
func (s *Service) poll(ctx context.Context) (settled bool, err error) {
	if s.watcher == nil {
		k, err := s.Key.Fetch(ctx)
		if err != nil {
			return false, err
		}
		s.watcher = k.DropPrivate()
		s.Note("watching the nodes of %s with the key of %s", k.Cluster.Name, k.Name)
	}
	found := s.watcher.Survey(ctx)
	if ctx.Err() != nil {
		return false, ctx.Err()
	}
	s.reportChanges(found)

	// Every node is sealed for a moment when it starts. Its keepers get until the next poll to unseal it.
	before := s.waiting
	s.waiting = waitingNodes(found)
	if !slices.ContainsFunc(s.waiting, func(id dsv.NodeID) bool { return slices.Contains(before, id) }) {
		return true, nil
	}
	k, err := s.Key.Fetch(ctx)
	if err != nil {
		return false, err
	}
	found = k.SubmitShares(ctx, found)
	s.watcher = k.DropPrivate()
	for _, l := range found.Nodes {
		if l.Submitted && slices.Contains(s.waiting, l.Node) {
			s.Note("%s: gave it the share of %s", l.Node, k.Name)
		}
	}
	s.reportChanges(found)
	s.waiting = waitingNodes(found)
	return len(s.waiting) == 0, nil
}

// reportChanges prints what has changed since the last call.
func (s *Service) reportChanges(found custodian.Survey) {
	lines := MemberNotes(found)
	for _, l := range found.Nodes {
		state := State(l)
		if l.Problem != "" {
			state = l.Problem
		}
		lines = append(lines, string(l.Node)+": "+state)
	}
	for _, line := range lines {
		if !slices.Contains(s.reported, line) {
			s.Note("%s", line)
		}
	}
	s.reported = lines
}

// waitingNodes returns the sealed nodes that know this custodian and lack the share.
func waitingNodes(found custodian.Survey) []dsv.NodeID {
	var ids []dsv.NodeID
	for _, l := range found.Nodes {
		if l.Sealed && l.Threshold > 0 && !l.Submitted {
			ids = append(ids, l.Node)
		}
	}
	return ids
}
