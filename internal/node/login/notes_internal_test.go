package login

import (
	"testing"

	"github.com/dsvault/dsv/internal/access/auth"
	"github.com/dsvault/dsv/internal/node/peer"
	"github.com/dsvault/dsv/internal/protocol/wire"
)

func chainOf(binding, name string, expiry int64) *auth.Chain {
	return auth.NewChain(auth.Chain{Pass: &auth.Pass{BindingID: binding, Name: name, ExpiresMicros: expiry}})
}

func revocationOf(chain *auth.Chain) note { return note{chain: chain, revocation: []byte{1}} }

func TestRenewalsHaveAQuotaOfTheirOwn(t *testing.T) {
	ns := newNotes(nil)
	renewed, other := chainOf("aa", "name", 1), chainOf("aa", "name", 2)
	ns.usage[quota{subject: renewed.CallerID()}] = maxNotesOfCaller - 1
	for _, end := range []int64{10, 30, 20, 30} {
		ns.index(note{chain: renewed, renewals: []auth.Renewal{{ExpiresMicros: end}}})
	}
	if ns.checkRenewalQuota(other, 0) == nil || ns.checkRenewalQuota(renewed, 0) != nil || ns.checkRevocationQuota(other) != nil {
		t.Error("a full quota must stop first renewals, and nothing else")
	}
	ns.index(revocationOf(renewed))
	if ns.checkRenewalQuota(other, 0) != nil {
		t.Error("a revoked token still counts as renewed")
	}
	if replaced := ns.dropExpired(0); len(replaced) != 2 || ns.stateOf(renewed.Accessor()) != (noteState{true, 30}) {
		t.Errorf("%d rows are replaced, and %+v is left", len(replaced), ns.stateOf(renewed.Accessor()))
	}
}

func TestNotesAreBounded(t *testing.T) {
	ns := newNotes(nil)
	hasRoom := func(binding, name string) bool { return ns.checkRevocationQuota(chainOf(binding, name, -1)) == nil }
	for _, name := range []string{"first", "second"} {
		if !hasRoom("aa", name) {
			t.Errorf("the %s caller has no room", name)
		}
		for end := range int64(maxNotesOfCaller) {
			ns.index(revocationOf(chainOf("aa", name, end)))
		}
		if hasRoom("aa", name) {
			t.Errorf("the %s caller has no limit", name)
		}
	}
	if hasRoom("aa", "third") || !hasRoom("bb", "first") {
		t.Error("the limit of a binding does not hold for that binding alone")
	}
	const last = maxNotesOfCaller - 1
	ns.dropExpired(last)
	if !hasRoom("aa", "first") || cap(ns.entries) > 2 || !ns.revokesAny(chainOf("aa", "first", last).Accessor()) {
		t.Errorf("all but two notes have expired, and %d of %d entries are left", len(ns.entries), cap(ns.entries))
	}
}

func TestNotesAreListedInPages(t *testing.T) {
	ns := newNotes(nil)
	for end := range int64(peer.MaxAccessors + 5) {
		ns.index(revocationOf(chainOf("aa", "name", end)))
	}
	cursor := &wire.NoteCursor{Process: ns.process + 1, Number: 100}
	for _, want := range []int{peer.MaxAccessors, 5, 0} {
		page := ns.list(cursor)
		if len(page.Accessors) != want {
			t.Errorf("%d after %v, want %d", len(page.Accessors), cursor, want)
		}
		cursor = page.Next
		ns.dropExpired(10)
	}
}

func TestANodeLacksNotesUntilItHasReadThem(t *testing.T) {
	const k = 3
	var sources noteSources
	some := &wire.NoteCursor{Process: 1, Number: 5}
	want := func(when string, unread bool) {
		t.Helper()
		if sources.lacksNotes(k) != unread {
			t.Errorf("%s: unread is not %v", when, unread)
		}
	}
	sources.beginPull("n2", nil)
	want("the only member that was heard has no notes", false)
	sources.beginPull("n3", some)
	sources.endPull("n3", noteProgress{cursor: &wire.NoteCursor{Process: 1, Number: 2}}, false)
	want("a pull has broken off", true)
	sources.beginPull("n3", some)
	sources.endPull("n3", noteProgress{cursor: some}, true)
	sources.beginPull("n3", &wire.NoteCursor{Process: 1, Number: 6})
	want("a later note is on its way", false)
	sources.beginPull("n4", some)
	sources.beginPull("n5", nil)
	want("k members were read, and another one never ends", false)
}
