package node

import (
	"strings"
	"testing"
	"time"

	"github.com/dsvault/dsv"
)

func TestWhenABackupIsDue(t *testing.T) {
	began := time.Date(2020, 3, 1, 2, 0, 1, 0, time.UTC)
	stored := began.Add(20 * time.Minute)
	otherAt := func(at time.Time) func(*backupFacts) {
		return func(f *backupFacts) { f.cluster.Newest = map[dsv.NodeID]time.Time{"n2": at} }
	}
	for name, c := range map[string]struct {
		after  time.Duration
		change func(*backupFacts)
		want   string
	}{
		"just before the next night":  {day - 2*time.Second, func(*backupFacts) {}, ""},
		"the next night":              {day - time.Second, func(*backupFacts) {}, "daily"},
		"a new disk":                  {time.Hour, func(f *backupFacts) { f.own = storedBackup{} }, "no complete backup"},
		"a change":                    {time.Hour, func(f *backupFacts) { f.outdated = true }, "have changed"},
		"a new place":                 {time.Hour, func(f *backupFacts) { f.newestFile = time.Time{} }, "lacks"},
		"no set":                      {time.Hour, func(f *backupFacts) { f.cluster.NoSet = true }, "do not fit"},
		"n2 has followed a long one":  {time.Hour, otherAt(stored.Add(time.Minute)), ""},
		"n2 has begun another round":  {time.Hour, otherAt(stored.Add(30 * time.Minute)), "n2 has a newer"},
		"n2 has dated one in advance": {time.Hour, otherAt(time.Now().Add(day)), ""},
	} {
		f := backupFacts{own: storedBackup{Micros: began.UnixMicro(), StoredMicros: stored.UnixMicro()}, newestFile: began}
		c.change(&f)
		if got := f.reason(began.Add(c.after)); !strings.Contains(got, c.want) || (got == "") != (c.want == "") {
			t.Errorf("%s: got %q, want %q", name, got, c.want)
		}
	}
}

func TestAJobThatAlwaysNeedsABackupGetsFew(t *testing.T) {
	for inSync, want := range map[bool]int{true: 35, false: 3} {
		var s backupSchedule
		got := 0
		start := time.Now()
		for since := time.Duration(0); since < day; since += time.Minute {
			if s.admit(start.Add(since), true, inSync) {
				got++
			}
		}
		if got != want {
			t.Errorf("in sync %v: %d backups in a day, want %d", inSync, got, want)
		}
	}
}
