package watchdog

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"slices"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/dsvault/dsv/internal/base/lists"
	"github.com/dsvault/dsv/internal/commitlog"
)

var all = []int32{1, 2, 3}

// site is three watchdogs, five nodes, and Kafka's rules for electing a leader. make test-worst-days has the real ones.
type site struct {
	t          *testing.T
	watchdogs  []*watchdog
	partitions []commitlog.Partition
	lag        map[int32]time.Duration
	reached    map[string][]int32         // by node, if it is not all
	records    map[string]map[int32]int64 // by topic and broker; a negative number is a fork
	off        map[int32]bool
	aside      map[int32]bool
	formatted  map[int32]bool
	deeds      []string
	afterStep  func(step string)
}

// play runs a test in which broker 1 leads a partition with all brokers in sync.
func play(t *testing.T, name string, test func(s *site)) {
	t.Run(name, func(t *testing.T) {
		synctest.Test(t, func(t *testing.T) {
			s := &site{
				t:          t,
				partitions: []commitlog.Partition{{Topic: "log", Leader: 1, Replicas: all, InSync: all}},
				lag:        map[int32]time.Duration{},
				reached:    map[string][]int32{},
				off:        map[int32]bool{},
				aside:      map[int32]bool{},
				formatted:  map[int32]bool{},
				afterStep:  func(string) {},
			}
			for _, id := range all {
				s.watchdogs = append(s.watchdogs, &watchdog{
					self: id, brokers: all, kafka: s, machine: host{s, id}, reports: s.reports, log: slog.New(slog.DiscardHandler),
				})
			}
			test(s)
		})
	})
}

func (s *site) run(d time.Duration) {
	for range d / interval {
		time.Sleep(interval)
		for _, w := range s.watchdogs {
			if !s.off[w.self] {
				_ = w.round(s.t.Context())
			}
		}
	}
}

// expect checks all that has changed a leader or a broker so far.
func (s *site) expect(deeds ...string) {
	s.t.Helper()
	if !slices.Equal(s.deeds, deeds) {
		s.t.Errorf("the watchdogs did %q, want %q", s.deeds, deeds)
	}
}

func (s *site) did(format string, a ...any) { s.deeds = append(s.deeds, fmt.Sprintf(format, a...)) }

// cutOff has nodes miss a broker.
func (s *site) cutOff(broker int32, nodes ...string) {
	for _, node := range nodes {
		s.reached[node] = without(s.reachedBy(node), broker)
	}
}

func (s *site) reachedBy(node string) []int32 {
	if reached, differs := s.reached[node]; differs {
		return reached
	}
	return all
}

func (s *site) reports() []report {
	return lists.Map([]string{"n1", "n2", "n3", "n4", "n5"}, func(node string) report {
		return report{node, s.reachedBy(node)}
	})
}

func without(brokers []int32, broker int32) []int32 {
	return slices.DeleteFunc(slices.Clone(brokers), func(id int32) bool { return id == broker })
}

func (s *site) isLive(id int32) bool { return !s.off[id] && !s.aside[id] }

func (s *site) Survey(_ context.Context, via int32) (commitlog.Survey, error) {
	if s.off[via] || lists.Count(all, func(id int32) bool { return s.off[id] }) > 1 {
		return commitlog.Survey{}, errors.New("no controller")
	}
	return commitlog.Survey{
		Partitions: slices.Clone(s.partitions),
		Registered: lists.FilterMap(all, func(id int32) (int32, bool) { return id, !s.aside[id] }),
		Live:       lists.FilterMap(all, func(id int32) (int32, bool) { return id, s.isLive(id) }),
		Lag:        maps.Clone(s.lag),
	}, nil
}

func (s *site) find(p commitlog.Partition) *commitlog.Partition {
	return &s.partitions[slices.IndexFunc(s.partitions, func(q commitlog.Partition) bool { return q.Topic == p.Topic })]
}

func (s *site) Reorder(_ context.Context, _ int32, partitions []commitlog.Partition) error {
	if slices.ContainsFunc(all, func(id int32) bool { return s.aside[id] }) {
		return errors.New("a replica is not registered")
	}
	for _, p := range partitions {
		s.find(p).Replicas = p.Replicas
	}
	return nil
}

func (s *site) lead(p *commitlog.Partition, broker int32) {
	p.Leader = broker
	s.did("%d leads %s", broker, p.Topic)
}

func (s *site) ElectPreferred(_ context.Context, _ int32, partitions []commitlog.Partition) error {
	for _, p := range lists.Map(partitions, s.find) {
		if first := p.Replicas[0]; first != p.Leader && slices.Contains(p.InSync, first) {
			s.lead(p, first)
		}
	}
	return nil
}

// ElectUnclean acts even without a quorum, as if the request had waited for one.
func (s *site) ElectUnclean(_ context.Context, _ int32, partitions []commitlog.Partition) error {
	s.afterStep("ask")
	for _, p := range lists.Map(partitions, s.find) {
		if first := slices.IndexFunc(p.Replicas, s.isLive); first >= 0 && p.Leader < 0 {
			p.InSync = []int32{p.Replicas[first]}
			s.lead(p, p.Replicas[first])
		}
	}
	return nil
}

func (s *site) Unregister(_ context.Context, _, broker int32) error {
	s.aside[broker] = true
	s.did("%d stands aside", broker)
	s.remove(broker)
	s.afterStep("unregister")
	return nil
}

// remove takes a broker out of all partitions, as Kafka does without an unclean election.
func (s *site) remove(broker int32) {
	for i := range s.partitions {
		p := &s.partitions[i]
		p.InSync = without(p.InSync, broker)
		if p.Leader != broker {
			continue
		}
		if len(p.InSync) == 0 {
			p.InSync, p.Eligible = p.Eligible, nil
		}
		heir := slices.IndexFunc(p.Replicas, func(id int32) bool { return slices.Contains(p.InSync, id) })
		if heir < 0 {
			s.t.Fatalf("%s has no leader without broker %d", p.Topic, broker)
		}
		s.lead(p, p.Replicas[heir])
	}
}

func (s *site) Complete(_ context.Context, p commitlog.Partition, brokers []int32) ([]int32, error) {
	if slices.ContainsFunc(brokers, func(id int32) bool { return s.off[id] }) {
		return nil, errors.New("a broker is off")
	}
	if s.aside[brokers[1]] {
		s.afterStep("proof")
	}
	records := lists.Map(brokers, func(id int32) int64 { return s.records[p.Topic][id] })
	return lists.FilterMap(brokers, func(id int32) (int32, bool) {
		return id, slices.Min(records) >= 0 && s.records[p.Topic][id] == slices.Max(records)
	}), nil
}

// host is the machine of one broker.
type host struct {
	*site
	id int32
}

// restart brings the broker back at once, in sync with every partition that has a leader.
func (h host) restart(context.Context, syscall.Signal) error {
	h.did("%d restarts", h.id)
	h.remove(h.id)
	h.aside[h.id] = false
	for i, p := range h.partitions {
		if p.Leader >= 0 {
			h.partitions[i].InSync = append(p.InSync, h.id)
		}
	}
	return nil
}

func (h host) wasInSync() bool { return !h.formatted[h.id] }

func (h host) noteInSync() error {
	h.formatted[h.id] = false
	return nil
}
