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

func (o *obtainer) discardCandidate() {
	o.candidate.wipe()
	o.candidate = nil
}

// allHealthy reports whether every keeper has answered, and none holds a bad share.
func allHealthy(replies []reply) bool {
	return !slices.ContainsFunc(replies, func(r reply) bool { return r.problem != "" })
}

// noRivalActive reports whether no other process of this node is making a key: either none has touched a keeper, or
// what one left behind has not changed for three attempts. Making a key takes less than BootstrapLimits.Timeout, so
// changes that go on for longer come from a lying keeper and are ignored.
func (o *obtainer) noRivalActive(replies []reply) bool {
	state, untouched, newest := "", true, uint64(0)
	for _, r := range replies {
		state += fmt.Sprintln(r.digest, r.claimed)
		newest = max(newest, r.claimed)
		untouched = untouched && (r.generation == 0 || r.retired) && (r.claimed <= r.generation || r.claim == o.claimID)
	}
	if state != o.rivalState {
		o.rivalState, o.rivalChangedAt = state, time.Now()
		if !untouched && o.rivalSeenAt.IsZero() {
			o.rivalSeenAt = o.rivalChangedAt
			o.log.Info("another process of this node is making its root key, or was cut short: waiting for it", "process", claimant(replies, newest))
		}
	}
	return untouched || time.Since(o.rivalChangedAt) >= 3*o.cfg.Bootstrap.attemptTimeout() || time.Since(o.rivalSeenAt) >= o.cfg.Bootstrap.Timeout
}

// newClaimID returns a random id for claims, of at most 64 characters. It begins with the name of this process.
func newClaimID() string {
	host, _ := os.Hostname() // "" does no harm
	return fmt.Sprintf("%.29s:%d/%s", sanitize(host), os.Getpid(), rand.Text())
}

// claimant returns the name of the process that claimed a generation, if a keeper remembers it.
func claimant(replies []reply, generation uint64) string {
	for _, r := range replies {
		if name, _, ok := strings.Cut(sanitize(r.claim), "/"); ok && r.claimed == generation {
			return name
		}
	}
	return "unknown"
}

// reserve claims the next generation on every keeper. If the claims reveal an existing key, it returns that key.
// Otherwise, if all keepers promise, it generates the candidate key. It overwrites replies with the responses to the
// claims.
func (o *obtainer) reserve(ctx context.Context, replies []reply) *split {
	generations := lists.Map(replies, func(r reply) uint64 { return max(r.generation, r.claimed) })
	sorted := slices.Sorted(slices.Values(generations))
	generation := sorted[len(sorted)-1] + 1
	if generation-1 > sorted[len(sorted)-o.cfg.Threshold]+maxSkip { // or fewer than a threshold of keepers could exhaust the generations
		i := slices.Index(generations, generation-1)
		replies[i].problem = "speaks of a generation far above those of the others: restart that keeper"
		o.setReason(o.report(replies, 0, o.cfg.Threshold))
		return nil
	}
	first, err := o.conns[0].claim(ctx, generation, o.claimID)
	clear(first.body)
	if err != nil {
		replies[0].fail(err)
		return nil // another process was quicker, or the keeper did not answer
	}
	wipeReplies(replies)
	clear(replies)
	found := o.requestAll(ctx, replies, func(kc *keeperConn, ctx context.Context) (response, error) {
		return kc.claim(ctx, generation, o.claimID) // repeating the claim at the first keeper is harmless
	})
	if found != nil || !allHealthy(replies) || ctx.Err() != nil {
		return found
	}
	o.candidate = newSplit(o.cfg.Cluster, o.cfg.Node, generation, o.cfg.Threshold)
	return nil
}

// distribute sends the candidate's shares to the keepers that lack them, and returns the candidate once all hold
// theirs. It discards the candidate if a keeper refuses while fewer than a threshold hold it, because another process
// may then be making, or have made, the key.
func (o *obtainer) distribute(ctx context.Context, replies []reply) *split {
	s, claim := o.candidate, o.claimID
	shares := make([][]byte, len(replies))
	defer crypt.Wipe(shares)
	have := 0
	for i, k := range o.cfg.Keepers {
		shares[i] = s.share(ShareIndex(k.Keeper))
		if replies[i].digest == digestOf(shares[i]) {
			have++
		}
	}
	if have >= s.threshold {
		claim = "" // the key is chosen, so a keeper that has lost its promise may still take it
	}
	lists.Parallel(o.conns, func(i int, kc *keeperConn) {
		if r := &replies[i]; r.err == nil && r.digest != digestOf(shares[i]) {
			_, r.err = kc.put(ctx, s.generation, claim, shares[i])
		}
	})
	have, refused := 0, false
	for i, r := range replies {
		if r.err == nil {
			have++
			continue
		}
		replies[i].fail(r.err)
		refused = refused || errors.Is(r.err, errConflict)
	}
	switch {
	case have == len(replies):
		o.log.Info("new root key: every keeper has confirmed its share", "generation", s.generation, "keepers", have, "threshold", s.threshold)
		return s
	case refused && have < s.threshold:
		o.log.Warn("new root key given up: another process of this node is making one", "generation", s.generation)
		o.discardCandidate()
	}
	return nil
}

// BootstrapLimits say how long Obtain tries to reach a keeper when the data directory is new.
type BootstrapLimits struct {
	Timeout  time.Duration // of all attempts together
	Attempts int           // each has Timeout / Attempts for itself
}

// DefaultBootstrapLimits apply if ClientConfig sets none.
var DefaultBootstrapLimits = BootstrapLimits{Timeout: 30 * time.Second, Attempts: 5}

func (l BootstrapLimits) attemptTimeout() time.Duration { return l.Timeout / time.Duration(l.Attempts) }

// announceAfter is how long the first attempt runs before it is logged. Keepers that already hold a root key answer
// sooner, and are sent nothing.
const announceAfter = 200 * time.Millisecond

// attempts counts, for a new directory, the attempts to send each keeper its share. A round of Obtain is one more
// attempt for every keeper that failed before.
type attempts struct {
	mu        sync.Mutex
	began     time.Time // when this round began
	announced bool      // this round has been logged
	count     []int
	failed    []bool // whether each keeper's last attempt failed
	outbid    int    // how often another process of this node was quicker
}

// beginRound starts a round, and returns the function that ends it. That function waits for a running announce, because
// the list of keepers may change afterwards.
func (o *obtainer) beginRound() (end func()) {
	o.attempts.mu.Lock()
	o.attempts.began, o.attempts.announced = time.Now(), false
	o.attempts.mu.Unlock()
	if slices.Contains(o.attempts.failed, true) {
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
func (o *obtainer) announce() {
	t := &o.attempts
	t.mu.Lock()
	defer t.mu.Unlock()
	for i, k := range o.cfg.Keepers {
		if !t.announced && (t.count[i] == 0 || t.failed[i]) {
			t.count[i]++
			o.log.Info(fmt.Sprintf("Sending shard to keeper %s at %s... (attempt %d/%d)", k.Keeper, "https://"+k.Addr, t.count[i], o.cfg.Bootstrap.Attempts))
		}
	}
	t.announced = true
}

// checkAttempts logs a warning for every keeper whose attempt failed in this round. If that was a keeper's last
// attempt, it returns dsv.ErrBootstrapKeeperUnreachable.
func (o *obtainer) checkAttempts(replies []reply) error {
	o.attempts.mu.Lock()
	for i, r := range replies {
		outbid := o.candidate == nil && errors.Is(r.err, errConflict) && o.attempts.outbid < o.cfg.Bootstrap.Attempts
		if outbid {
			o.attempts.outbid++ // if this happens too often, the keeper is at fault
		}
		o.attempts.failed[i] = r.problem != "" && !outbid
	}
	o.attempts.mu.Unlock()
	if !slices.Contains(o.attempts.failed, true) {
		return nil
	}
	o.announce()
	limits := o.cfg.Bootstrap
	var unreachable []string
	for i, k := range o.cfg.Keepers {
		if o.attempts.failed[i] {
			o.log.Warn("keeper did not take its share", "keeper_id", k.Keeper, "keeper_url", "https://"+k.Addr, "cause", replies[i].problem)
		}
	}
	for i, k := range o.cfg.Keepers {
		if o.attempts.failed[i] && o.attempts.count[i] >= limits.Attempts {
			unreachable = append(unreachable, string(k.Keeper))
			o.log.Error(fmt.Sprintf("FATAL: Failed to reach keeper %s at https://%s after %d attempts (%v timeout).", k.Keeper, k.Addr, limits.Attempts, limits.Timeout),
				"cause", replies[i].problem)
		}
	}
	if unreachable == nil {
		return nil
	}
	o.log.Error("Ensure all keepers are running and rerun bootstrap.")
	return fmt.Errorf("%w: %s", dsv.ErrBootstrapKeeperUnreachable, strings.Join(unreachable, ", "))
}

// waitForRetry waits for the next round, or returns false if ctx is done first. After a failure it waits out the
// attempt's whole time, so that a keeper that starts late is still reached.
func (o *obtainer) waitForRetry(ctx context.Context) bool {
	if !slices.Contains(o.attempts.failed, true) {
		return sleep.For(ctx, jitter(retryInterval))
	}
	return sleep.For(ctx, time.Until(o.attempts.began.Add(o.cfg.Bootstrap.attemptTimeout())))
}
