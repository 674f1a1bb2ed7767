package login

import (
	"cmp"
	"context"
	"math/rand/v2"
	"slices"
	"sync"
	"time"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/auth"
	"github.com/dsvault/dsv/internal/base/lists"
	"github.com/dsvault/dsv/internal/jwt"
	"github.com/dsvault/dsv/internal/server/peer"
	"github.com/dsvault/dsv/internal/server/replica"
	"github.com/dsvault/dsv/internal/state"
	"github.com/dsvault/dsv/internal/store"
	"github.com/dsvault/dsv/internal/wire"
)

// How many tokens may be revoked and not yet expired. With tokens of an hour, one caller can revoke 27 a second.
const (
	maxNotesOfCaller  = 100_000
	maxNotesOfBinding = 2 * maxNotesOfCaller // A binding with a pattern admits any number of callers.
)

var errTooManyNotes = dsv.E(dsv.KindTooMany, dsv.CodeTooMany,
	"this caller or its binding has revoked too many tokens that have not expired yet, so this one stays valid. "+
		"Use each token longer, or give them a shorter life")

// note revokes the token of a chain.
type note struct {
	chain     *auth.Chain
	signature []byte
}

func parseNote(m *wire.Note) (note, error) {
	chain, err := auth.ParseChain(m.GetChain())
	return note{chain, m.GetSignature()}, err
}

func (n note) row() store.Row {
	m := &wire.Note{Chain: []byte(n.chain.Encoded()), Signature: n.signature}
	return store.Row{Key: state.RevocationKey(n.chain.Accessor()), Value: wire.Marshal(m)}
}

// notes keeps the revocation notes in the store until their tokens expire, with an index in memory. It numbers them
// as they arrive, so that other members can ask for what is new.
type notes struct {
	rep     *replica.Replica
	process uint64 // random, and never 0: the numbers begin again at each start

	mu      sync.RWMutex
	last    uint64      // the newest number
	entries []noteEntry // by number
	revoked map[auth.Accessor]bool
	held    map[string]int // how many notes each caller and each root has
}

type noteEntry struct {
	number       uint64
	accessor     auth.Accessor
	endMicros    int64
	caller, root string
}

func newNotes(rep *replica.Replica) *notes {
	return &notes{rep: rep, process: rand.Uint64() | 1, revoked: map[auth.Accessor]bool{}, held: map[string]int{}}
}

func (ns *notes) load(tx store.Txn) error {
	return store.Scan(tx, []byte(state.RevocationRows), func(row store.Row) error {
		m := new(wire.Note)
		if wire.Unmarshal(row.Value, m, 0) != nil {
			return state.ErrRow
		}
		n, err := parseNote(m)
		if err != nil {
			return state.ErrRow
		}
		ns.index(n.chain)
		return nil
	})
}

// hasAny reports whether there is a durable note for one of the accessors.
func (ns *notes) hasAny(accessors ...auth.Accessor) bool {
	ns.mu.RLock()
	defer ns.mu.RUnlock()
	return slices.ContainsFunc(accessors, func(a auth.Accessor) bool { return ns.revoked[a] })
}

// roomFor fails once the caller or the root of a chain has reached its limit. Notes on their way to the disk are not
// counted yet.
func (ns *notes) roomFor(chain *auth.Chain) error {
	ns.mu.RLock()
	defer ns.mu.RUnlock()
	if ns.held[chain.CallerID()] >= maxNotesOfCaller || ns.held[rootOf(chain)] >= maxNotesOfBinding {
		return errTooManyNotes
	}
	return nil
}

// rootOf names the binding or the static token of a chain. A prefix admin can give its token the id of another's
// binding, so the two must not share a name.
func rootOf(chain *auth.Chain) string {
	if chain.Pass != nil {
		return "binding:" + chain.RootID()
	}
	return chain.RootID()
}

// add durably stores verified notes.
func (ns *notes) add(ctx context.Context, list []note) error {
	if len(list) == 0 {
		return nil
	}
	if err := ns.rep.PutOwn(ctx, lists.Map(list, note.row)...); err != nil {
		return err
	}
	for _, n := range list {
		ns.index(n.chain)
	}
	return nil
}

func (ns *notes) index(chain *auth.Chain) {
	ns.mu.Lock()
	defer ns.mu.Unlock()
	if !ns.revoked[chain.Accessor()] {
		ns.last++
		ns.enter(noteEntry{ns.last, chain.Accessor(), chain.EndMicros(), chain.CallerID(), rootOf(chain)})
	}
}

// enter adds an entry to the index. The caller holds ns.mu.
func (ns *notes) enter(e noteEntry) {
	ns.entries = append(ns.entries, e)
	ns.revoked[e.accessor] = true
	ns.held[e.caller]++
	ns.held[e.root]++
}

// sweep drops the notes of expired tokens. It keeps them for the leeway, in case the clock is set back.
// A row that cannot be deleted now is found again at the next start.
func (ns *notes) sweep(ctx context.Context) error {
	expired := ns.forget(time.Now().Add(-jwt.Leeway).UnixMicro())
	for keys := range slices.Chunk(expired, peer.MaxNotes) {
		if err := ns.rep.DeleteOwn(ctx, keys...); err != nil {
			return err
		}
	}
	return nil
}

// forget takes the tokens that ended before a time out of the index, and returns the keys of their rows.
func (ns *notes) forget(beforeMicros int64) (keys [][]byte) {
	ns.mu.Lock()
	defer ns.mu.Unlock()
	ns.entries = slices.DeleteFunc(ns.entries, func(e noteEntry) bool {
		if e.endMicros >= beforeMicros {
			return false
		}
		keys = append(keys, state.RevocationKey(e.accessor))
		delete(ns.revoked, e.accessor)
		for _, owner := range []string{e.caller, e.root} {
			ns.held[owner]--
			if ns.held[owner] == 0 {
				delete(ns.held, owner)
			}
		}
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
	ns.revoked = map[auth.Accessor]bool{}
	ns.held = map[string]int{}
	for _, e := range entries {
		ns.enter(e)
	}
}

func (ns *notes) count() int {
	ns.mu.RLock()
	defer ns.mu.RUnlock()
	return len(ns.entries)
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

// list returns one page of the accessors after a cursor. A cursor of another process stands for the beginning.
func (ns *notes) list(after *wire.NoteCursor) *wire.NoteList {
	ns.mu.RLock()
	defer ns.mu.RUnlock()
	page := &wire.NoteList{Next: &wire.NoteCursor{Process: ns.process}}
	if after.GetProcess() == ns.process {
		page.Next.Number = after.GetNumber()
	}
	first, _ := slices.BinarySearchFunc(ns.entries, page.Next.Number+1, func(e noteEntry, number uint64) int {
		return cmp.Compare(e.number, number)
	})
	for _, e := range ns.entries[first:min(first+peer.MaxAccessors, len(ns.entries))] {
		page.Accessors = append(page.Accessors, e.accessor[:])
		page.Next.Number = e.number
	}
	return page
}

// get returns the notes that the store has for some accessors.
func (ns *notes) get(accessors [][]byte) ([]*wire.Note, error) {
	return replica.Read(ns.rep, func(tx store.Txn) (found []*wire.Note, _ error) {
		for _, accessor := range accessors {
			value, err := store.Value(tx, state.RevocationKey(accessorOf(accessor)))
			m := new(wire.Note)
			if err := cmp.Or(err, wire.Unmarshal(value, m, 0)); err != nil {
				return nil, err
			}
			if value != nil {
				found = append(found, m)
			}
		}
		return found, nil
	})
}

// accessorOf reads an accessor from another member. One of a wrong length matches no note.
func accessorOf(b []byte) (a auth.Accessor) {
	copy(a[:], b)
	return a
}
