package drivers_test

import (
	"os"
	"testing"

	"github.com/dsvault/dsv/internal/store"
	"github.com/dsvault/dsv/internal/store/sealed"
)

func testSecondProcessFences(t *testing.T, at *site) {
	first := at.open(t)
	must(t, put(first, "k", "first"))
	late, err := first.Begin(t.Context(), store.ReadWrite)
	must(t, err)
	must(t, late.Put([]byte("k"), []byte("late")))

	second := at.open(t)
	wantErr(t, late.Commit(), sealed.ErrFenced)
	must(t, has(second, "k", "first"))
	if second.Intact() || second.LocationID() == first.LocationID() {
		t.Error("the second process takes itself for the first")
	}
	at.open(t)
	wantErr(t, has(second, "k", "first"), sealed.ErrFenced)
}

func testOtherOwner(t *testing.T, at *site) {
	st := at.open(t)
	at.opt.Owner = "n2"
	_, err := sealed.ReadFiles(t.Context(), at.connect(t), at.opt.Owner)
	wantErr(t, err, sealed.ErrOtherOwner)
	_, err = sealed.Open(t.Context(), at.connect(t), at.opt)
	wantErr(t, err, sealed.ErrOtherOwner)
	must(t, put(st, "k", "the owner goes on"))
}

func testCleanMark(t *testing.T, at *site) {
	session := func(after string, intact, check bool) {
		t.Helper()
		st := at.open(t)
		if st.Intact() != intact {
			t.Fatalf("after %s, Whole is %v", after, !intact)
		}
		must(t, put(st, "k", after))
		if check {
			st.MarkChecked()
		}
		must(t, st.Close())
	}
	session("nothing", true, false)
	session("a clean close", true, false)
	must(t, os.Rename(at.opt.CleanMark, at.opt.CleanMark+".old"))
	session("the loss of the note", false, false)
	session("a close without a check", false, true)
	session("a check", true, false)
	must(t, os.Rename(at.opt.CleanMark+".old", at.opt.CleanMark))
	session("the return of an old note", false, false)
}

func testRestored(t *testing.T, at *site) {
	elsewhere := newSite(t, at.server)
	running, stopped := at.open(t), elsewhere.open(t)
	must(t, put(running, "k", "old"))
	must(t, put(stopped, "k", "old"))
	must(t, at.server.Backup(t.Context()))
	must(t, put(running, "k", "new"))
	must(t, put(stopped, "k", "new"))
	must(t, stopped.Close())
	must(t, at.server.Restore(t.Context()))

	if has(running, "k", "old") == nil {
		t.Fatal("a transaction has read the past")
	}
	await(t, sealed.ErrRolledBack, running.Err)
	wantErr(t, put(running, "k", "later"), store.ErrFailed)
	must(t, running.Close())
	for _, site := range []*site{at, elsewhere} {
		st := site.open(t)
		must(t, has(st, "k", "old"))
		if st.Intact() {
			t.Error("a store that has lost a commit is whole")
		}
	}
}
