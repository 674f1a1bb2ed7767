package main

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/people"
	"github.com/dsvault/dsv/internal/sleep"
)

// maxKeyPause is the longest pause between two attempts with the key. A KMS may charge for each.
const maxKeyPause = time.Minute

// unsealService is `dsvctl unseal --wait`. It watches the nodes with the public half of a key, and fetches the private
// half each time that a node needs it. So a KMS records each use, and can refuse it.
type unsealService struct {
	fetch    func(context.Context) (*people.Key, error)
	note     func(format string, list ...any)
	interval time.Duration

	watcher *people.Key  // nil until a fetch has succeeded
	waiting []dsv.NodeID // the nodes that lacked this custodian's share in the last round
	told    []string     // the lines that describe the last round
}

// run serves until ctx ends. It fails only at its start, for a key that waiting cannot mend.
func (s *unsealService) run(ctx context.Context) error {
	pause := s.interval
	for {
		settled, err := s.round(ctx)
		switch {
		case ctx.Err() != nil:
			return nil
		case err == nil:
		case s.watcher == nil && !errors.Is(err, errKeyCommand):
			return err
		default:
			s.note("%v; trying again", err)
		}
		if settled {
			pause = s.interval
		}
		if !sleep.For(ctx, pause) {
			return nil
		}
		pause = max(min(2*pause, maxKeyPause), s.interval)
	}
}

// round looks at the nodes once. settled is false if the key was needed, and has not helped.
func (s *unsealService) round(ctx context.Context) (settled bool, err error) {
	if s.watcher == nil {
		k, err := s.fetch(ctx)
		if err != nil {
			return false, err
		}
		s.watcher = k.Forget()
		s.note("watching the nodes of %s with the key of %s", k.Cluster.Name, k.Name)
	}
	found := s.watcher.Survey(ctx)
	if ctx.Err() != nil {
		return false, ctx.Err()
	}
	s.tell(found)

	// Every node is sealed for a moment when it starts. Its keepers get one round to unseal it.
	before := s.waiting
	s.waiting = waitingNodes(found)
	if !slices.ContainsFunc(s.waiting, func(id dsv.NodeID) bool { return slices.Contains(before, id) }) {
		return true, nil
	}
	k, err := s.fetch(ctx)
	if err != nil {
		return false, err
	}
	found = k.Give(ctx, found)
	s.watcher = k.Forget()
	for _, l := range found.Nodes {
		if l.Given && slices.Contains(s.waiting, l.Node) {
			s.note("%s: gave it the share of %s", l.Node, k.Name)
		}
	}
	s.tell(found)
	s.waiting = waitingNodes(found)
	return len(s.waiting) == 0, nil
}

// tell prints what has changed since the last call.
func (s *unsealService) tell(found people.Survey) {
	lines := memberNotes(found)
	for _, l := range found.Nodes {
		state := lookState(l)
		if l.Problem != "" {
			state = l.Problem
		}
		lines = append(lines, string(l.Node)+": "+state)
	}
	for _, line := range lines {
		if !slices.Contains(s.told, line) {
			s.note("%s", line)
		}
	}
	s.told = lines
}

// waitingNodes returns the sealed nodes that know this custodian and lack the share.
func waitingNodes(found people.Survey) []dsv.NodeID {
	var ids []dsv.NodeID
	for _, l := range found.Nodes {
		if l.Sealed && l.Need > 0 && !l.Given {
			ids = append(ids, l.Node)
		}
	}
	return ids
}
