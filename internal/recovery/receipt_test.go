package recovery_test

import (
	"testing"
	"time"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/meta"
	"github.com/dsvault/dsv/internal/recovery"
	"github.com/dsvault/dsv/internal/store/state"
)

// The old name lies in partition 0, and its copy is complete at offset 15 of partition 1, which has other holders.
func TestASetNeedsTheCopiesOfMovedSecrets(t *testing.T) {
	var conf meta.Config
	conf.Q = dsv.Quorum{N: 2, K: 2, W: 2}
	conf.Members = []dsv.NodeID{"n1", "n2", "n3"}
	conf.Holders = append(conf.Holders, conf.Members[:2], conf.Members[1:])
	at := func(n, needed int64) recovery.CompleteBackup {
		coverage := state.EncodeCoverage(state.Coverage{Offset: n}, state.Coverage{Offset: n, Needed: needed})
		return recovery.CompleteBackup{Time: time.Unix(n, 0), Coverage: coverage}
	}
	for early, isSet := range map[dsv.NodeID]bool{"n2": true, "n1": true, "n3": false} {
		backups := map[dsv.NodeID]recovery.CompleteBackup{"n1": at(20, 15), "n2": at(20, 15), "n3": at(20, 15)}
		backups[early] = at(10, 0)
		if until := recovery.RestorableUntil(backups, conf, time.Time{}); until.IsZero() == isSet {
			t.Errorf("with %s from before the move: until %v", early, until)
		}
	}
}

func TestASetNeedsTheShardsOfOneSnapshot(t *testing.T) {
	var conf meta.Config
	conf.Q = dsv.Quorum{N: 3, K: 2, W: 3}
	conf.Members = []dsv.NodeID{"n1", "n2", "n3"}
	conf.Holders = append(conf.Holders, conf.Members)
	minute := func(n int64) time.Time { return time.Unix(60*n, 0) }
	// The backup of minute n has read up to offset n.
	at := func(n int64, gaps ...state.Gap) recovery.CompleteBackup {
		return recovery.CompleteBackup{Time: minute(n), Coverage: state.EncodeCoverage(state.Coverage{Offset: n, Gaps: gaps})}
	}
	old := func(n int64) recovery.CompleteBackup { return recovery.CompleteBackup{Time: minute(n)} }
	type set = map[dsv.NodeID]recovery.CompleteBackup
	for name, c := range map[string]struct {
		backups        set
		lastTrim, want time.Time
	}{
		"all is kept":             {set{"n1": at(10), "n2": at(20)}, minute(15), minute(10)},
		"evicted since":           {set{"n1": at(10), "n2": at(90, state.Gap{To: 11})}, minute(11), time.Time{}},
		"evicted before":          {set{"n1": at(10), "n2": at(90, state.Gap{To: 10})}, minute(10), minute(10)},
		"a gap between them":      {set{"n1": at(10), "n2": at(20, state.Gap{From: 11, To: 15})}, minute(15), minute(10)},
		"only the older two":      {set{"n1": at(10), "n2": at(20), "n3": at(90, state.Gap{To: 30})}, minute(30), minute(10)},
		"an old release, no trim": {set{"n1": at(10), "n2": old(20)}, minute(5), minute(10)},
		"an old release, a trim":  {set{"n1": at(10), "n2": old(20)}, minute(15), time.Time{}},
		"enough without that one": {set{"n1": at(10), "n2": old(20), "n3": at(30)}, minute(25), minute(10)},
	} {
		if got := recovery.RestorableUntil(c.backups, conf, c.lastTrim); !got.Equal(c.want) {
			t.Errorf("%s: until %v, want %v", name, got, c.want)
		}
	}
}
