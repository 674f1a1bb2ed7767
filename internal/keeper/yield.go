package keeper

import (
	"fmt"
	"time"

	"github.com/dsvault/dsv"
)

// awayAfter is how long a process may be out of touch with its keepers and still overwrite the shares
// of another process. Making a new key over the remains of an old key takes longer: see patient. If
// the keepers have restarted, one missed poll counts as away.
const awayAfter = 2 * attemptTimeout

// yields reports whether the keepers have gone over to another split since this
// process last saw them: a new machine of this node made a new root key, or had
// the key split anew, while this process was paused or cut off. The shares of
// the new machine stay. If the log confirms it, the replica ends this process.
//
// A process that was never away does not yield. It overwrites foreign shares: see fill.
//
// The answers speak of the time from began on: the process may have been paused since they came.
func (c *Client) yields(began time.Time, seen []sight) bool {
	var gap time.Duration // from c.met until another split was seen
	votes, most, silent, away := map[[32]byte]int{}, 0, 0, awayAfter
	for _, s := range seen {
		switch {
		case s.err != nil:
			silent++
		case s.other != [32]byte{}:
			gap = max(gap, s.at.Sub(c.met))
			votes[s.other]++
			most = max(most, votes[s.other])
			if s.generation <= c.split.generation { // it has restarted: else it takes no lower one
				away = c.cfg.PollEvery * 5 / 4
			}
		}
	}
	if most+silent < c.split.threshold {
		c.met, c.insist = began, false
	}
	if most < c.split.threshold || c.insist || gap < away {
		return false
	}
	for i, s := range seen {
		if s.err != nil || s.other == [32]byte{} {
			continue
		}
		c.note(i, dsv.KeeperStatus{Reachable: true, Generation: s.generation, Problem: "holds the share of another process of " + string(c.cfg.Node)})
		c.raise(i, fmt.Sprintf("keeper %s got a share from another process of %s while this one was away, and keeps it: stop this process if %s has a new machine, else run dsvctl keepers reshare",
			c.cfg.Keepers[i].Keeper, c.cfg.Node, c.cfg.Node))
	}
	return true
}
