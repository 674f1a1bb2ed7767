package keeper

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"
	"time"
)

// A new root key is agreed on like a value in single-decree Paxos, with the
// generation as ballot, the keepers as acceptors and every keeper in both
// quorums:
//
//  1. claim: each keeper promises to take no share of a lower claim and
//     answers what it holds. A threshold of shares of one generation among
//     the answers means that key may be in use: it is taken instead.
//  2. put: each keeper takes its share under that very claim. A keeper that
//     restarted has no claim and refuses.
//
// A key is chosen once a threshold of keepers took its shares; a later claim
// then sees them, whoever makes it, so no second key is ever put. The first
// keeper by id is claimed first: of two processes at once one loses there and
// waits until the state has rested, so that claims do not chase each other.

func (o *obtain) drop() {
	o.mint.wipe()
	o.mint = nil
}

// sound reports whether every keeper answers and holds nothing unsound.
func sound(views []view) bool {
	return !slices.ContainsFunc(views, func(v view) bool { return v.problem != "" })
}

// patient reports whether no other process is making a key: none has touched a
// keeper, or what an earlier one left has not changed for three attempts. A key is
// made in less than Limits.Timeout: what still changes then is a keeper that lies.
func (o *obtain) patient(views []view) bool {
	state, untouched, newest := "", true, uint64(0)
	for _, v := range views {
		state += fmt.Sprintln(v.digest, v.claimed)
		newest = max(newest, v.claimed)
		untouched = untouched && (v.generation == 0 || v.retired) && (v.claimed <= v.generation || v.claim == o.word)
	}
	if state != o.quiet {
		o.quiet, o.since = state, time.Now()
		if !untouched && o.first.IsZero() {
			o.first = o.since
			o.log.Info("another process of this node is making its root key, or was cut short: waiting for it", "process", maker(views, newest))
		}
	}
	return untouched || time.Since(o.since) >= 3*o.cfg.Bootstrap.attempt() || time.Since(o.first) >= o.cfg.Bootstrap.Timeout
}

// newWord is a random word for claims, of at most 64 characters. It begins with the
// name of this process.
func newWord() string {
	host, _ := os.Hostname() // "" does no harm
	return fmt.Sprintf("%.29s:%d/%s", clip(host), os.Getpid(), rand.Text())
}

// maker names the process that claimed a generation, if a keeper remembers it.
func maker(views []view, generation uint64) string {
	for _, v := range views {
		if name, _, ok := strings.Cut(clip(v.claim), "/"); ok && v.claimed == generation {
			return name
		}
	}
	return "unknown"
}

// reserve claims the next generation on every keeper and, if all promise and
// still no key is in use, makes the key. views become what the keepers held at
// their promise.
func (o *obtain) reserve(ctx context.Context, views []view) (*split, error) {
	var said []uint64
	for _, v := range views {
		said = append(said, max(v.generation, v.claimed))
	}
	sorted := slices.Sorted(slices.Values(said))
	generation := sorted[len(sorted)-1] + 1
	if generation-1 > sorted[len(sorted)-o.cfg.Threshold]+maxSkip { // fewer than a threshold could use the numbers up
		i := slices.Index(said, generation-1)
		views[i].problem = "speaks of a generation far above those of the others: restart that keeper"
		o.setReason(o.report(views, 0, o.cfg.Threshold))
		return nil, nil
	}
	first, err := o.links[0].claim(ctx, generation, o.word)
	clear(first.body)
	if err != nil {
		views[0].fail(err)
		return nil, nil // lost to another, or silent
	}
	wipeViews(views)
	clear(views)
	found := o.ask(ctx, views, func(l *link, ctx context.Context) (answer, error) {
		return l.claim(ctx, generation, o.word) // the first one again: it answers the same
	})
	if found != nil || !sound(views) || ctx.Err() != nil {
		return found, nil
	}
	o.mint, err = newSplit(o.cfg.Cluster, o.cfg.Node, generation, o.cfg.Threshold)
	return nil, err
}

// advance gives the shares of the mint to all who do not hold theirs yet, and
// returns its key when all do. It gives the mint up when a keeper refuses and
// fewer than a threshold hold it: then another process may make, or has made,
// the key.
func (o *obtain) advance(ctx context.Context, views []view) *split {
	s, claim := o.mint, o.word
	shares := make([][]byte, len(views))
	defer wipeAll(shares)
	have := 0
	for i, k := range o.cfg.Keepers {
		shares[i] = s.share(Place(k.Keeper))
		if views[i].digest == digestOf(shares[i]) {
			have++
		}
	}
	if have >= s.threshold {
		claim = "" // chosen: a keeper that lost its promise may take it all the same
	}
	o.each(func(i int) {
		if v := &views[i]; v.err == nil && v.digest != digestOf(shares[i]) {
			_, v.err = o.links[i].put(ctx, s.generation, claim, shares[i])
		}
	})
	have, refused := 0, false
	for i, v := range views {
		if v.err == nil {
			have++
			continue
		}
		views[i].fail(v.err)
		refused = refused || errors.Is(v.err, errConflict)
	}
	switch {
	case have == len(views):
		o.log.Info("new root key: every keeper has confirmed its share", "generation", s.generation, "keepers", have, "threshold", s.threshold)
		return s
	case refused && have < s.threshold:
		o.log.Warn("new root key given up: another process of this node is making one", "generation", s.generation)
		o.drop()
	}
	return nil
}
