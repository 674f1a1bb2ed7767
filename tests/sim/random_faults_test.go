package sim

import (
	"fmt"
	"math/rand/v2"
	"os"
	"slices"
	"time"

	"github.com/dsvault/dsv/internal/operator/rebuild"
	"github.com/dsvault/dsv/tests/kit/faults"
	"github.com/dsvault/dsv/tests/kit/overlay/exact"
)

// fault is one thing that can go wrong. do returns what it did, or "" if this is not the time for it.
type fault struct {
	name   string
	weight int
	do     func(*run, *rand.Rand) string
}

var allFaults = []fault{
	{"cut off", 3, (*run).cutOff},
	{"cut links", 3, (*run).cutLinks},
	{"cut from the log", 4, (*run).cutFromLog},
	{"slow link", 3, (*run).slowLink},
	{"reset connections", 2, (*run).resetConnections},
	{"crash", 4, (*run).crashSome},
	{"stop", 2, (*run).stopOne},
	{"lost directory", 3, (*run).loseDirectory},
	{"lost directory whose process goes on", 3, (*run).replaceRunning},
	{"old copy put back", 2, (*run).oldCopy},
	{"produce times out and lands", 2, (*run).loseAcks},
	{"produce fails", 1, (*run).failProduce},
	{"broker full", 1, (*run).fillBroker},
	{"broker restarts", 1, (*run).restartBroker},
	{"broker's clock steps", 2, (*run).stepClock},
	{"member replaced", 4, (*run).replaceMember},
	{"member gone", 2, (*run).loseMember},
	{"member added or removed", 3, (*run).addOrRemove},
	{"log closed and rebuilt", 2, (*run).closeLog},
	{"log deleted and rebuilt", 2, (*run).deleteLog},
}

// step is a fault after a pause. Its stream gives all that it draws.
type step struct {
	fault
	pause  time.Duration
	stream uint64
}

// schedule draws the faults of a run. A run leaves out some kinds, so that the others meet more often.
func schedule(rnd *rand.Rand, length time.Duration, kinds []fault) (steps []step) {
	var urn []fault
	for len(urn) == 0 {
		for _, f := range kinds {
			if rnd.IntN(3) > 0 {
				urn = append(urn, slices.Repeat([]fault{f}, f.weight)...)
			}
		}
	}
	longest := pick(rnd, []time.Duration{4 * time.Second, 8 * time.Second, 12 * time.Second})
	for length > 0 {
		s := step{pick(rnd, urn), time.Duration(rnd.Int64N(int64(longest))), rnd.Uint64()}
		steps, length = append(steps, s), length-s.pause
	}
	return steps
}

// randomFaults plays the schedule of the seed.
func (r *run) randomFaults() {
	leaders := r.random(2)
	if exact.Enabled && *focus == "" && r.random(4).IntN(3) > 0 {
		r.planMoreFaults()
	}
	if rnd := r.random(6); *focus == "" && rnd.IntN(3) == 0 {
		r.do(step{fault: fault{name: "packets lost, doubled and reordered", do: (*run).unrulyPackets}, stream: rnd.Uint64()})
	}
	for _, s := range schedule(r.random(1), *length, r.kindsOfFaults()) {
		if r.brokers > 1 {
			r.after(aWhile(leaders), r.moveLeaders)
		}
		r.pass(s.pause)
		r.do(s)
	}
}

// kindsOfFaults returns allFaults, or the one that -fault names.
func (r *run) kindsOfFaults() []fault {
	if *focus == "" {
		return allFaults
	}
	known := allFaults
	if exact.Enabled {
		known = slices.Concat(allFaults, moreFaults)
	}
	var names []string
	for _, f := range known {
		if f.name == *focus {
			return []fault{f}
		}
		names = append(names, f.name)
	}
	r.t.Fatalf("-fault %q is none of %q", *focus, names)
	return nil
}

func (r *run) do(s step) {
	if what := s.do(r, r.random(s.stream)); what != "" {
		r.say("%s: %s", s.name, what)
		r.done.add(s.name)
	}
}

// aWhile is how long a fault lasts. Some outlast a transaction, and the records in the log.
func aWhile(rnd *rand.Rand) time.Duration {
	return time.Duration(1+rnd.IntN(pick(rnd, []int{1000, 5000, 5000, 15_000, 40_000}))) * time.Millisecond
}

// wire gives the links of a node their usual delays.
func (r *run) wire(s *slot, rnd *rand.Rand) {
	for _, to := range r.nodes {
		r.delay(s.host, to.host, 4*time.Millisecond, rnd)
		r.delay(to.host, s.host, 4*time.Millisecond, rnd)
	}
	r.delay(s.logHost, brokerHost, 3*time.Millisecond, rnd)
	r.delay(brokerHost, s.logHost, pick(rnd, []time.Duration{2, 5, 40})*time.Millisecond, rnd)
}

func (r *run) delay(from, to string, most time.Duration, rnd *rand.Rand) {
	own := rand.New(rand.NewPCG(rnd.Uint64(), 0))
	if from != to {
		r.net.Delay(from, to, func() time.Duration { return time.Duration(own.Int64N(int64(most))) })
	}
}

// cut stops one direction for a while.
func (r *run) cut(from, to string, d time.Duration) {
	if from != to {
		r.net.Cut(from, to)
		r.after(d, func() { r.net.Heal(from, to) })
	}
}

func (r *run) cutOff(rnd *rand.Rand) string {
	s, d := pick(rnd, r.nodes), aWhile(rnd)
	if rnd.IntN(4) == 0 {
		d = 45 * time.Second // so long that its gossip takes the others for dead
	}
	for _, o := range r.nodes {
		r.cut(s.host, o.host, d)
		r.cut(o.host, s.host, d)
	}
	r.cut(s.logHost, brokerHost, d)
	r.cut(brokerHost, s.logHost, d)
	return fmt.Sprint(s.id, " for ", d)
}

func (r *run) cutLinks(rnd *rand.Rand) (what string) {
	d := aWhile(rnd)
	for range 1 + rnd.IntN(4) {
		a, b := pick(rnd, r.nodes), pick(rnd, r.nodes)
		r.cut(a.host, b.host, d)
		what += fmt.Sprint(a.id, ">", b.id, " ")
	}
	return fmt.Sprint(what, "for ", d)
}

// cutFromLog keeps records from a node. Half the time its own still land.
func (r *run) cutFromLog(rnd *rand.Rand) string {
	s, d, both := pick(rnd, r.nodes), aWhile(rnd), rnd.IntN(2) == 0
	if r.cut(brokerHost, s.logHost, d); both {
		r.cut(s.logHost, brokerHost, d)
	}
	return fmt.Sprint(s.id, " for ", d, ", both ways ", both)
}

func (r *run) slowLink(rnd *rand.Rand) string {
	s, d, most := pick(rnd, r.nodes), aWhile(rnd), time.Duration(50+rnd.IntN(1500))*time.Millisecond
	r.after(d, func() { r.wire(s, rnd) })
	if rnd.IntN(2) == 0 {
		r.delay(brokerHost, s.logHost, most, rnd)
		return fmt.Sprint("log>", s.id, " up to ", most, " for ", d)
	}
	for _, o := range r.nodes {
		r.delay(o.host, s.host, most, rnd)
	}
	return fmt.Sprint("nodes>", s.id, " up to ", most, " for ", d)
}

// unrulyPackets hits gossip, until all faults end.
func (r *run) unrulyPackets(rnd *rand.Rand) string {
	most := pick(rnd, []time.Duration{100 * time.Millisecond, time.Second, 5 * time.Second})
	r.net.DisturbPackets(most)
	r.when(func() bool { return r.healing }, func() { r.net.DisturbPackets(0) })
	return fmt.Sprint("up to ", most, " late")
}

// resetConnections loses what is under way.
func (r *run) resetConnections(rnd *rand.Rand) string {
	s := pick(rnd, r.nodes)
	for _, o := range r.nodes {
		r.net.Reset(s.host, o.host)
	}
	r.net.Reset(s.logHost, brokerHost)
	return string(s.id)
}

// running draws a node that runs and may be ended; nil if it meets another.
func (r *run) running(rnd *rand.Rand) *slot {
	if s := pick(rnd, r.nodes); s.get() != nil && !r.calm && !s.fails {
		return s
	}
	return nil
}

// startLater starts a node in a while, unless it was removed by then.
func (r *run) startLater(s *slot, rnd *rand.Rand) string { return r.startAfter(s, aWhile(rnd)) }

func (r *run) startAfter(s *slot, d time.Duration) string {
	r.after(d, func() {
		if slices.Contains(r.nodes, s) {
			r.boot(s, false)
		}
	})
	return fmt.Sprint(s.id, " for ", d, " ")
}

func (r *run) someRunning(rnd *rand.Rand) (some []*slot) {
	for range pick(rnd, []int{1, 1, 1, 1, 2, 20}) {
		if s := r.running(rnd); s != nil && !slices.Contains(some, s) {
			some = append(some, s)
		}
	}
	return some
}

func (r *run) crashSome(rnd *rand.Rand) (what string) {
	some := r.someRunning(rnd)
	inPlace := len(some) > 1 || rnd.IntN(4) > 0
	r.kill(inPlace, some...)
	for _, s := range some {
		what += r.startLater(s, rnd)
	}
	if !inPlace && what != "" {
		what += "and comes back as a copy"
	}
	return what
}

func (r *run) stopOne(rnd *rand.Rand) string {
	s := r.running(rnd)
	if s == nil || s.hangs { // it could not close its store
		return ""
	}
	if err := s.take().Close(); err != nil && !names(err, s.refused) {
		r.t.Fatal(err)
	}
	return r.startLater(s, rnd)
}

// mayLose reports whether the shards of one more node may be lost. A version has w of them and needs k, so
// the loss before must be made good first. A node's own word counts for that, as for an operator.
func (r *run) mayLose() bool { return len(r.filling) == 0 && !r.calm }

// lost notes that no more may be lost until s has its shards.
func (r *run) lost(s *slot) {
	delete(r.intact, s)
	r.filling = append(r.filling, s)
	r.when(func() bool { return r.healing || s.inSync() || !slices.Contains(r.nodes, s) }, func() {
		r.filling = slices.DeleteFunc(r.filling, func(o *slot) bool { return o == s })
	})
}

func (r *run) loseDirectory(rnd *rand.Rand) string {
	s := r.running(rnd)
	if s == nil || !r.mayLose() {
		return ""
	}
	r.kill(false, s)
	r.must(os.RemoveAll(s.data))
	r.lost(s)
	return r.startLater(s, rnd)
}

// oldCopy copies the directory of a running node, and puts that back later.
func (r *run) oldCopy(rnd *rand.Rand) string {
	s, d := r.running(rnd), aWhile(rnd)
	if s == nil {
		return ""
	}
	old := fmt.Sprint(s.data, ".", rnd.Uint64())
	r.copyData(s, old)
	r.after(d, func() {
		if s.get() != nil && !s.fails && slices.Contains(r.nodes, s) && r.mayLose() && !r.healing {
			r.kill(false, s)
			r.putBack(s, old)
			r.lost(s)
			r.say("the old copy is put back: %s", r.startLater(s, rnd))
		}
	})
	return fmt.Sprint(s.id, " in ", d)
}

// deafen keeps all records from a process, for good.
func (r *run) deafen(s *slot) {
	r.net.Delay(brokerHost, s.logHost, func() time.Duration { return 24 * time.Hour })
}

// haunt lets a process that is no member go on for a while. Clients still ask it.
func (r *run) haunt(s *slot, d time.Duration) {
	delete(r.intact, s)
	r.ghosts = append(r.ghosts, s)
	r.publish()
	r.after(d, func() {
		if n := s.take(); n != nil {
			s.off = true
			_ = n.Close()
		}
		r.ghosts = slices.DeleteFunc(r.ghosts, func(o *slot) bool { return o == s })
		r.publish()
	})
}

func (r *run) loseAcks(rnd *rand.Rand) string {
	n := 1 + rnd.IntN(20)
	faults.DropProduceAcks(r.broker, n)
	return fmt.Sprint(n, " times")
}

func (r *run) failProduce(rnd *rand.Rand) string {
	n := 1 + rnd.IntN(5)
	faults.FailProduce(r.broker, n)
	return fmt.Sprint(n, " times")
}

func (r *run) fillBroker(rnd *rand.Rand) string {
	d := aWhile(rnd)
	r.full.Store(true)
	r.after(d, func() { r.full.Store(false) })
	return fmt.Sprint("for ", d)
}

func (r *run) restartBroker(rnd *rand.Rand) string {
	d := aWhile(rnd) / 10
	r.must(r.broker.Close())
	time.Sleep(d)
	r.startBroker()
	return fmt.Sprint("after ", d)
}

// moveLeaders gives each partition a new leader epoch, and most of them another broker.
func (r *run) moveLeaders() {
	r.broker.Fake().ShufflePartitionLeaders()
	r.say("leaders move")
	r.done.add("leaders move")
}

// aStep is by how much a clock steps.
func aStep(rnd *rand.Rand) time.Duration {
	return pick(rnd, []time.Duration{time.Second, 8 * time.Second, time.Minute, 25 * time.Hour}) * pick(rnd, []time.Duration{1, -1})
}

// stepClock sets the broker's clock wrong. After a large step ahead, the operator rebuilds the log in a while.
func (r *run) stepClock(rnd *rand.Rand) string {
	d := aStep(rnd)
	r.broker.AdvanceClock(d)
	if d <= -time.Minute { // Writes wait for this.
		r.after(30*time.Second, r.broker.CorrectClock)
	}
	if d > time.Minute {
		r.after(aWhile(rnd), func() {
			if !r.command && !r.healing {
				r.rebuild(rnd, rebuild.Options{Close: true}, func() { r.done.add("(time is set back)") })
			}
		})
	}
	return fmt.Sprint("by ", d)
}
