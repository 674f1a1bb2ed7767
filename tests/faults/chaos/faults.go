package main

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"regexp"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/dsvault/dsv/internal/base/sleep"
	"github.com/dsvault/dsv/tests/kit/cluster"
)

// each does something to some nodes.
func each(list []int, do func(i int) error) (err error) {
	for _, i := range list {
		err = errors.Join(err, do(i))
	}
	return err
}

// during does begin to the nodes of a fault, and end when its time is over.
func during(ctx context.Context, f fault, begin, end func(i int) error) error {
	err := each(f.Nodes, begin)
	if err == nil {
		sleep.For(ctx, f.For)
	}
	return errors.Join(err, each(f.Nodes, end))
}

// kill does not wait until the nodes serve again: the next fault may hit them while they start.
func (r *run) kill(ctx context.Context, f fault) error {
	return during(ctx, f, func(i int) error { return r.c.Node(i).Kill() }, func(i int) error { return r.c.Node(i).Start() })
}

func (r *run) pause(ctx context.Context, f fault) error {
	return during(ctx, f, func(i int) error { return r.c.Node(i).Pause() }, func(i int) error { return r.c.Node(i).Resume() })
}

// cutPower kills nodes, and their disks keep only what was synced.
func (r *run) cutPower(ctx context.Context, f fault) error {
	if err := each(f.Nodes, func(i int) error { return r.c.Node(i).Kill() }); err != nil {
		return err
	}
	r.tally.add("disks without power", len(f.Nodes))
	return during(ctx, f, func(i int) error { return r.volumes[i].CutPower() }, func(i int) error { return r.c.Node(i).Start() })
}

const diedFull = "nodes that died of a full disk"

// noRoomForTable is what Go prints when Badger writes a table into a map that has no disk behind it, up to the next line of the log.
var noRoomForTable = regexp.MustCompile(`unexpected fault address .*\nfatal error: fault\n\[signal SIGBUS(?:.*\n){1,16}.*table\.CreateTable.*\n(?:\n|[^{\n].*\n)*`)

// fillDisks takes all room at once. A node that is writing a table just then dies, as "A full disk" in
// docs/runbooks/disk-full.md says. It is counted and started again.
func (r *run) fillDisks(ctx context.Context, f fault) error {
	return during(ctx, f, func(i int) error { return r.volumes[i].Fill(ctx) }, func(i int) error {
		if err := r.volumes[i].Free(); err != nil || r.c.Node(i).Running() {
			return err
		}
		if said := r.said(i); !noRoomForTable.MatchString(said[max(0, strings.LastIndex(said, `"msg":"listening"`)):]) {
			return nil // allRun objects
		}
		r.tally.add(diedFull, 1)
		return r.c.Node(i).Start()
	})
}

func (r *run) freezeDisks(ctx context.Context, f fault) error {
	return during(ctx, f, func(i int) error { return r.volumes[i].Freeze() }, func(i int) error { return r.volumes[i].Thaw() })
}

// slowDisks stutter: they stand for up to half a second, and work for a twentieth.
func (r *run) slowDisks(ctx context.Context, f fault) error {
	rnd := f.rand()
	for end := time.Now().Add(f.For); time.Now().Before(end) && sleep.For(ctx, 50*time.Millisecond); {
		if err := r.freezeDisks(ctx, fault{Nodes: f.Nodes, For: between(rnd, 100*time.Millisecond, 500*time.Millisecond)}); err != nil {
			return err
		}
	}
	return nil
}

// killLog kills all brokers.
func (r *run) killLog(ctx context.Context, f fault) error {
	if err := r.c.StopLog(); err != nil {
		return err
	}
	sleep.For(ctx, f.For)
	ctx, cancel := context.WithTimeout(ctx, *patience)
	defer cancel()
	return r.c.StartLog(ctx)
}

func (r *run) pauseLog(ctx context.Context, f fault) error {
	err := r.c.PauseLog()
	sleep.For(ctx, f.For)
	return errors.Join(err, r.c.ResumeLog())
}

// killBroker kills one of several. Others become leaders of its partitions.
func (r *run) killBroker(ctx context.Context, f fault) error {
	f.Nodes = []int{1 + f.rand().IntN(r.Kafka)}
	return during(ctx, f, r.c.Kafka().Kill, func(i int) error {
		ctx, cancel := context.WithTimeout(ctx, *patience)
		defer cancel()
		return r.c.Kafka().Restart(ctx, i)
	})
}

// pauseBroker stops one of several. After a long pause it takes itself for a leader that it is not any more.
func (r *run) pauseBroker(ctx context.Context, f fault) error {
	f.Nodes = []int{1 + f.rand().IntN(r.Kafka)}
	return during(ctx, f, r.c.Kafka().Pause, r.c.Kafka().Resume)
}

// moveLeaders gives each partition another leader, with no broker going down. A broker that is cut off or
// behind cannot lead, so it tries until one has moved.
func (r *run) moveLeaders(ctx context.Context, _ fault) error {
	return cluster.Retry(ctx, *patience, func() error {
		moved, err := r.c.Kafka().MoveLeaders(ctx)
		if r.tally.add("leaders moved", moved); moved > 0 {
			return nil
		}
		return errors.Join(errors.New("no leader has moved"), err)
	})
}

func (f fault) hits(who string) bool { return slices.Contains(names(f.Nodes), who) }

func isNode(who string) bool   { return who[0] == 'n' }
func isBroker(who string) bool { return who[0] == 'b' }

// cut lets nothing pass where it says so, for the time of a fault.
func (r *run) cut(ctx context.Context, f fault, where func(from, to string) bool) error {
	return r.rule(ctx, f, func(from, to string) link {
		if where(from, to) {
			return link{loss: 1}
		}
		return link{}
	})
}

func (r *run) rule(ctx context.Context, f fault, links func(from, to string) link) error {
	defer r.net.set(links)()
	sleep.For(ctx, f.For)
	return nil
}

// isolate: the nodes reach each other and their clients, but no other node, keeper or broker.
func (r *run) isolate(ctx context.Context, f fault) error {
	return r.cut(ctx, f, func(from, to string) bool { return f.hits(from) != f.hits(to) })
}

// split: two sides that both reach the log and the keepers.
func (r *run) split(ctx context.Context, f fault) error {
	return r.cut(ctx, f, func(from, to string) bool { return isNode(from) && isNode(to) && f.hits(from) != f.hits(to) })
}

// bridge: a split, but one node reaches both sides.
func (r *run) bridge(ctx context.Context, f fault) error {
	both := pick(f.rand(), slices.DeleteFunc(names(f.rand().Perm(nodes)), f.hits))
	return r.cut(ctx, f, func(from, to string) bool {
		return isNode(from) && isNode(to) && f.hits(from) != f.hits(to) && from != both && to != both
	})
}

// mute: what the nodes send does not arrive.
func (r *run) mute(ctx context.Context, f fault) error {
	return r.cut(ctx, f, func(from, _ string) bool { return f.hits(from) })
}

// deafen: what the nodes send arrives, also their records, and they hear nothing.
func (r *run) deafen(ctx context.Context, f fault) error {
	return r.cut(ctx, f, func(_, to string) bool { return f.hits(to) })
}

// cutLog: the nodes reach all but the log, so they fall behind while they answer.
func (r *run) cutLog(ctx context.Context, f fault) error {
	return r.cut(ctx, f, func(from, to string) bool { return f.hits(from) && isBroker(to) || isBroker(from) && f.hits(to) })
}

// splitLog: some nodes reach one broker alone, and it reaches no other. It goes on to take itself for the leader of
// its partitions, while the others choose new ones. All nodes still reach each other.
func (r *run) splitLog(ctx context.Context, f fault) error {
	alone := fmt.Sprint("b", 1+f.rand().IntN(r.Kafka))
	apart := func(who string) bool { return who == alone || f.hits(who) }
	return r.cut(ctx, f, func(from, to string) bool { return (isBroker(from) || isBroker(to)) && apart(from) != apart(to) })
}

// hangUp: the nodes lose their connections to the log, and new ones are accepted and closed. A load
// balancer or a published port of a container does that while the broker behind it is away.
func (r *run) hangUp(ctx context.Context, f fault) error {
	return r.rule(ctx, f, func(from, to string) (l link) {
		if f.hits(from) && isBroker(to) {
			l.tamper = hangUp
		}
		return l
	})
}

// hangUp ends a connection in order as soon as its dialler sends data. The other end gets a reset.
func hangUp(s segment) (on, back []byte) {
	if s.data() == 0 {
		return s, nil
	}
	return forge(s.way(), s.seq(), 0, rst), s.answer(fin | ack)
}

// flap isolates the nodes again and again.
func (r *run) flap(ctx context.Context, f fault) (err error) {
	rnd := f.rand()
	for end := time.Now().Add(f.For); err == nil && time.Now().Before(end) && ctx.Err() == nil; {
		err = r.isolate(ctx, fault{Nodes: f.Nodes, For: min(time.Until(end), between(rnd, 100*time.Millisecond, 5*time.Second))})
		sleep.For(ctx, min(time.Until(end), between(rnd, 100*time.Millisecond, 2*time.Second)))
	}
	return err
}

// delay gives each link of the nodes a delay of its own in each direction, so that messages overtake each other.
func (r *run) delay(ctx context.Context, f fault) error {
	return r.drawLinks(ctx, f, func(rnd *rand.Rand) link { return link{delay: between(rnd, 5*time.Millisecond, time.Second)} })
}

// lossy: each link of the nodes loses up to 30 % of its packets, doubles others, and changes their order.
func (r *run) lossy(ctx context.Context, f fault) error {
	return r.drawLinks(ctx, f, func(rnd *rand.Rand) link {
		return link{loss: 0.3 * rnd.Float64(), twice: 0.1 * rnd.Float64(), jitter: between(rnd, time.Millisecond, 100*time.Millisecond)}
	})
}

func (r *run) drawLinks(ctx context.Context, f fault, draw func(*rand.Rand) link) error {
	rnd, drawn := f.rand(), map[[2]string]link{}
	for _, from := range r.machines() {
		for _, to := range r.machines() {
			if f.hits(from) || f.hits(to) {
				drawn[[2]string{from, to}] = draw(rnd)
			}
		}
	}
	return r.rule(ctx, f, func(from, to string) link { return drawn[[2]string{from, to}] })
}

// halfOpen: each connection of the nodes is reset at the end that sends first. The other end is not told before
// the fault is over, and what it sends is lost. New connections work.
func (r *run) halfOpen(ctx context.Context, f fault) error {
	tamper := halfOpen()
	return r.rule(ctx, f, func(from, to string) (l link) {
		if f.hits(from) || f.hits(to) {
			l.tamper = tamper
		}
		return l
	})
}

func halfOpen() func(segment) (on, back []byte) {
	var fresh, reset sync.Map // by way
	return func(s segment) (on, back []byte) {
		if s.has(syn) {
			fresh.Store(s.way(), nil)
			fresh.Store(s.wayBack(), nil)
		}
		if _, ok := fresh.Load(s.way()); ok {
			return s, nil
		}
		if _, ok := reset.Load(s.wayBack()); ok || s.has(rst) {
			return nil, nil
		}
		reset.Store(s.way(), nil)
		return nil, s.answer(rst)
	}
}
