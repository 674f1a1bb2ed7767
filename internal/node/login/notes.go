package login

import (
	"cmp"
	"math"
	"math/rand/v2"
	"slices"
	"sync"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/access/auth"
	"github.com/dsvault/dsv/internal/node/peer"
	"github.com/dsvault/dsv/internal/node/replica"
	"github.com/dsvault/dsv/internal/protocol/wire"
	"github.com/dsvault/dsv/internal/store/state"
)

// These limit how many revoked tokens may have notes, and separately how many renewed ones. With non-renewable tokens
// that last an hour, one caller can revoke 27 a second.
const (
	maxNotesOfCaller  = 100_000
	maxNotesOfBinding = 2 * maxNotesOfCaller // A binding with a pattern admits any number of callers.
)

var (
	errTooManyRevocations = dsv.E(dsv.KindTooMany, dsv.CodeTooMany,
		"this caller or its binding has revoked too many tokens that have not expired yet, so this one stays valid. "+
			"Use each token longer, or give them a shorter life")
	errTooManyRenewals = dsv.E(dsv.KindTooMany, dsv.CodeTooMany,
		"this caller or its binding has renewed too many tokens, so this one keeps its expiry. Use fewer tokens, and each for longer")
)

// notes is the index of the notes in the store. It numbers each change, so that other members can ask for what is new.
type notes struct {
	db      *replica.Database
	process uint64 // random, and never 0: it identifies this run, as the numbers restart with the process

	mu       sync.RWMutex
	last     uint64       // the newest number
	entries  []*noteEntry // by number, including replaced ones until the next gc
	current  map[auth.Accessor]*noteEntry
	usage    map[quota]int
	obsolete [][]byte // the keys of replaced renewals, for the next gc
}

// noteEntry is all that a node knows of one token. It is immutable.
type noteEntry struct {
	noteState
	number        uint64
	accessor      auth.Accessor
	horizonMicros int64
	caller, root  string
	exposure      []byte // the row of an exposure, whose id is then in accessor; nil for a token
}

// noteState only ever grows. Its zero value is that of a token without notes.
type noteState struct {
	revoked       bool
	renewedMicros int64 // the expiry of the newest renewal, or 0
}

func (s noteState) with(other noteState) noteState {
	return noteState{s.revoked || other.revoked, max(s.renewedMicros, other.renewedMicros)}
}

// quota identifies one counter: the revoked tokens, or else the renewed ones, of one caller or one root (see rootOf).
type quota struct {
	subject string
	revoked bool
}

func newNotes(db *replica.Database) *notes {
	return &notes{db: db, process: rand.Uint64() | 1, current: map[auth.Accessor]*noteEntry{}, usage: map[quota]int{}}
}

// stateOf returns what the durable notes say of a token.
func (ns *notes) stateOf(accessor auth.Accessor) noteState {
	ns.mu.RLock()
	defer ns.mu.RUnlock()
	if e := ns.current[accessor]; e != nil {
		return e.noteState
	}
	return noteState{}
}

// lacks reports whether a state of a token has anything that is new to this node.
func (ns *notes) lacks(accessor auth.Accessor, offered noteState) bool {
	known := ns.stateOf(accessor)
	return known.with(offered) != known
}

// revokesAny reports whether one of the tokens is revoked.
func (ns *notes) revokesAny(accessors ...auth.Accessor) bool {
	return slices.ContainsFunc(accessors, func(a auth.Accessor) bool { return ns.stateOf(a).revoked })
}

// expiryOf returns the current expiry of one generation of a chain, including its renewals.
func (ns *notes) expiryOf(chain *auth.Chain, generation int) int64 {
	token := chain.At(generation)
	if !token.Lease.Renewable() {
		return token.ExpiresMicros
	}
	return max(token.ExpiresMicros, ns.stateOf(chain.Lineage()[generation]).renewedMicros)
}

// checkRevocationQuota fails once the caller or the root of a chain has reached its limit.
func (ns *notes) checkRevocationQuota(chain *auth.Chain) error {
	if !ns.revokesAny(chain.Accessor()) && ns.isFull(chain, true) {
		return errTooManyRevocations
	}
	return nil
}

// checkRenewalQuota is checkRevocationQuota for a renewal of one generation. A token that was renewed before is already
// counted.
func (ns *notes) checkRenewalQuota(chain *auth.Chain, generation int) error {
	if ns.stateOf(chain.Lineage()[generation]) == (noteState{}) && ns.isFull(chain, false) {
		return errTooManyRenewals
	}
	return nil
}

// isFull reports whether the caller or the root of a chain has reached its limit. It does not count the notes that are
// still being written.
func (ns *notes) isFull(chain *auth.Chain, revoked bool) bool {
	ns.mu.RLock()
	defer ns.mu.RUnlock()
	return ns.usage[quota{chain.CallerID(), revoked}] >= maxNotesOfCaller || ns.usage[quota{rootOf(chain), revoked}] >= maxNotesOfBinding
}

// rootOf names the binding or the static token of a chain. A prefix admin can give its token the id of another's
// binding, so the two must not share a name.
func rootOf(chain *auth.Chain) string {
	if chain.Pass != nil {
		return "binding:" + chain.RootID()
	}
	return chain.RootID()
}

// index adds a durably stored note to the index.
func (ns *notes) index(n note) {
	ns.mu.Lock()
	defer ns.mu.Unlock()
	if n.revokes() {
		ns.merge(n.chain, len(n.chain.Links), noteState{revoked: true})
	}
	for _, r := range n.renewals {
		ns.merge(n.chain, r.Generation, noteState{renewedMicros: r.ExpiresMicros})
	}
}

// merge adds to what is known of one generation of a chain. The caller holds ns.mu.
func (ns *notes) merge(chain *auth.Chain, generation int, update noteState) {
	accessor := chain.Lineage()[generation]
	if known := ns.current[accessor]; known != nil {
		earlier := min(known.renewedMicros, update.renewedMicros)
		update = known.with(update)
		if earlier != 0 && earlier != update.renewedMicros {
			ns.obsolete = append(ns.obsolete, state.RenewalKey(accessor, earlier))
		}
		if update == known.noteState {
			return
		}
		ns.charge(known, -1)
	}
	ns.last++
	ns.insert(&noteEntry{
		noteState:     update,
		number:        ns.last,
		accessor:      accessor,
		horizonMicros: horizon(chain.At(generation), update.renewedMicros),
		caller:        chain.CallerID(),
		root:          rootOf(chain),
	})
}

// offerExposure lists the row of an exposure for the other members, in place of an earlier one with its id.
func (ns *notes) offerExposure(id auth.Accessor, row []byte) {
	ns.mu.Lock()
	defer ns.mu.Unlock()
	ns.last++
	ns.insert(&noteEntry{number: ns.last, accessor: id, horizonMicros: math.MaxInt64, exposure: row})
}

// withdrawExposure lets the next gc remove an exposure from the list.
func (ns *notes) withdrawExposure(id auth.Accessor) {
	ns.mu.Lock()
	defer ns.mu.Unlock()
	delete(ns.current, id)
}

// insert makes an entry the current one of its token. The caller holds ns.mu.
func (ns *notes) insert(e *noteEntry) {
	ns.entries = append(ns.entries, e)
	ns.current[e.accessor] = e
	if e.exposure == nil {
		ns.charge(e, 1)
	}
}

// charge changes the quotas that an entry counts for. The caller holds ns.mu.
func (ns *notes) charge(e *noteEntry, change int) {
	for _, q := range []quota{{e.caller, e.revoked}, {e.root, e.revoked}} {
		ns.usage[q] += change
		if ns.usage[q] == 0 {
			delete(ns.usage, q)
		}
	}
}

// dropExpired removes the tokens whose horizon lies before a time from the index. It returns the keys of their rows,
// and those of replaced renewals. The key of a token's revocation comes after those of its renewals.
func (ns *notes) dropExpired(beforeMicros int64) [][]byte {
	ns.mu.Lock()
	defer ns.mu.Unlock()
	keys := ns.obsolete
	ns.obsolete = nil
	ns.entries = slices.DeleteFunc(ns.entries, func(e *noteEntry) bool {
		if ns.current[e.accessor] != e {
			return true
		}
		if e.horizonMicros >= beforeMicros {
			return false
		}
		if e.renewedMicros != 0 {
			keys = append(keys, state.RenewalKey(e.accessor, e.renewedMicros))
		}
		if e.revoked {
			keys = append(keys, state.RevocationKey(e.accessor))
		}
		delete(ns.current, e.accessor)
		ns.charge(e, -1)
		return true
	})
	if len(ns.entries) < cap(ns.entries)/4 {
		ns.compact()
	}
	return keys
}

// compact builds the index again, because maps and slices never give memory back. The caller holds ns.mu.
func (ns *notes) compact() {
	entries := ns.entries
	ns.entries = nil
	ns.current = map[auth.Accessor]*noteEntry{}
	ns.usage = map[quota]int{}
	for _, e := range entries {
		ns.insert(e)
	}
}

func (ns *notes) count() (revoked, renewed int) {
	ns.mu.RLock()
	defer ns.mu.RUnlock()
	for _, e := range ns.current {
		if e.revoked {
			revoked++
		} else if e.exposure == nil {
			renewed++
		}
	}
	return revoked, renewed
}

// newest returns the cursor after the newest note, or nil if there is no note.
func (ns *notes) newest() *wire.NoteCursor {
	ns.mu.RLock()
	defer ns.mu.RUnlock()
	if len(ns.entries) == 0 {
		return nil
	}
	return &wire.NoteCursor{Process: ns.process, Number: ns.entries[len(ns.entries)-1].number}
}

// list returns one page of the tokens whose notes have changed after a cursor. A cursor of another process stands for
// the beginning.
func (ns *notes) list(after *wire.NoteCursor) *wire.NoteList {
	ns.mu.RLock()
	defer ns.mu.RUnlock()
	page := &wire.NoteList{Next: &wire.NoteCursor{Process: ns.process}}
	if after.GetProcess() == ns.process {
		page.Next.Number = after.GetNumber()
	}
	first, _ := slices.BinarySearchFunc(ns.entries, page.Next.Number+1, func(e *noteEntry, number uint64) int {
		return cmp.Compare(e.number, number)
	})
	for _, e := range ns.entries[first:min(first+peer.MaxAccessors, len(ns.entries))] {
		switch {
		case e.exposure != nil:
			page.Exposures = append(page.Exposures, e.exposure)
		case e.renewedMicros == 0:
			page.Accessors = append(page.Accessors, e.accessor[:])
		default:
			page.Renewed = append(page.Renewed, &wire.Renewed{Accessor: e.accessor[:], ExpiresUs: e.renewedMicros, Revoked: e.revoked})
		}
		page.Next.Number = e.number
	}
	return page
}

// missing returns the accessors of the tokens for which another member's list has a revocation or a renewal that this
// node lacks, each once.
func (ns *notes) missing(page *wire.NoteList) (accessors [][]byte) {
	wanted := map[auth.Accessor]bool{}
	offer := func(accessor auth.Accessor, offered noteState) {
		if !wanted[accessor] && ns.lacks(accessor, offered) {
			wanted[accessor] = true
			accessors = append(accessors, accessor[:])
		}
	}
	for _, accessor := range page.GetAccessors() {
		offer(accessorOf(accessor), noteState{revoked: true})
	}
	for _, r := range page.GetRenewed() {
		offer(accessorOf(r.GetAccessor()), noteState{r.GetRevoked(), r.GetExpiresUs()})
	}
	return accessors
}

// accessorOf reads an accessor from another member. One of a wrong length matches no note.
func accessorOf(b []byte) (a auth.Accessor) {
	copy(a[:], b)
	return a
}
