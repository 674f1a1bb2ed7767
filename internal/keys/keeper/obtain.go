package keeper

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/base/lists"
)

// retryInterval is the longest wait between two rounds of Obtain.
const retryInterval = 400 * time.Millisecond

// ObtainOptions say what the node has on disk.
type ObtainOptions struct {
	// NewDirectory says that no data is encrypted with any root key yet. A new key is made only if it is set and Known is nil.
	NewDirectory bool
	// Known identifies the root key that encrypts the directory. It is nil if the node does not remember one.
	Known *Check
	// Retired identifies a key that the node has given up, or is nil. Its shares are ignored, so a new directory gets a
	// new key that replaces them.
	Retired *Check
}

// NeedsNewKey reports whether the node has no root key yet.
func (o ObtainOptions) NeedsNewKey() bool { return o.NewDirectory && o.Known == nil }

// Obtain asks all keepers until it has the root key or ctx ends. The node owns the Root and wipes it. fresh reports
// that the key was made just now. For a new directory it gives up, with dsv.ErrBootstrapKeeperUnreachable, when a
// keeper was not reached within ClientConfig.Bootstrap; for any other it never does.
//
// It takes the key from any threshold of shares that fit their checks; wrong, swapped or damaged ones are left out and
// named in Status. A new key is made only for a new directory without Known, and only if every keeper answers, none
// holds a bad share and no root key has a threshold of shares; it is returned after ALL keepers have confirmed their
// shares. In any other case Obtain keeps trying, and Reason says why. If another process of this node makes a key at
// the same time, both return the same one.
//
// Obtain also returns when custodians supply the key through Unseal.
//
// The error, when ctx ends, is KindUnavailable with CodeSealed and the reason.
func (c *Client) Obtain(ctx context.Context, opt ObtainOptions) (root *Root, fresh bool, err error) {
	o := &obtainer{Client: c, opt: opt, claimID: newClaimID(), attempts: attempts{count: make([]int, len(c.cfg.Keepers)), failed: make([]bool, len(c.cfg.Keepers))}}
	defer o.discardCandidate()
	c.bootstrapping = opt.NeedsNewKey()
	if c.bootstrapping {
		c.connect(c.cfg.Keepers, c.cfg.Bootstrap.attemptTimeout())
	}
	for {
		s, err := o.round(ctx)
		if err != nil {
			return nil, false, err
		}
		if s == nil {
			s = o.takeCustodianKey()
		}
		if s != nil {
			if fresh = o.candidate == s; fresh {
				o.candidate = nil // keeps discardCandidate from wiping it
			}
			o.install(ctx, s)
			return s.root(), fresh, nil
		}
		if !o.waitForRetry(ctx) {
			e := dsv.E(dsv.KindUnavailable, dsv.CodeSealed, c.Reason())
			e.Op, e.Err = "root key", context.Cause(ctx)
			return nil, false, e
		}
	}
}

// obtainer is the state of one call of Obtain.
type obtainer struct {
	*Client
	opt       ObtainOptions
	candidate *split // a key that this call has generated, and not all keepers have confirmed
	claimID   string // identifies this call's claims at the keepers

	rivalState     string    // what the keepers last held of an unfinished key; see noRivalActive
	rivalChangedAt time.Time // when rivalState last changed
	rivalSeenAt    time.Time // when this call first saw an unfinished key
	attempts       attempts
}

// install stores the root key for Run. For a new directory, every reachable keeper that lacks its share gets it before
// the key is used.
func (o *obtainer) install(ctx context.Context, s *split) {
	if o.bootstrapping {
		o.bootstrapping = false
		o.connect(o.cfg.Keepers, attemptTimeout)
	}
	o.mu.Lock()
	o.split.wipe()
	o.split = s
	o.setReason("")
	o.forceOverwrite, o.hadShare = true, map[dsv.NodeID]bool{}
	o.mu.Unlock()
	if o.opt.NewDirectory {
		o.reconcile(ctx)
	}
}

var errTooSlow = errors.New("the keepers took longer than an attempt may")

// round queries every keeper once, in parallel, and returns the root key as soon as a threshold of shares rebuilds it.
// If it returns nil without an error, the caller tries again.
func (o *obtainer) round(ctx context.Context) (*split, error) {
	replies := make([]reply, len(o.conns))
	defer wipeReplies(replies)
	if !o.bootstrapping {
		return o.requestAll(ctx, replies, (*keeperConn).get), nil
	}
	defer o.beginRound()()
	attempt, cancel := context.WithTimeoutCause(ctx, o.cfg.Bootstrap.attemptTimeout(), errTooSlow) // of all requests together
	defer cancel()
	if s := o.bootstrap(attempt, replies); s != nil || ctx.Err() != nil {
		return s, nil
	}
	return nil, o.checkAttempts(replies)
}

// bootstrap is a round for a new directory. It goes on to make a root key if there is none, and notes in replies which
// keepers prevented that.
func (o *obtainer) bootstrap(ctx context.Context, replies []reply) *split {
	if s := o.requestAll(ctx, replies, (*keeperConn).get); s != nil || ctx.Err() != nil {
		return s
	}
	if o.candidate == nil {
		if !allHealthy(replies) || !o.noRivalActive(replies) {
			return nil
		}
		o.announce()
		if s := o.reserve(ctx, replies); s != nil || o.candidate == nil {
			return s
		}
	}
	return o.distribute(ctx, replies)
}

// requestAll sends one request to every keeper and fills replies. It stops early, and returns the key, once a threshold
// of shares rebuilds one.
func (o *obtainer) requestAll(parent context.Context, replies []reply, request func(*keeperConn, context.Context) (response, error)) (found *split) {
	ctx, cancel := context.WithCancel(parent)
	defer cancel()
	results, answered := make([]reply, len(o.conns)), make(chan int)
	for i, kc := range o.conns {
		go func() {
			a, err := request(kc, ctx)
			cause := context.Cause(parent)
			results[i] = reply{response: a, err: err, completed: cause == nil || cause == errTooSlow}
			answered <- i
		}()
	}
	have, need := 0, 0
	for range o.conns {
		i := <-answered
		if found != nil {
			clear(results[i].body)
			continue
		}
		replies[i] = results[i]
		if found, have, need = o.evaluate(replies); found != nil {
			cancel()
		}
	}
	reason := o.report(replies, have, need)
	if found != nil {
		reason = ""
	}
	o.setReason(reason)
	if found != nil && o.bootstrapping {
		o.log.Info("the keepers hold this node's root key already; nothing is overwritten", "generation", found.generation, "made_by", claimant(replies, found.generation))
	}
	return found
}

// report updates the status of each keeper, and returns why there is no root key.
func (o *obtainer) report(replies []reply, have, need int) string {
	reason := o.describeShortfall(replies, have, need)
	for i, r := range replies {
		if r.completed {
			o.updateStatus(o.conns[i], dsv.KeeperStatus{Reachable: r.err == nil, Holds: len(r.shares) > 0 && r.problem == "", Generation: r.generation, Problem: r.problem})
		}
		problem := o.Status()[i].Problem // the previous status, if the round was cut short
		if problem == "" && r.generation == 0 {
			problem = "holds no share"
		}
		if problem != "" {
			reason += fmt.Sprintf("; keeper %s %s", o.cfg.Keepers[i].Keeper, problem)
		}
	}
	return reason
}

// describeShortfall says what is missing for a root key, and what to do about it.
func (o *obtainer) describeShortfall(replies []reply, have, need int) string {
	text := fmt.Sprintf("%d of %d shares of the root key were found", have, need)
	silent := lists.Count(replies, func(r reply) bool { return r.err != nil })
	switch {
	case o.candidate != nil:
		return "a new root key waits until every keeper has confirmed its share"
	case o.bootstrapping:
		return text + "; a new one is made only when every keeper answers and holds nothing unsound"
	case silent > 0 && have+silent >= need:
		return text + ": start the keepers that do not answer, and restart none that runs; or let the key custodians run `dsvctl unseal`"
	}
	return text + ", and too few keepers still have one, as after a power cut. Let the key custodians run `dsvctl unseal`"
}

func wipeReplies(replies []reply) {
	for _, r := range replies {
		clear(r.body)
	}
}
