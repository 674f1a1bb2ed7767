package keeper

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"net/http"
	"slices"
	"time"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/base/lists"
)

// Run makes sure that every keeper holds its share, until ctx is done. Every PollInterval it checks all keepers and
// sends the share to each that lacks it. A keeper that restarted gets exactly the bytes it had. If the key's threshold
// differs from ClientConfig.Threshold, Run splits the key again. Obtain must have succeeded.
func (c *Client) Run(ctx context.Context) {
	for {
		if c.reconcile(ctx) && c.split.threshold != c.cfg.Threshold {
			limited, cancel := context.WithTimeout(ctx, reshareTimeout)
			err := c.reshare(limited, c.ActiveSet(), func() error { return nil })
			cancel()
			if err != nil && ctx.Err() == nil {
				c.log.Warn("the root key still takes another number of shares than the configuration says", "threshold", c.split.threshold, "err", err)
			}
		}
		select {
		case <-ctx.Done():
			return
		case request := <-c.reshares:
			request(ctx)
		case <-time.After(jitter(c.cfg.PollInterval)):
		}
	}
}

// reconcile sends each keeper the shares that it lacks, and reports whether none lacked any. It observes all keepers
// before it writes to one: see superseded.
func (c *Client) reconcile(ctx context.Context) bool {
	began := time.Now().Round(0) // a machine that sleeps stops the monotonic clock
	seen := make([]observation, len(c.conns))
	lists.Parallel(c.conns, func(i int, kc *keeperConn) { seen[i] = c.observe(ctx, kc) })
	if ctx.Err() != nil || c.superseded(began, seen) {
		return false
	}
	c.newest = c.split.generation
	for i, s := range seen {
		c.newest = max(c.newest, s.newest)
		if s.ownShare {
			c.hadShare[c.conns[i].Keeper] = true
		}
	}
	full := make([]bool, len(c.conns))
	lists.Parallel(c.conns, func(i int, kc *keeperConn) { full[i] = c.ensureShare(ctx, kc, seen[i]) })
	return !slices.Contains(full, false)
}

// observation is what one poll of a keeper has shown.
type observation struct {
	response             // its body is wiped
	at         time.Time // when the answer came
	err        error
	holds      bool     // the keeper holds a share of this split
	ownShare   bool     // that share has the keeper's own index; any other may come from a keeper that leaves
	foreign    string   // describes a share that this node never gave the keeper, or ""
	otherSplit [32]byte // the split check of another split that the keeper holds
	newest     uint64   // generation of the shares that it holds
}

// observe polls a keeper for what it holds.
func (c *Client) observe(ctx context.Context, kc *keeperConn) observation {
	desired := c.desiredShares(kc)
	defer clear(desired)
	a, err := kc.do(ctx, http.MethodHead, 0, "", nil) // fetches the digest, but not the share
	if err == nil && a.generation > 0 && (desired == nil || a.digest != digestOf(desired)) {
		a, err = kc.get(ctx)
		defer clear(a.body)
	}
	s := observation{response: a, at: time.Now(), err: err}
	switch {
	case err != nil || a.generation == 0:
	case desired != nil && a.digest == digestOf(desired):
		s.holds, s.ownShare = true, c.next == nil
	default:
		c.inspect(&s, kc.Keeper, a.body)
	}
	return s
}

// inspect looks for a share of this split in what a keeper holds, and fills in s. A share of the same key with another
// generation is left over from an interrupted change of the threshold.
func (c *Client) inspect(s *observation, id dsv.NodeID, body []byte) {
	check := c.split.rootCheck()
	shares, _ := decodeShares(body)
	for _, sh := range shares {
		if sh.generation <= c.split.generation+maxSkip {
			s.newest = max(s.newest, sh.generation)
		}
	}
	for _, sh := range shares {
		if c.split.has(sh) {
			s.holds, s.ownShare, s.otherSplit = true, sh.x == ShareIndex(id), [32]byte{}
			return
		}
		if sh.keyCheck != c.split.keyCheck || sh.generation >= c.split.generation { // an earlier split cannot come from a newer process
			s.otherSplit = sh.splitCheck
		}
	}
	_, s.foreign = decodeHeld(response{body: body}, &c.cfg, &check)
	if s.foreign == "" && !c.resharing && (c.hadShare[id] || slices.ContainsFunc(shares, func(sh share) bool { return sh.generation == check.Generation })) {
		s.foreign = "a share of another split"
	}
}

// desiredShares returns what a keeper should hold: its share, and during a reshare also its share of the next split. A
// new keeper gets no share of a split that is being replaced. That share could rebuild the key together with those of
// keepers that leave, or with fewer keepers than the new threshold. The caller wipes the result.
func (c *Client) desiredShares(kc *keeperConn) []byte {
	var b []byte
	if c.hadShare[kc.Keeper] || !c.resharing && c.split.threshold >= c.cfg.Threshold {
		b = c.split.share(ShareIndex(kc.Keeper))
	}
	if c.next == nil {
		return b
	}
	next := c.next.share(ShareIndex(kc.Keeper))
	defer clear(next)
	return append(b, next...) // b has the capacity, so no copy is left behind: see share.encode
}

// ensureShare sends a keeper what it should hold, and updates its status. It reports whether the keeper held that already.
func (c *Client) ensureShare(ctx context.Context, kc *keeperConn, s observation) (held bool) {
	desired := c.desiredShares(kc)
	defer clear(desired)
	if s.err == nil && desired == nil {
		c.updateStatus(kc, dsv.KeeperStatus{Reachable: true, Problem: "is new, and gets its share when all keepers answer"})
		return true
	}
	held = s.err == nil && s.digest == digestOf(desired)
	if s.err == nil && !held {
		generation := c.split.generation
		if s.generation < maxGeneration { // above that, the keeper accepts any generation
			generation = max(generation, s.generation+1)
		}
		_, s.err = kc.put(ctx, generation, "", desired)
	}
	switch {
	case ctx.Err() != nil:
		return false
	case errors.Is(s.err, errConflict):
		c.updateStatus(kc, dsv.KeeperStatus{Reachable: true, Holds: s.holds, Generation: s.generation,
			Problem: "holds " + cmp.Or(s.foreign, "something else") + " and does not take this node's share: restart that keeper"})
		return false
	case s.err != nil:
		c.updateStatus(kc, dsv.KeeperStatus{Problem: "does not answer: " + s.err.Error()})
		return false
	case s.foreign != "":
		c.raiseAlarm(kc, fmt.Sprintf("keeper %s held %s; it was given the share of %s again: %s ran with another data directory, somebody else uses its identity, or that keeper is faulty",
			kc.Keeper, s.foreign, c.cfg.Node, c.cfg.Node))
	case s.generation == 0:
		c.log.Info("keeper held no share and was given its own", "keeper", kc.Keeper, "generation", c.split.generation)
	}
	seen := dsv.KeeperStatus{Reachable: true, Holds: true, Generation: c.split.generation, Trusts: s.trustedCAs}
	if s.rejectsFiles {
		seen.Problem = "cannot take its certificate files, or a certificate from SPIFFE, and would not start again: its log says why"
	}
	c.updateStatus(kc, seen)
	return held
}

// jitter shortens d by up to a half, so that not all nodes ask at once.
func jitter(d time.Duration) time.Duration { return d - rand.N(d/2+1) }

// awayAfter is how long a process may be out of contact with its keepers and still overwrite the shares of another
// process. Making a new key over the remains of an old key takes longer: see noRivalActive. If the keepers have
// restarted, missing one poll is already too long.
const awayAfter = 2 * attemptTimeout

// superseded reports whether the keepers have moved to another split since this process last saw them. That happens if
// a new machine of this node made a new root key, or split the key again, while this process was paused or cut off. The
// new machine's shares are then left alone. If the log confirms the replacement, the replica stops this process.
//
// A process that was never out of contact is not superseded, and overwrites foreign shares: see ensureShare.
//
// The observations count as of began, not as of now, since the process may have been paused after they arrived.
func (c *Client) superseded(began time.Time, seen []observation) bool {
	var gap time.Duration // from c.lastContact until another split was seen
	votes, most, silent, away := map[[32]byte]int{}, 0, 0, awayAfter
	for _, s := range seen {
		switch {
		case s.err != nil:
			silent++
		case s.otherSplit != [32]byte{}:
			gap = max(gap, s.at.Sub(c.lastContact))
			votes[s.otherSplit]++
			most = max(most, votes[s.otherSplit])
			if s.generation <= c.split.generation { // the keeper has restarted, or it would have refused this generation
				away = c.cfg.PollInterval * 5 / 4
			}
		}
	}
	if most+silent < c.split.threshold {
		c.lastContact, c.forceOverwrite = began, false
	}
	if most < c.split.threshold || c.forceOverwrite || gap < away {
		return false
	}
	for i, s := range seen {
		if s.err != nil || s.otherSplit == [32]byte{} {
			c.updateStatus(c.conns[i], dsv.KeeperStatus{Reachable: s.err == nil, Holds: s.holds, Generation: s.generation})
			continue
		}
		c.updateStatus(c.conns[i], dsv.KeeperStatus{Reachable: true, Generation: s.generation, Problem: "holds the share of another process of " + string(c.cfg.Node)})
		c.raiseAlarm(c.conns[i], fmt.Sprintf("keeper %s got a share from another process of %s while this one was away, and keeps it: stop this process if %s has a new machine, else run dsvctl keepers reshare",
			c.conns[i].Keeper, c.cfg.Node, c.cfg.Node))
	}
	return true
}
