package survival

import (
	"fmt"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/dsvault/dsv/internal/format"
	"github.com/dsvault/dsv/tests/compat/release"
	"github.com/dsvault/dsv/tests/kit/long"
)

// lines are the rows of the table.
var lines = slices.Concat(
	secretLines, moveLines, rotationLines, accessLines, delegationLines, renewalLines,
	protectedLines, endToEndLoginLines, exposedLines, clusterLines,
)

// line is one kind of state.
type line struct {
	name  string       // as the manual shows it
	kinds []string     // the records, operations, settings and rows that it stands for: see kinds_test.go
	level format.Level // that it needs, if the last release has a lower one

	only []*event // if set, the state rules out all other events, and gets a cluster of its own

	write  func(*cell)   // makes the state, in the cell's own namespace
	during func(*cell)   // if set, it is called again and again while the event happens
	read   func(*reader) // asks one node about the state
	shows  []string      // words that the answers must have, so that two wrong answers cannot pass as equal

	lost map[*event]loss // It is kept in all other events.
}

// loss is a cell that the manual admits to be lost.
type loss struct {
	page, admits string             // a page under docs, and its words
	told         string             // words that the event's commands, the line's read or ask must give
	ask          func(*cell) string // if set, it returns what a command says afterwards
}

// appliesTo reports whether the cluster that an event begins with can have the state.
func (l *line) appliesTo(e *event) bool {
	return !e.fromRelease || format.Level(release.Latest().Level).Includes(l.level)
}

// chains are the events that one cluster goes through, in order. State that was written for an earlier event must
// survive the later ones too.
func chains() map[string][]*event {
	short := map[string][]*event{
		"upgraded": {upgrade, crash, logRebuild, restore},
		"restored": {releaseRestore, newMembers},
		"new":      {newDisks, logMove, storeMove},
	}
	if long.Enabled() {
		short["all"] = []*event{upgrade, newDisks, logRebuild, crash, logMove, storeMove, restore, newMembers}
	}
	return short
}

func TestEveryStateSurvivesEveryEvent(t *testing.T) {
	long.Only(t)
	var running sync.WaitGroup
	for name, chain := range chains() { // They mostly wait, so all run at once, whatever the number of processors.
		running.Go(func() { t.Run(name, func(t *testing.T) { play(t, chain) }) })
	}
	for i, l := range lines {
		if l.only != nil {
			running.Go(func() { t.Run(l.name, func(t *testing.T) { playAlone(t, &lines[i]) }) })
		}
	}
	running.Wait()
}

func TestEveryEventIsPlayed(t *testing.T) {
	played := map[*event]bool{}
	for name, chain := range chains() {
		for i, e := range chain {
			played[e] = true
			if e.fromRelease && i > 0 {
				t.Errorf("%s needs the last release, so it must begin the chain %s", e.name, name)
			}
		}
	}
	for _, e := range events {
		if !played[e] {
			t.Errorf("no chain has the event %s", e.name)
		}
	}
}

func play(t *testing.T, chain []*event) {
	s := newSite(t, chain[0].fromRelease)
	var cells []*cell
	for round, e := range chain {
		var fresh []*cell
		for i := range lines {
			if lines[i].only == nil && lines[i].appliesTo(e) {
				fresh = append(fresh, s.write(&lines[i], fmt.Sprintf("r%d-l%d", round, i), e))
			}
		}
		if round == 0 {
			s.checkLog(!e.fromRelease)
		}
		s.happen(e, fresh)
		waitLeft := waitTimeout
		cells = slices.DeleteFunc(append(cells, fresh...), func(c *cell) bool { return !c.judge(e, &waitLeft) })
		t.Logf("%s: %d states are compared", e.name, len(cells))
	}
	s.checkRows()
}

// playAlone takes a cluster with only one state through the events that this state allows.
func playAlone(t *testing.T, l *line) {
	s := newSite(t, false)
	c := s.write(l, "alone", l.only[0])
	for _, e := range l.only {
		s.happen(e, nil)
		c.judge(e, new(waitTimeout))
	}
}

// write makes the state of a line, and keeps what all nodes answer about it.
func (s *site) write(l *line, name string, before *event) *cell {
	c := newCell(s, l, name, before)
	l.write(c)
	err := s.within(waitTimeout, func() (err error) {
		if c.before, err = c.answers(); err != nil {
			return err
		}
		for _, words := range l.shows {
			if !strings.Contains(c.before, words) {
				return fmt.Errorf("the answers lack %q:\n%s", words, c.before)
			}
		}
		return nil
	})
	if err != nil {
		s.t.Fatalf("%s, before %s: %v", l.name, before.name, err)
	}
	return c
}

// judge checks a cell after an event, and reports whether its state is still there. It asks again only while a
// node gives no verdict or the nodes differ, and all cells share the time for that.
func (c *cell) judge(e *event, waitLeft *time.Duration) (kept bool) {
	var after string
	err := c.within(max(*waitLeft, waitTimeout/20), func() (err error) {
		after, err = c.answers()
		return err
	})
	if err != nil {
		*waitLeft = 0
	}
	where := fmt.Sprintf("%s (written before %s), after %s", c.line.name, c.written.name, e.name)
	l, mayBeLost := c.line.lost[e]
	switch {
	case err != nil:
		c.t.Errorf("%s: %v", where, err)
	case !mayBeLost && after != c.before:
		c.t.Errorf("%s: the answers were\n%s\nand are\n%s", where, c.before, after)
	case mayBeLost && after == c.before:
		c.t.Errorf("%s: it is kept, and the table says that it is lost", where)
	case mayBeLost:
		said := c.said.String() + after
		if l.ask != nil {
			said += l.ask(c)
		}
		if !strings.Contains(said, l.told) {
			c.t.Errorf("%s: it is lost, and nothing says %q:\n%s", where, l.told, said)
		}
	default:
		return true
	}
	return false
}
