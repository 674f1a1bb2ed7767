package keeper

import (
	"bytes"
	"cmp"
	"fmt"
	"maps"
	"slices"
)

// Generations grow by one, or by more when custodians unseal a node. A node accepts a generation at most maxAhead above
// the one that it remembers, or below maxGeneration if it remembers none. Higher values come from an attacker with the
// node's identity or from a hostile keeper, and a node that accepted them would run out of generations. A keeper's
// report makes a node skip at most maxSkip generations, so that the node still accepts its own shares at its next
// start.
const (
	maxSkip       = 1 << 10
	maxAhead      = 1 << 40
	maxGeneration = 1 << 62
)

// reply is one keeper's response or error in one round, with its decoded shares.
type reply struct {
	response
	completed bool // the request has finished, and the caller had not canceled it
	retired   bool // it holds a share of ObtainOptions.Retired
	err       error
	shares    []share // if there is no problem: one, or two while the threshold changes
	problem   string  // text that completes the sentence "keeper k1 ..."
}

// fail marks the keeper's request as failed.
func (r *reply) fail(err error) { r.err, r.problem = err, "does not answer: "+err.Error() }

// decodeHeld decodes the shares that a keeper holds. Its second result says what is wrong with them, or is "". known
// identifies the expected root key, and may be nil.
func decodeHeld(a response, cfg *ClientConfig, known *Check) ([]share, string) {
	shares, err := decodeShares(a.body)
	if err != nil {
		return nil, "a damaged share"
	}
	limit := uint64(maxGeneration)
	if known != nil {
		limit = known.Generation + maxAhead
	}
	for _, s := range shares {
		switch {
		case s.generation > limit:
			return nil, "a share of a generation that nobody can have reached"
		case s.cluster != cfg.Cluster:
			return nil, "a share of another cluster"
		case s.node != cfg.Node:
			return nil, fmt.Sprintf("a share of another node (%s)", s.node)
		case known != nil && s.keyCheck != known.Value:
			return nil, "a share of another root key than this node's data is under"
		}
	}
	return shares, ""
}

// has reports whether the reply contains exactly the share s.
func (r *reply) has(s share) bool {
	return slices.ContainsFunc(r.shares, func(o share) bool { return o.splitHeader == s.splitHeader && o.x == s.x && bytes.Equal(o.y, s.y) })
}

// groupShares decodes each keeper's shares, and groups them by the split that they belong to.
func (o *obtainer) groupShares(replies []reply) map[splitHeader][]share {
	groups := map[splitHeader][]share{}
	for i := range replies {
		r := &replies[i]
		r.shares, r.problem = nil, ""
		if r.err != nil {
			r.fail(r.err)
		}
		if r.err == nil && o.bootstrapping && max(r.generation, r.claimed) >= maxGeneration {
			r.problem = "speaks of a generation that nobody can have reached: restart that keeper"
			continue
		}
		if r.err != nil || r.generation == 0 {
			continue
		}
		shares, wrong := decodeHeld(r.response, &o.cfg, o.opt.Known)
		if wrong != "" {
			r.problem = "holds " + wrong
		}
		for _, s := range shares {
			if r.retired = o.opt.Retired != nil && s.keyCheck == o.opt.Retired.Value; r.retired {
				continue
			}
			if j := slices.IndexFunc(replies[:i], func(other reply) bool { return other.has(s) }); j >= 0 {
				r.problem = fmt.Sprintf("holds the same share as keeper %s", o.cfg.Keepers[j].Keeper)
				continue
			}
			r.shares = append(r.shares, s)
			o.newest = max(o.newest, s.generation)
			groups[s.splitHeader] = append(groups[s.splitHeader], s)
		}
	}
	return groups
}

// evaluate looks for a threshold of shares that rebuild a root key, and notes in each reply what is wrong with its
// share. have is the size of the largest group of matching shares, and need is how many that group requires. The
// candidate key that this node is distributing is ignored.
//
// A node that does not remember its key requires its configured threshold of keepers, so that fewer keepers cannot give
// it a key of their own.
func (o *obtainer) evaluate(replies []reply) (found *split, have, need int) {
	need = o.cfg.Threshold
	groups := o.groupShares(replies)
	newest := func(a, b splitHeader) int { return cmp.Compare(b.generation, a.generation) } // first the split that an interrupted Reshare was distributing
	for _, h := range slices.SortedFunc(maps.Keys(groups), newest) {
		shares := groups[h]
		required := h.threshold
		if o.opt.Known == nil {
			required = max(required, o.cfg.Threshold)
		}
		if len(shares) > have {
			have, need = len(shares), required
		}
		if o.candidate != nil && h == o.candidate.splitHeader || found != nil || len(shares) < h.threshold {
			continue
		}
		problem := "holds a share that makes no root key together with those that belong to it" // the header is forged, which affects every keeper that has it
		if len(shares) < required {
			problem = fmt.Sprintf("holds a share of a root key that takes %d shares; this node is set to a threshold of %d and needs as many", h.threshold, required)
		} else if found = combine(shares); found != nil {
			continue
		}
		for i := range replies {
			if r := &replies[i]; r.problem == "" && slices.ContainsFunc(r.shares, func(s share) bool { return s.splitHeader == h }) {
				r.problem = problem
			}
		}
	}
	return found, have, need
}
