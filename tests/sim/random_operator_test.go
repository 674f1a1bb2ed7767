package sim

import (
	"bytes"
	"context"
	"crypto/ed25519"
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/base/lists"
	"github.com/dsvault/dsv/internal/operator/membership"
	"github.com/dsvault/dsv/internal/operator/rebuild"
	"github.com/dsvault/dsv/internal/operator/setup"
	"github.com/dsvault/dsv/tests/kit/faults"
)

// operate runs a command of dsvctl beside all else, again and again until it succeeds. The first
// time it may be interrupted. Then it calls ended.
func (r *run) operate(rnd *rand.Rand, command func(context.Context, *setup.Directory, ed25519.PrivateKey) error, ended func()) {
	key, err := setup.OperatorKey(r.lay.OperatorKey(1))
	r.must(err)
	limit := time.Minute
	if rnd.IntN(3) == 0 {
		limit = time.Duration(rnd.IntN(pick(rnd, []int{100, 500, 5000}))) * time.Millisecond
	}
	r.net.DelayBoth("operator", brokerHost, 2*time.Millisecond)
	once := func() error {
		ctx, cancel := context.WithTimeout(r.ctx, limit)
		defer cancel()
		tool, err := setup.Open(r.lay.Dir, r.story)
		if err != nil {
			return err
		}
		defer func() { _ = tool.Close() }()
		tool.Dial = r.net.DialFrom("operator")
		return command(ctx, tool, key)
	}
	var done atomic.Bool
	r.command = true
	r.wg.Go(func() {
		for err := once(); err != nil && r.ctx.Err() == nil; err = once() {
			_, _ = fmt.Fprintln(r.story, time.Now().UTC().Format("15:04:05.000"), "dsvctl:", err)
			if dsv.CodeOf(err) == dsv.CodeLogClockAhead {
				r.broker.CorrectClock()
			}
			limit = time.Minute
			time.Sleep(2 * time.Second)
		}
		done.Store(true)
	})
	r.when(done.Load, func() {
		r.say("the command has ended")
		r.command = false
		ended()
	})
}

// change runs dsvctl member. One of old and fresh may be nil. The new node starts when it has its files,
// and the old one goes on for a while after its removal.
func (r *run) change(rnd *rand.Rand, old, fresh *slot, gone bool) {
	ch := membership.Change{Gone: gone}
	if old != nil {
		ch.Old, ch.Compromised, old.leaving = old.id, gone && r.enemy.is(old), true
		r.publish()
	}
	if fresh != nil {
		ch.New = fresh.described()
		r.when(func() bool { _, err := os.Stat(r.lay.NodeConfig(fresh.id)); return err == nil }, func() {
			r.nodes = append(r.nodes, fresh)
			r.wire(fresh, rnd)
			r.boot(fresh, false)
			r.publish()
			if gone {
				r.lost(fresh)
			}
		})
	}
	r.operate(rnd, func(ctx context.Context, tool *setup.Directory, key ed25519.PrivateKey) error {
		return membership.Apply(ctx, tool, key, ch)
	}, func() {
		if old != nil && !gone {
			r.dismiss(old, aWhile(rnd))
		}
		r.filling = slices.DeleteFunc(r.filling, func(s *slot) bool { return s == old })
	})
}

func (r *run) dismiss(s *slot, d time.Duration) {
	r.nodes = slices.DeleteFunc(r.nodes, func(o *slot) bool { return o == s })
	r.haunt(s, d)
}

func (r *run) newcomer() *slot {
	r.slots++
	return r.newSlot(r.slots - 1)
}

// replaceMember gives the place of a node to a new one. The old one may not learn that it was removed, and
// another may learn it late.
func (r *run) replaceMember(rnd *rand.Rand) string {
	if r.command {
		return ""
	}
	old, late, fresh := pick(rnd, r.nodes), pick(rnd, r.nodes), r.newcomer()
	r.change(rnd, old, fresh, false)
	if d := aWhile(rnd); rnd.IntN(2) == 0 && r.enemy == nil {
		r.when(func() bool { return fresh.inSync() || r.healing }, func() {
			r.cut(brokerHost, old.logHost, 2*d)
			r.cut(brokerHost, late.logHost, d)
		})
	}
	return fmt.Sprint(old.id, " by ", fresh.id)
}

// loseMember replaces a machine that does not come back. A hostile one is removed as compromised, and goes on.
func (r *run) loseMember(rnd *rand.Rand) string {
	old := r.running(rnd)
	if old == nil || r.command || !r.mayLose() {
		return ""
	}
	if !r.enemy.is(old) {
		r.kill(false, old)
	}
	fresh := r.newcomer()
	r.filling = append(r.filling, old)
	r.dismiss(old, aWhile(rnd))
	r.change(rnd, old, fresh, true)
	return fmt.Sprint(old.id, ", replaced by ", fresh.id)
}

func (r *run) addOrRemove(rnd *rand.Rand) string {
	switch spare := len(r.nodes) - r.quorum.N; {
	case r.command:
		return ""
	case spare == 0 || spare == 1 && rnd.IntN(3) == 0:
		fresh := r.newcomer()
		r.change(rnd, nil, fresh, false)
		return fmt.Sprint(fresh.id, " comes")
	}
	old := pick(rnd, r.nodes)
	r.change(rnd, old, nil, false)
	return fmt.Sprint(old.id, " leaves")
}

// rebuild runs dsvctl log rebuild. The operator adds --close and --trust when it advises them, but never --newest, which may lose writes.
func (r *run) rebuild(rnd *rand.Rand, how rebuild.Options, ended func()) {
	honest := lists.FilterMap(r.nodes, func(s *slot) (string, bool) { return string(s.id), !r.enemy.is(s) })
	r.operate(rnd, func(ctx context.Context, tool *setup.Directory, key ed25519.PrivateKey) error {
		err := rebuild.Run(ctx, tool, key, how)
		how.Close = how.Close || strings.Contains(fmt.Sprint(err), "add --close")
		if strings.Contains(fmt.Sprint(err), "--trust NODE,NODE") {
			how.Trust = honest
			r.done.add("(operator names whom he trusts)")
		}
		return err
	}, ended)
}

// setTimeBack cures a log that is still ahead when all faults have ended, since that alone would not end its refusals.
func (r *run) setTimeBack() {
	r.broker.CorrectClock()
	r.rebuild(r.random(98), rebuild.Options{Close: true}, func() { r.done.add("(time is set back)") })
	r.until(10*time.Minute, "the time is not set back", func() error {
		if r.command {
			return errors.New("dsvctl log rebuild has not ended")
		}
		return nil
	})
	r.checkServes()
	r.clockRefused.Store(false)
}

func (r *run) closeLog(rnd *rand.Rand) string {
	if r.command {
		return ""
	}
	if r.allWell() && rnd.IntN(3) > 0 {
		return r.moveLog(rnd)
	}
	r.rebuild(rnd, rebuild.Options{Close: true}, func() {})
	return "begins"
}

// anotherBroker starts a second broker, and names it in the files of the nodes. Faults hit that one from now on.
func (w *world) anotherBroker() (old *faults.Broker) {
	old = w.broker
	w.moves++
	w.startBroker()
	for _, s := range w.nodes {
		text, err := os.ReadFile(w.lay.NodeConfig(s.id))
		w.must(err)
		for i, addr := range old.Addrs() {
			text = bytes.ReplaceAll(text, []byte(addr), []byte(w.broker.Addrs()[i]))
		}
		w.must(os.WriteFile(w.lay.NodeConfig(s.id), text, 0o600))
	}
	return old
}

// moveLog runs dsvctl log move. The old broker ends with the command. As docs/operate/move-kafka.md asks, nobody restarts a node meanwhile.
func (r *run) moveLog(rnd *rand.Rand) string {
	old := r.anotherBroker()
	to := r.broker.Addrs()
	r.calm = true
	end := sync.OnceFunc(func() { _ = old.Close() })
	r.wg.Go(func() { <-r.ctx.Done(); end() })
	r.operate(rnd, func(ctx context.Context, tool *setup.Directory, key ed25519.PrivateKey) error {
		return rebuild.Move(ctx, tool, key, to, rebuild.Options{})
	}, func() { end(); r.calm = false })
	r.done.add("(log moves)")
	return "on " + to[0]
}

// allWell reports whether all processes are honest members, run, and have their shards.
func (r *run) allWell() bool {
	return r.enemy == nil && len(r.ghosts) == 0 && !slices.ContainsFunc(r.nodes, func(s *slot) bool { return !s.inSync() || s.fails || s.freezeIn > 0 || time.Now().Before(s.until) })
}

// deleteLog deletes the topics under load. Nothing may be lost, so it needs all nodes, and all honest:
// the newest state may be that of one. Its records prove it, so the operator need not give his word.
func (r *run) deleteLog(rnd *rand.Rand) string {
	if r.command || !r.allWell() {
		return ""
	}
	topics := r.topics()
	for _, topic := range topics {
		r.must(r.broker.Fake().DeleteTopic(topic))
	}
	r.calm = true
	r.rebuild(rnd, rebuild.Options{}, func() { r.calm = false })
	return topics[0]
}

// topics returns those of the newest log that a node reads. All nodes must run.
func (r *run) topics() []string {
	suffix, g := "", 0
	for _, s := range r.nodes {
		g = max(g, s.replica().Log.Generation())
	}
	if g > 0 {
		suffix = fmt.Sprint(".", g)
	}
	return []string{"sim.log" + suffix, "sim.control" + suffix}
}
