package sim

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"time"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/protocol/health"
	"github.com/dsvault/dsv/tests/kit/history"
)

// replaceRunning starts a node on an empty directory while its old process goes on. That one does not read
// the log any more, and neither does another node for a while, so both still believe in the old store.
// With a liar beside them a read may be old (docs/design/threats-nodes.md).
func (r *run) replaceRunning(rnd *rand.Rand) string {
	old := r.running(rnd)
	if !r.mayReplace(old) {
		return ""
	}
	switch rnd.IntN(3) {
	case 0:
		return r.corner(rnd, true)
	case 1:
		return r.cornerOutsider(rnd)
	}
	late, d := pick(rnd, r.nodes), aWhile(rnd)
	if s := r.double(rnd, old, d); late == old {
		late = s
	}
	r.cut(brokerHost, late.logHost, d)
	return fmt.Sprint(old.id, ", and ", late.id, " gets no records for ", d)
}

func (r *run) mayReplace(old *slot) bool {
	return old != nil && old.get() != nil && r.mayLose() && r.enemy == nil && !old.leaving && !old.fails
}

// double gives the place of old to a process with an empty directory, and returns that. old goes on for d.
func (r *run) double(rnd *rand.Rand, old *slot, d time.Duration) *slot {
	name := fmt.Sprint(rnd.Uint32())
	s := &slot{id: old.id, host: old.host, logHost: old.host + "-" + name, data: old.data + name}
	r.nodes[slices.Index(r.nodes, old)] = s
	r.deafen(old)
	r.haunt(old, d)
	r.net.Abandon(s.host)
	r.wire(s, rnd)
	r.boot(s, false)
	r.lost(s)
	return s
}

// corner is replaceRunning at its worst: a reader that gets no records reaches the old process, and nobody
// who knows of new writes. If the reader is a holder, only the rule that a change of holders must be known keeps it
// from an old answer. If it is none, it also reaches one holder that has applied the change and nothing after it.
// Then only the offset of that change in the holder's answer does.
func (r *run) corner(rnd *rand.Rand, readerHolds bool) string {
	ns := pathOf(pick(rnd, namespaces), "A").NS
	var holders, others []*slot
	for _, i := range rnd.Perm(len(r.nodes)) {
		switch s, rep := r.nodes[i], r.nodes[i].replica(); {
		case rep == nil || rep.Health.Has(health.DelaysStart):
		case slices.Contains(rep.Partitions.Config().HoldersOf(ns), s.id):
			holders = append(holders, s)
		default:
			others = append(others, s)
		}
	}
	if len(holders) < 2 || !readerHolds && len(others) == 0 || !r.mayReplace(holders[0]) {
		return ""
	}
	old, witness, reader := holders[0], holders[1], holders[1]
	if !readerHolds {
		reader = others[0]
	}
	d, p := 10*time.Second+aWhile(rnd)/4, witness.replica().Partitions.PartitionOf(ns)
	end := time.Now().Add(d)
	r.isolate(reader, d, old, witness)
	s := r.double(rnd, old, d)
	if readerHolds {
		r.writeThenRead(s, reader, ns, end)
		return fmt.Sprint(old.id, ", and the holder ", reader.id, " reaches only its old process for ", d)
	}
	r.when(func() bool { return r.healing || time.Now().After(end) || holdersKnown(s, p) }, func() {
		r.isolate(witness, time.Until(end), reader)
		r.writeThenRead(s, reader, ns, end)
	})
	return fmt.Sprint(old.id, ", and ", reader.id, ", which is no holder of ", ns, ", reaches only its old process and ", witness.id, " for ", d)
}

// writeThenRead tries until end to write through one node, and then reads through another. The clients
// would seldom do that in time: most of them wait for nodes that are cut off. They never write this key.
func (r *run) writeThenRead(writer, reader *slot, ns dsv.Namespace, end time.Time) {
	key := pathOf(ns.String(), "CORNER").Key
	r.todo = append(r.todo, func() bool {
		if r.healing || time.Now().After(end) || !slices.Contains(*r.asked.Load(), reader) {
			return true
		}
		put := dsv.Op{Kind: dsv.OpPut, Key: key, Value: dsv.SecretOf(fmt.Append(nil, "corner-", rand.Uint64()))}
		if r.read(writer, history.Request{NS: ns, Ops: []dsv.Op{put}}, time.Second).answer == history.Nothing {
			return false
		}
		r.read(reader, history.Request{NS: ns, Ops: []dsv.Op{{Kind: dsv.OpGet, Key: key}}}, time.Second)
		r.done.add("(write, and a read in a corner)")
		return true
	})
}

// cornerOutsider is corner with a reader that is no holder. It adds a member first if there is no such node.
func (r *run) cornerOutsider(rnd *rand.Rand) string {
	if len(r.nodes) > r.quorum.N || r.command {
		return r.corner(rnd, len(r.nodes) <= r.quorum.N)
	}
	fresh := r.newcomer()
	r.change(rnd, nil, fresh, false)
	r.when(func() bool { return r.healing || fresh.inSync() && r.mayLose() }, func() {
		if r.healing {
			return
		}
		if what := r.corner(rnd, false); what != "" {
			r.say("a directory is lost whose process goes on: %s", what)
		}
	})
	return fmt.Sprint("as soon as ", fresh.id, " has come")
}

// isolate keeps a node from the records of the log, and from all other nodes but some.
func (r *run) isolate(s *slot, d time.Duration, but ...*slot) {
	r.cut(brokerHost, s.logHost, d)
	for _, o := range r.nodes {
		if !slices.Contains(but, o) {
			r.cut(s.host, o.host, d)
			r.cut(o.host, s.host, d)
		}
	}
}

// holdersKnown reports whether a node has joined a partition, and acknowledges writes there.
func holdersKnown(s *slot, p dsv.Partition) bool {
	rep := s.replica()
	if rep == nil {
		return false
	}
	o := rep.Inspector.Info().GetHolderChanges()[p]
	return o.Applied > 0 && o.Known >= o.Applied
}
