package history

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/access/auth"
	"github.com/dsvault/dsv/internal/base/lists"
	"github.com/dsvault/dsv/internal/protocol/attachment"
)

func at(second int64) dsv.Time { return dsv.TimeOf(second * dsv.MicrosPerSecond) }

// twoVersions returns a secret that was created at 10 and updated at 20.
func twoVersions() Secret {
	path, _ := dsv.ParsePath("app", "K")
	return Secret{Path: path, Allows: auth.AllVerbs.Has, Versions: []dsv.Version{
		{Version: 1, State: dsv.VersionPast, Intervals: []dsv.Interval{{From: at(10), To: at(20)}}},
		{Version: 2, State: dsv.VersionCurrent, Intervals: []dsv.Interval{{From: at(20)}}},
	}}
}

func attach(s *Secret) {
	s.Path, _ = dsv.ParsePath("records/app", "K")
	s.Labels = attachment.Under("records").Labels
}

func deleteAt30(s *Secret) {
	s.Versions[1].State = dsv.VersionPast
	s.Versions[1].Intervals[0].To = at(30)
}

func expireAt30(s *Secret) {
	deleteAt30(s)
	s.Versions[1].Expires = at(30)
}

func importAt40(s *Secret) {
	s.Versions[0].ImportedAt = at(40)
	s.Versions[1].ImportedAt = at(41)
}

func TestSteps(t *testing.T) {
	nothing := func(*Secret) {}
	withTTL := func(old int64) func(*Secret) {
		return func(s *Secret) {
			s.Limits.TTLSeconds = 500
			s.Versions[0].Expires = at(old)
			s.Versions[1].Expires = at(520)
		}
	}
	withExpiry := func(amended int64) func(*Secret) {
		return func(s *Secret) {
			s.Versions[1].Expires = at(200)
			s.Amended = at(amended).Time
		}
	}
	undeleteToExpire := func(s *Secret) {
		s.Versions[1].Intervals = []dsv.Interval{{From: at(20), To: at(30)}, {From: at(40)}}
		s.Versions[1].Expires = at(200)
	}
	// Version i ends early, and an undelete gives it a time to live.
	undeleteWithTTL := func(i int, deletedBy string, ttl int64) func(*Secret) {
		return func(s *Secret) {
			v := &s.Versions[i]
			from := v.Intervals[0].From.Unix()
			undeleted := dsv.Time{Time: at(from + 8).Add(time.Millisecond)}
			v.Intervals = []dsv.Interval{{From: at(from), To: at(from + 7), DeletedBy: deletedBy}, {From: undeleted, To: at(from + 10)}}
			v.Expires = dsv.Time{Time: undeleted.Add(time.Duration(ttl) * time.Second)}
			v.State = dsv.VersionPast
		}
	}
	for name, tt := range map[string]struct {
		at     int64
		change func(*Secret)
		want   string
	}{
		"as it was":            {20, nothing, ""},
		"updated":              {19, nothing, "restore update compare"},
		"created":              {9, nothing, "delete delete"},
		"deleted":              {25, deleteAt30, "undelete undelete"},
		"updated and deleted":  {15, deleteAt30, "restore create"},
		"created and deleted":  {5, deleteAt30, ""},
		"has expired since":    {25, expireAt30, "blocked expired"},
		"would have expired":   {15, func(s *Secret) { s.Versions[0].Expires = at(99) }, "blocked expired"},
		"will expire":          {15, func(s *Secret) { s.Versions[0].Expires = at(200) }, "restore update expires"},
		"expires by a limit":   {15, withTTL(510), "restore update compare"},
		"cut short by a limit": {15, withTTL(900), "restore update compare expires"},
		"got an expiry":        {25, withExpiry(30), "skip expiry"},
		"had that expiry":      {35, withExpiry(30), ""},
		"undeleted to expire":  {25, undeleteToExpire, "skip expiry"},
		"expires since":        {15, undeleteWithTTL(0, "ann", 500), "restore update compare"},
		"expired by it":        {15, undeleteWithTTL(0, "ann", 50), "restore update compare"},
		"deleted with it":      {25, undeleteWithTTL(1, "ann", 500), "restore create"},
		"expired before":       {15, undeleteWithTTL(0, "", 500), "restore update expires"},
		"expired so then":      {19, undeleteWithTTL(0, "ann", 500), "restore update expires"},
		"lost its fields":      {15, func(s *Secret) { s.Versions[0].JSON = true }, "restore update"},
		"stolen":               {15, func(s *Secret) { s.Versions[0].Stolen = true }, "blocked stolen"},
		"hidden":               {15, func(s *Secret) { s.Versions[0].DeletedAt = at(50) }, "blocked hidden"},
		"not readable":         {15, func(s *Secret) { s.Allows = (auth.AllVerbs &^ auth.Read).Has }, "blocked denied"},
		"without history":      {25, func(s *Secret) { s.Allows = auth.List.Has }, "blocked denied"},
		"imported since":       {25, importAt40, "blocked imported"},
		"imported before":      {45, importAt40, ""},
		"synced":               {15, func(s *Secret) { s.Synced = true }, "blocked imported"},
		"one version":          {15, func(s *Secret) { s.Limits.MaxVersions = 1 }, "blocked max_versions"},
		"one version, locked":  {15, func(s *Secret) { s.Limits = dsv.Limits{MaxVersions: 1, NoDestroy: true} }, "restore update compare"},
		"a rotation's record":  {15, attach, "skip rotated"},
		"an unattached record": {15, func(s *Secret) { s.Path, _ = dsv.ParsePath("rotation/app", "K") }, "skip rotated"},
	} {
		s := twoVersions()
		tt.change(&s)
		step, differs := Rollback{At: at(tt.at).Time, Now: at(100).Time}.Step(s)
		got := fmt.Sprint(step.Action, " ", step.Reason)
		if step.Op != nil {
			got += string(step.Op.Kind)
		}
		if step.Compare {
			got += " compare"
		}
		if step.Op != nil && !step.Op.Expires.IsZero() {
			got += " expires"
		}
		if strings.TrimSpace(got) != tt.want || differs != (tt.want != "") {
			t.Errorf("%s: %q, want %q", name, got, tt.want)
		}
	}
}

func TestAnExpiryThatMayBeNewIsNamed(t *testing.T) {
	s := twoVersions()
	s.Versions[0].Expires = at(200)
	for amended, warns := range map[int64]bool{12: false, 18: true} {
		s.Amended = at(amended).Time
		step, _ := Rollback{At: at(15).Time, Now: at(100).Time}.Step(s)
		if step.Op.Expires != at(200) || strings.Contains(step.Detail, "may have been set since") != warns {
			t.Errorf("amended at %d: %+v", amended, step)
		}
	}
}

func TestChanges(t *testing.T) {
	for want, change := range map[string]func(*Secret){
		"deleted updated created": deleteAt30,
		"updated created":         expireAt30,
		"imported":                importAt40,
		"hidden updated created":  func(s *Secret) { s.Versions[0].DeletedAt = at(50) },
		"destroyed updated created": func(s *Secret) {
			deleteAt30(s)
			s.Versions[0].DestroyedAt = at(30)
			s.Versions[1].DestroyedAt = at(30)
		},
	} {
		s := twoVersions()
		change(&s)
		if got := strings.Join(lists.Map(Changes("K", s.Versions), func(c Change) string { return string(c.Action) }), " "); got != want {
			t.Errorf("%s, want %s", got, want)
		}
		if _, isDeleted := DeletionOf(s.Path, s.Versions); isDeleted != strings.HasPrefix(want, "deleted") {
			t.Errorf("%s: a deletion is %v", want, isDeleted)
		}
	}
}

func TestASecretThatExpiredAfterItsDeleteStays(t *testing.T) {
	s := twoVersions()
	deleteAt30(&s)
	s.Versions[1].Expires = at(50)
	d, _ := DeletionOf(s.Path, s.Versions)
	if early := d.Step(at(49).Time); early.Op == nil || early.Op.Expires != at(50) {
		t.Errorf("before the expiry: %+v", early)
	}
	if late := d.Step(at(50).Time); late.Op != nil || late.Reason != dsv.ObstacleExpired {
		t.Errorf("at the expiry: %+v", late)
	}
}

func by(author, key string, second int64) Change {
	return Change{KeyChange: dsv.KeyChange{Key: key}, At: at(second), Author: author}
}

func TestWhatBelongsTogether(t *testing.T) {
	changes := []Change{by("ann", "A", 1), by("ann", "C", 9), by("ann", "B", 10), by("ann", "C", 11), by("ann", "D", 13), by("bob", "E", 14), by("ann", "F", 15)}
	var page Page
	page.Add(changes...)
	entries, next := page.Entries()
	keys := lists.Map(entries, func(e dsv.HistoryEntry) []string {
		return lists.Map(e.Changes, func(c dsv.KeyChange) string { return c.Key })
	})
	if got := fmt.Sprint(keys); got != "[[F] [E] [C D] [B C] [A]]" || !next.IsZero() {
		t.Errorf("entries %s, next %v", got, next)
	}
	run := NewestBurst(lists.Map(changes, func(c Change) Deletion { return Deletion{Change: c} }))
	if got := fmt.Sprint(lists.Map(run, func(d Deletion) string { return d.Key })); got != "[F D C B C]" {
		t.Errorf("the newest run is %s", got)
	}
}

func TestPagesHaveEachChangeOnce(t *testing.T) {
	r := rand.New(rand.NewPCG(1, 1))
	for _, authors := range []int{1, 3} {
		var all []Change
		for i := range 2*MaxChanges + 100 {
			all = append(all, by(fmt.Sprint(r.IntN(authors)), fmt.Sprint(i), 1+r.Int64N(300)))
		}
		var keys []string
		o := dsv.HistoryOptions{Limit: 200}
		for more := true; more; more = !o.Before.IsZero() {
			page := Page{Options: o}
			page.Add(all...)
			entries, next := page.Entries()
			if len(page.changes) > MaxChanges+100 {
				t.Fatalf("a page keeps %d changes", len(page.changes))
			}
			for _, e := range entries {
				keys = append(keys, lists.Map(e.Changes, func(c dsv.KeyChange) string { return c.Key })...)
			}
			o.Before = next.Time
		}
		slices.Sort(keys)
		if len(keys) != len(all) || len(slices.Compact(keys)) != len(all) {
			t.Errorf("%d authors: the pages have %d of %d changes, or one twice", authors, len(keys), len(all))
		}
	}
}
