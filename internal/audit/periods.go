package audit

import (
	"cmp"
	"slices"
	"sync"

	"github.com/dsvault/dsv/internal/audit/auditpb"
	"github.com/dsvault/dsv/internal/protocol/wire"
)

const (
	// periodsFile stores an auditpb.Bounds in which only the periods are set.
	periodsFile = "unrecorded"
	// maxPeriods bounds the periods of one chain. Beyond it, the oldest ones are merged.
	maxPeriods = 64
)

// periodList has periods for which this node lacks records. They are sent with the bounds of its chain, so another
// member has them even if this node dies before it can save them.
type periodList struct {
	mu      sync.Mutex
	list    []*auditpb.Period // is replaced, and never changed
	unsaved bool
}

func (p *periodList) add(more ...*auditpb.Period) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.list = JoinPeriods(p.list, more)
	p.unsaved = len(p.list) > 0
}

func (p *periodList) all() []*auditpb.Period {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.list
}

// takeUnsaved reports whether the periods have changed since the last call.
func (p *periodList) takeUnsaved() bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	unsaved := p.unsaved
	p.unsaved = false
	return unsaved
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

func (l *Log) loadPeriods() error {
	content, err := l.loadSealed(periodsFile, l.keys.all()...)
	if err != nil {
		return err
	}
	stored := new(auditpb.Bounds)
	_ = wire.Unmarshal(content, stored, 0) // This node has sealed it.
	l.addPeriods(stored)
	return nil
}

// savePeriods writes the periods to their file if they have changed. After a failure, the next call tries again.
func (l *Log) savePeriods() {
	if !l.acceptsCopies() {
		return
	}
	unrecorded, rolledBack := l.unrecorded.takeUnsaved(), l.rolledBack.takeUnsaved()
	if !unrecorded && !rolledBack {
		return
	}
	bounds := l.periodsAsBounds()
	if l.storeSealed(periodsFile, l.keys.all()[0], wire.Marshal(bounds)) != nil {
		l.addPeriods(bounds)
	}
}

func (l *Log) periodsAsBounds() *auditpb.Bounds {
	return &auditpb.Bounds{Unrecorded: l.unrecorded.all(), RolledBack: l.rolledBack.all()}
}

func (l *Log) addPeriods(bounds *auditpb.Bounds) {
	l.unrecorded.add(bounds.Unrecorded...)
	l.rolledBack.add(bounds.RolledBack...)
}
