package keeper

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/base/crypt"
	"github.com/dsvault/dsv/internal/base/lists"
	"github.com/dsvault/dsv/internal/base/sleep"
)

// A new root key is agreed on like a value in single-decree Paxos, with the
// generation as ballot, the keepers as acceptors and every keeper in both
// quorums:
//
//  1. claim: each keeper promises to take no share of a lower claim and
//     reports what it holds. A threshold of shares of one generation among
//     the answers means that key may be in use: it is taken instead.
//  2. put: each keeper takes its share under that very claim. A keeper that
//     restarted has no claim and refuses.
//
// A key is chosen once a threshold of keepers took its shares; a later claim then sees them, whoever makes it, so no
// second key is ever put. The first keeper by id is claimed first: of two processes at once one loses there and waits
// until the keepers' state stops changing, so that they do not keep outbidding each other.

func (o *obtain) drop() {
	o.mint.wipe()
	o.mint = nil
}

// allHealthy reports whether every keeper has answered, and none holds a bad share.
func sound(views []view) bool {
	return !slices.ContainsFunc(views, func(v view) bool { return v.problem != "" })
}

// noRivalActive reports whether no other process of this node is making a key: either none has touched a keeper, or
// what one left behind has not changed for three attempts. Making a key takes less than BootstrapLimits.Timeout, so
// changes that go on for longer come from a lying keeper and are ignored.
func (o *obtain) noRivalActive(views []view) bool {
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

// newClaimID returns a random id for claims, of at most 64 characters. It begins with the name of this process.
func newWord() string {
	host, _ := os.Hostname() // "" does no harm
	return fmt.Sprintf("%.29s:%d/%s", clip(host), os.Getpid(), rand.Text())
}

// claimant returns the name of the process that claimed a generation, if a keeper remembers it.
func maker(views []view, generation uint64) string {
	for _, v := range views {
		if name, _, ok := strings.Cut(clip(v.claim), "/"); ok && v.claimed == generation {
			return name
		}
	}
	return "unknown"
}

// reserve claims the next generation on every keeper. If the claims reveal an existing key, it returns that key.
// Otherwise, if all keepers promise, it generates the candidate key. It overwrites replies with the responses to the
// claims.
func (o *obtain) reserve(ctx context.Context, views []view) *split {
	said := lists.Map(views, func(v view) uint64 { return max(v.generation, v.claimed) })
	sorted := slices.Sorted(slices.Values(said))
	generation := sorted[len(sorted)-1] + 1
	if generation-1 > sorted[len(sorted)-o.cfg.Threshold]+maxSkip { // or fewer than a threshold of keepers could exhaust the generations
		i := slices.Index(said, generation-1)
		views[i].problem = "speaks of a generation far above those of the others: restart that keeper"
		o.setReason(o.report(views, 0, o.cfg.Threshold))
		return nil
	}
	first, err := o.links[0].claim(ctx, generation, o.word)
	clear(first.body)
	if err != nil {
		views[0].fail(err)
		return nil // another process was quicker, or the keeper did not answer
	}
	wipeViews(views)
	clear(views)
	found := o.ask(ctx, views, func(l *link, ctx context.Context) (answer, error) {
		return l.claim(ctx, generation, o.word) // repeating the claim at the first keeper is harmless
	})
	if found != nil || !sound(views) || ctx.Err() != nil {
		return found
	}
	o.mint = newSplit(o.cfg.Cluster, o.cfg.Node, generation, o.cfg.Threshold)
	return nil
}

// distribute sends the candidate's shares to the keepers that lack them, and returns the candidate once all hold
// theirs. It discards the candidate if a keeper refuses while fewer than a threshold hold it, because another process
// may then be making, or have made, the key.
func (o *obtain) advance(ctx context.Context, views []view) *split {
	s, claim := o.mint, o.word
	shares := make([][]byte, len(views))
	defer crypt.Wipe(shares)
	have := 0
	for i, k := range o.cfg.Keepers {
		shares[i] = s.share(Place(k.Keeper))
		if views[i].digest == digestOf(shares[i]) {
			have++
		}
	}
	if have >= s.threshold {
		claim = "" // the key is chosen, so a keeper that has lost its promise may still take it
	}
	lists.AtOnce(o.links, func(i int, l *link) {
		if v := &views[i]; v.err == nil && v.digest != digestOf(shares[i]) {
			_, v.err = l.put(ctx, s.generation, claim, shares[i])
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

// BootstrapLimits say how long Obtain tries to reach a keeper when the data directory is new.
type Limits struct {
	Timeout  time.Duration // of all attempts together
	Attempts int           // each has Timeout / Attempts for itself
}

// DefaultBootstrapLimits apply if ClientConfig sets none.
var DefaultLimits = Limits{Timeout: 30 * time.Second, Attempts: 5}

func (l Limits) attempt() time.Duration { return l.Timeout / time.Duration(l.Attempts) }

// announceAfter is how long the first attempt runs before it is logged. Keepers that already hold a root key answer
// sooner, and are sent nothing.
const announceAfter = 200 * time.Millisecond

// attempts counts, for a new directory, the attempts to send each keeper its share. A round of Obtain is one more
// attempt for every keeper that failed before.
type attempts struct {
	mu     sync.Mutex
	began  time.Time // when this round began
	told   bool      // this round has been logged
	count  []int
	failed []bool // whether each keeper's last attempt failed
	outbid int    // how often another process of this node was quicker
}

// beginRound starts a round, and returns the function that ends it. That function waits for a running announce, because
// the list of keepers may change afterwards.
func (o *obtain) begin() (end func()) {
	o.try.mu.Lock()
	o.try.began, o.try.told = time.Now(), false
	o.try.mu.Unlock()
	if slices.Contains(o.try.failed, true) {
		o.announce()
	}
	announced := make(chan struct{})
	timer := time.AfterFunc(announceAfter, func() {
		defer close(announced)
		o.announce()
	})
	return func() {
		if !timer.Stop() {
			<-announced
		}
	}
}

// announce counts and logs the attempts of this round, once.
func (o *obtain) announce() {
	t := &o.try
	t.mu.Lock()
	defer t.mu.Unlock()
	for i, k := range o.cfg.Keepers {
		if !t.told && (t.count[i] == 0 || t.failed[i]) {
			t.count[i]++
			o.log.Info(fmt.Sprintf("Sending shard to keeper %s at %s... (attempt %d/%d)", k.Keeper, "https://"+k.Addr, t.count[i], o.cfg.Bootstrap.Attempts))
		}
	}
	t.told = true
}

// checkAttempts logs a warning for every keeper whose attempt failed in this round. If that was a keeper's last
// attempt, it returns dsv.ErrBootstrapKeeperUnreachable.
func (o *obtain) tally(views []view) error {
	o.try.mu.Lock()
	for i, v := range views {
		outbid := o.mint == nil && errors.Is(v.err, errConflict) && o.try.outbid < o.cfg.Bootstrap.Attempts
		if outbid {
			o.try.outbid++ // if this happens too often, the keeper is at fault
		}
		o.try.failed[i] = v.problem != "" && !outbid
	}
	o.try.mu.Unlock()
	if !slices.Contains(o.try.failed, true) {
		return nil
	}
	o.announce()
	limits := o.cfg.Bootstrap
	var lost []string
	for i, k := range o.cfg.Keepers {
		if o.try.failed[i] {
			o.log.Warn("keeper did not take its share", "keeper_id", k.Keeper, "keeper_url", "https://"+k.Addr, "cause", views[i].problem)
		}
	}
	for i, k := range o.cfg.Keepers {
		if o.try.failed[i] && o.try.count[i] >= limits.Attempts {
			lost = append(lost, string(k.Keeper))
			o.log.Error(fmt.Sprintf("FATAL: Failed to reach keeper %s at https://%s after %d attempts (%v timeout).", k.Keeper, k.Addr, limits.Attempts, limits.Timeout),
				"cause", views[i].problem)
		}
	}
	if lost == nil {
		return nil
	}
	o.log.Error("Ensure all keepers are running and rerun bootstrap.")
	return fmt.Errorf("%w: %s", dsv.ErrBootstrapKeeperUnreachable, strings.Join(lost, ", "))
}

// waitForRetry waits for the next round, or returns false if ctx is done first. After a failure it waits out the
// attempt's whole time, so that a keeper that starts late is still reached.
func (o *obtain) waitForRetry(ctx context.Context) bool {
	if !slices.Contains(o.try.failed, true) {
		return sleep.For(ctx, jitter(retryInterval))
	}
	return sleep.For(ctx, time.Until(o.try.began.Add(o.cfg.Bootstrap.attempt())))
}
