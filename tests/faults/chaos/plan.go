package main

import (
	"cmp"
	"context"
	"fmt"
	"math"
	"math/rand/v2"
	"slices"
	"strings"
	"time"

	"github.com/dsvault/dsv/tests/kit/disk"
)

// The cluster has five nodes; three shards give a secret, and a write needs four.
const (
	nodes = 5
	spare = 2 // n-k

	keepers = 3
)

// planFile is where a failed run leaves its plan.
const planFile = "plan.json"

// plan is all that a seed decides before a run.
type plan struct {
	Seed    uint64
	Clients int
	Kafka   int
	Disks   bool
	Length  time.Duration // the clients ask so long at least
	Faults  []fault
}

// fault is one entry of the timeline.
type fault struct {
	At, For time.Duration
	Kind    string
	Nodes   []int       // from 0
	Damage  disk.Damage `json:",omitzero"`
	Seed    uint64      // for what it draws while it runs
}

func (f fault) String() string {
	s := f.Kind
	if f.Damage.How != "" {
		s += fmt.Sprintf(" (%s %s after %s)", f.Damage.How, f.Damage.Files, map[bool]string{true: "a kill", false: "a stop"}[f.Damage.Kill])
	}
	s = strings.Join(append([]string{s}, names(f.Nodes)...), " ")
	if f.For > 0 && f.Kind != "leader-move" {
		s += fmt.Sprint(" for ", f.For)
	}
	return s
}

func (f fault) rand() *rand.Rand { return rand.New(rand.NewPCG(f.Seed, 0)) }

func name(node int) string { return fmt.Sprint("n", node+1) }

func names(list []int) (all []string) {
	for _, i := range list {
		all = append(all, name(i))
	}
	return all
}

// machines are the names of the nodes, keepers and brokers.
func (p *plan) machines() (all []string) {
	for i, count := range []int{nodes, keepers, max(p.Kafka, 1)} {
		for n := range count {
			all = append(all, fmt.Sprintf("%c%d", "nkb"[i], n+1))
		}
	}
	return all
}

// The faults of one lane come one after the other. Those of different lanes overlap.
const (
	nodeLane = iota
	netLane
	logLane
	lanes
)

// kind of fault. do returns when the fault is over.
type kind struct {
	name  string
	lane  int
	nodes []int // how many it hits: one of these is drawn
	do    func(*run, context.Context, fault) error
	needs func(*plan) bool
}

func hasDisks(p *plan) bool   { return p.Disks }
func hasBrokers(p *plan) bool { return p.Kafka > 1 }

var kinds = []kind{
	{"kill", nodeLane, []int{1, 1, 1, 2, 3, nodes}, (*run).kill, nil},
	{"pause", nodeLane, []int{1, 1, 1, 2}, (*run).pause, nil},
	{"damage", nodeLane, []int{1}, (*run).damage, nil},
	{"power", nodeLane, []int{1, 2, 3, nodes, nodes}, (*run).cutPower, hasDisks},
	{"disk-full", nodeLane, []int{1, 1, 2}, (*run).fillDisks, hasDisks},
	{"disk-frozen", nodeLane, []int{1, 1, 2}, (*run).freezeDisks, hasDisks},
	{"disk-slow", nodeLane, []int{1, 2}, (*run).slowDisks, hasDisks},

	{"isolate", netLane, []int{1, 1, 2}, (*run).isolate, nil},
	{"split", netLane, []int{1, 2}, (*run).split, nil},
	{"bridge", netLane, []int{2}, (*run).bridge, nil},
	{"mute", netLane, []int{1, 1, 2}, (*run).mute, nil},
	{"deaf", netLane, []int{1, 1, 2}, (*run).deafen, nil},
	{"no-log", netLane, []int{1, 1, 2}, (*run).cutLog, nil},
	{"hang-up", netLane, []int{1, nodes}, (*run).hangUp, nil},
	{"flap", netLane, []int{1, 2}, (*run).flap, nil},
	{"delay", netLane, []int{1, 2, nodes}, (*run).delay, nil},
	{"lossy", netLane, []int{1, 2, nodes}, (*run).lossy, nil},
	{"log-split", netLane, []int{0, 1, 1, 2}, (*run).splitLog, hasBrokers},
	{"half-open", netLane, []int{1, 2}, (*run).halfOpen, nil},

	{"log-kill", logLane, []int{0}, (*run).killLog, nil},
	{"log-pause", logLane, []int{0}, (*run).pauseLog, nil},
	{"broker-kill", logLane, []int{0}, (*run).killBroker, hasBrokers},
	{"broker-pause", logLane, []int{0}, (*run).pauseBroker, hasBrokers},
	{"leader-move", logLane, []int{0}, (*run).moveLeaders, hasBrokers},
}

// kindOf has no name if there is no such kind.
func kindOf(name string) kind {
	if i := slices.IndexFunc(kinds, func(k kind) bool { return k.name == name }); i >= 0 {
		return kinds[i]
	}
	return kind{}
}

func pick[T any](r *rand.Rand, from []T) T { return from[r.IntN(len(from))] }

// between draws a time. Each factor of ten is as likely as the next, so most are short.
func between(r *rand.Rand, least, most time.Duration) time.Duration {
	return time.Duration(float64(least) * math.Pow(float64(most)/float64(least), r.Float64())).Round(time.Millisecond)
}

// draw fills the timeline with faults of these kinds; none is all.
func (p *plan) draw(only []string, length, longest time.Duration) error {
	var allowed []string
	var byLane [lanes][]kind
	for _, k := range kinds {
		if k.needs != nil && !k.needs(p) {
			continue
		}
		allowed = append(allowed, k.name)
		if len(only) == 0 || slices.Contains(only, k.name) {
			byLane[k.lane] = append(byLane[k.lane], k)
		}
	}
	for _, name := range only {
		if !slices.Contains(allowed, name) {
			return fmt.Errorf("this cluster has no fault %q, only %s", name, strings.Join(allowed, ", "))
		}
	}
	p.Length = length
	for lane, some := range byLane {
		r := rand.New(rand.NewPCG(p.Seed, uint64(lane)))
		calm := [lanes]time.Duration{10 * time.Second, 8 * time.Second, 40 * time.Second}[lane] // nothing is written without the log
		for at := between(r, calm/8, calm); len(some) > 0 && at < length; {
			k := pick(r, some)
			// No fault takes more than half of a run: it would leave few answers to check.
			f := fault{At: at, For: between(r, 100*time.Millisecond, min(longest, length/2)), Kind: k.name, Nodes: r.Perm(nodes)[:pick(r, k.nodes)], Seed: r.Uint64()}
			if k.name == "damage" {
				f.For, f.Damage = 0, drawHarm(r)
				at += 15 * time.Second // it lasts until the node is in sync
			}
			p.Faults = append(p.Faults, f)
			at += f.For + between(r, calm/4, calm)
		}
	}
	slices.SortStableFunc(p.Faults, func(a, b fault) int { return cmp.Compare(a.At, b.At) })
	return nil
}

// drawDamage fills the timeline with damage, one right after the other. Each fourth hits n-k nodes.
func (p *plan) drawDamage(flips int) {
	r := rand.New(rand.NewPCG(p.Seed, lanes))
	for flips > 0 {
		f := fault{At: 2 * time.Second, Kind: "damage", Nodes: r.Perm(nodes)[:pick(r, []int{1, 1, 1, spare})], Damage: drawHarm(r), Seed: r.Uint64()}
		if isFlip(f.Damage) {
			flips -= len(f.Nodes)
		}
		p.Faults = append(p.Faults, f)
	}
}

func isFlip(d disk.Damage) bool { return d.How == "flip" || d.How == "head" }

// drawHarm: half are flipped bits, an eighth old copies.
func drawHarm(r *rand.Rand) disk.Damage {
	n := r.IntN(8)
	if n == 0 {
		return disk.Damage{How: oldCopy, Files: pick(r, []string{everything, everything, "store/MANIFEST", "store/CLEAN", "store/*"}), Kill: r.IntN(2) == 0}
	}
	return pick(r, slices.DeleteFunc(disk.Damages(), func(d disk.Damage) bool { return isFlip(d) != (n >= 4) }))
}
