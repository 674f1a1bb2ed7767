package audit

import (
	"cmp"
	"slices"
	"sync"

	"github.com/dsvault/dsv/internal/audit/auditpb"
	"github.com/dsvault/dsv/internal/wire"
)

const (
	// unrecordedFile has Bounds with only the periods.
	unrecordedFile = "unrecorded"
	// maxPeriods bounds the periods of one chain. Beyond it, the oldest ones become one.
	maxPeriods = 64
)

// unrecorded has the periods in which this node served requests that it could not record. They are part of the bounds
// of its chain, so another member has them even if this node ends before its disk works again.
type unrecorded struct {
	mu      sync.Mutex
	periods []*auditpb.Period // is replaced, and never changed
	unsaved bool
}

func (u *unrecorded) add(periods ...*auditpb.Period) {
	u.mu.Lock()
	defer u.mu.Unlock()
	u.periods = JoinPeriods(u.periods, periods)
	u.unsaved = len(u.periods) > 0
}

func (u *unrecorded) all() []*auditpb.Period {
	u.mu.Lock()
	defer u.mu.Unlock()
	return u.periods
}

// takeUnsaved returns all periods if some have changed since the last call, and otherwise none.
func (u *unrecorded) takeUnsaved() []*auditpb.Period {
	u.mu.Lock()
	defer u.mu.Unlock()
	if !u.unsaved {
		return nil
	}
	u.unsaved = false
	return u.periods
}

// JoinPeriods returns new periods that cover those of both lists, the oldest first. Periods that are less than a minute
// apart become one.
func JoinPeriods(a, b []*auditpb.Period) (joined []*auditpb.Period) {
	all := slices.Concat(a, b)
	slices.SortFunc(all, func(x, y *auditpb.Period) int { return cmp.Compare(x.From, y.From) })
	for _, p := range all {
		if last := len(joined) - 1; last >= 0 && p.From-joined[last].Until < Minute {
			joined[last].Until = max(joined[last].Until, p.Until)
		} else {
			joined = append(joined, &auditpb.Period{From: p.From, Until: p.Until})
		}
	}
	if surplus := len(joined) - maxPeriods; surplus > 0 {
		joined[surplus].From = joined[0].From
		joined = joined[surplus:]
	}
	return joined
}

func (l *Log) loadUnrecorded() error {
	content, err := l.loadSealed(unrecordedFile, l.keys.all()...)
	if err != nil {
		return err
	}
	stored := new(auditpb.Bounds)
	_ = wire.Unmarshal(content, stored, 0) // This node has sealed it.
	l.unrecorded.add(stored.Unrecorded...)
	return nil
}

// saveUnrecorded leaves a failure to the next call.
func (l *Log) saveUnrecorded() {
	if !l.takesCopies() {
		return
	}
	periods := l.unrecorded.takeUnsaved()
	if periods == nil {
		return
	}
	if l.storeSealed(unrecordedFile, l.keys.all()[0], wire.Marshal(&auditpb.Bounds{Unrecorded: periods})) != nil {
		l.unrecorded.add(periods...)
	}
}
