package sim

import (
	"bytes"
	"fmt"
	"math/rand/v2"
	"slices"
	"sync"
	"syscall"
	"time"

	"github.com/dsvault/dsv/internal/operator/rebuild"
	"github.com/dsvault/dsv/tests/kit/faults"
)

// moreFaults come beside the others in make sim, in a schedule of their own. Those of clocks and disks need its build.
var moreFaults = []fault{
	{"node's clock steps", 4, (*run).stepNodeClock},
	{"power cut", 3, (*run).cutPower},
	{"power cut at a call on a file, or crash at a commit", 3, (*run).cutPowerAtCall},
	{"no descriptor, or no room for a file", 3, (*run).refuseFiles},
	{"slow disk", 2, (*run).slowDisk},
	{"disk hangs", 1, (*run).hangDisk},
	{"disk fails", 1, (*run).failDisk},
	{"disk full", 2, (*run).fillDisk},
	{"fetches fail", 1, (*run).failFetches},
	{"topics hidden", 2, (*run).hideTopicsAWhile},
}

// usualSync is how long a sync takes at most, in a run with moreFaults.
const usualSync = 5 * time.Millisecond

// planMoreFaults has them come while time passes.
func (r *run) planMoreFaults() {
	for _, s := range r.nodes {
		s.slowest = usualSync
	}
	var at time.Duration
	for _, s := range schedule(r.random(3), *length, moreFaults) {
		at += s.pause
		r.after(at, func() {
			if !r.healing {
				r.do(s)
			}
		})
	}
}

// stepNodeClock sets a wall clock wrong. After a step of more than a minute it is set right in a while.
func (r *run) stepNodeClock(rnd *rand.Rand) string {
	s, d := pick(rnd, r.nodes), aWhile(rnd)
	if s.skew = aStep(rnd); s.skew.Abs() <= time.Minute {
		return fmt.Sprint(s.id, " is ", s.skew, " ahead")
	}
	r.after(d, func() { s.skew = 0 })
	return fmt.Sprint(s.id, " is ", s.skew, " ahead for ", d)
}

func (r *run) cutPower(rnd *rand.Rand) (what string) {
	some := r.someRunning(rnd)
	r.kill(true, some...)
	for _, s := range some {
		what += r.afterPowerCut(s, rnd)
	}
	return what
}

func (r *run) afterPowerCut(s *slot, rnd *rand.Rand) string {
	lost := r.loseUnsynced(s, rnd)
	if lost > 0 {
		r.done.add("(disk loses what was not synced)")
	}
	hit := r.loseChanges(&s.files, rnd)
	if hit > 0 {
		r.done.add("(disk loses names or bytes of other files)")
	}
	return fmt.Sprint(r.startLater(s, rnd), "without ", lost, " bytes and ", hit, " changes ")
}

// cutPowerAtCall waits for one of a node's next calls on its files. So the cut comes within a flush, a merge or a start.
// Each third time it waits for a commit of the store instead, and only the process ends.
func (r *run) cutPowerAtCall(rnd *rand.Rand) string {
	s := pick(rnd, r.nodes)
	if s.freezeIn > 0 || r.calm {
		return ""
	}
	s.freezeIn = 1 + rnd.IntN(pick(rnd, []int{10, 40}))
	s.atCommit = rnd.IntN(3) == 0
	r.when(func() bool { return r.healing || s.freezeIn <= 0 }, func() {
		if s.freezeIn = 0; s.isFrozen() && s.get() != nil && !s.fails && slices.Contains(r.nodes, s) {
			if r.kill(true, s); s.atCommit {
				r.say("crash after a commit: %s", r.startLater(s, rnd))
				r.done.add("(crash right after a commit)")
				return
			}
			r.say("the power is cut: %s", r.afterPowerCut(s, rnd))
			r.done.add("(power is cut within a call on a file)")
		}
	})
	return fmt.Sprint(s.id, " in ", s.freezeIn, " calls")
}

// refuseFiles takes the descriptors or the room away, without a warning, and often from all nodes at once.
// If only some calls fail, a node gets further, and the fault lasts longer.
func (r *run) refuseFiles(rnd *rand.Rand) (what string) {
	if r.calm {
		return ""
	}
	why, oneIn := pick(rnd, []syscall.Errno{syscall.EMFILE, syscall.ENOSPC}), pick(rnd, []int{1, 5, 10})
	d := min(aWhile(rnd)*time.Duration(oneIn)/4, 30*time.Second)
	for range pick(rnd, []int{1, 1, 2, 20}) {
		if s := pick(rnd, r.nodes); time.Now().After(s.until) {
			s.refusal, s.oneIn, s.until = why, oneIn, time.Now().Add(d)
			what += string(s.id) + " "
		}
	}
	r.when(func() bool { return !slices.ContainsFunc(r.nodes, func(s *slot) bool { return s.refuses(why) }) }, func() {})
	return fmt.Sprint(what, "get \"", why, "\" at one call in ", oneIn, " for ", d)
}

func (r *run) slowDisk(rnd *rand.Rand) string {
	s, d := pick(rnd, r.nodes), aWhile(rnd)
	s.slowest = time.Duration(20+rnd.IntN(pick(rnd, []int{200, 2000}))) * time.Millisecond
	r.after(d, func() { s.slowest = usualSync })
	return fmt.Sprint(s.id, " up to ", s.slowest, " for ", d)
}

func (r *run) hangDisk(rnd *rand.Rand) string {
	s, d := pick(rnd, r.nodes), aWhile(rnd)
	s.hangs = true
	r.after(d, func() { s.hangs = false })
	return fmt.Sprint(s.id, " for ", d)
}

// failDisk lets each sync of a node fail. In a while the machine restarts. If the node has ended by then, Badger has kept all that it had.
func (r *run) failDisk(rnd *rand.Rand) string {
	s, d := r.running(rnd), aWhile(rnd)
	if s == nil {
		return ""
	}
	s.fails = true
	r.after(d, func() {
		if s.get() != nil && slices.Contains(r.nodes, s) { // else another process may have its address
			r.kill(true, s)
		}
		if s.fails = false; slices.Contains(r.nodes, s) {
			r.say("the failed disk works again: %s", r.afterPowerCut(s, rnd))
		}
	})
	return fmt.Sprint(s.id, " for ", d)
}

func (r *run) fillDisk(rnd *rand.Rand) (what string) {
	d := aWhile(rnd)
	for range pick(rnd, []int{1, 1, 1, 2, 20}) {
		if s := pick(rnd, r.nodes); !s.full {
			s.full, r.fullDisks = true, r.fullDisks+1
			r.after(d, func() { s.full, r.fullDisks, r.fullAt = false, r.fullDisks-1, time.Now() })
			what += string(s.id) + " "
		}
	}
	return fmt.Sprint(what, "for ", d)
}

func (r *run) failFetches(rnd *rand.Rand) string {
	err, d := pick(rnd, faults.FetchErrors), aWhile(rnd)/4
	r.after(d, faults.FailFetches(r.broker, err))
	return fmt.Sprint(err.Message, " for ", d)
}

// hideTopicsAWhile has Kafka know no topic, and then show the same ones again. The operator may take them for
// deleted, and begin a rebuild. That must lose nothing, whenever they show.
func (r *run) hideTopicsAWhile(rnd *rand.Rand) string {
	d := aWhile(rnd)
	if r.command || !r.allWell() || rnd.IntN(3) == 0 {
		r.after(d, faults.HideTopics(r.broker))
		return fmt.Sprint("for ", d)
	}
	d += 6 * time.Second
	show := sync.OnceFunc(faults.HideTopic(r.broker, r.topics()...))
	if r.after(d, show); rnd.IntN(3) > 0 { // the worst time
		from := r.story.b.Len()
		r.when(func() bool {
			return r.healing || bytes.Contains(r.story.b.Bytes()[from:], []byte("has its state ready"))
		}, show)
	}
	r.calm = true
	r.rebuild(rnd, rebuild.Options{}, func() { r.calm = false })
	r.done.add("(rebuild of hidden topics)")
	return fmt.Sprint("for at most ", d, ", and the operator makes the log anew")
}
