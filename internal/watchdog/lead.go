package watchdog

import (
	"context"
	"fmt"
	"slices"
	"syscall"
	"time"

	"github.com/dsvault/dsv/internal/base/lists"
	"github.com/dsvault/dsv/internal/commitlog"
)

const (
	// fewestComplaints is how many nodes must miss a broker. One node alone may lie.
	fewestComplaints = 2
	// maxLag is twice the interval at which Kafka's metadata grows.
	maxLag = time.Second
	// patience is how long a broker must fail without a break. Each further successor waits as long again.
	patience = 3 * time.Second
	// rest is the least time between two takeovers by one watchdog, and between two restarts.
	rest = 30 * time.Second
)

// leadState is what watchLead remembers between rounds.
type leadState struct {
	failing      map[int32]*streak
	lastTakeover time.Time
	lastRestart  time.Time
}

// verdict is how one broker does.
type verdict struct {
	fault      string // It is "" for a broker that is sound or off.
	failingFor time.Duration
	serves     bool // It is sound, and most nodes say that they reach it.
}

// judge returns the verdict on each broker.
func (w *watchdog) judge(s commitlog.Survey) map[int32]verdict {
	if w.lead.failing == nil {
		w.lead.failing = map[int32]*streak{}
	}
	reports := w.reports()
	verdicts := map[int32]verdict{}
	for _, id := range w.brokers {
		missedBy := lists.FilterMap(reports, func(r report) (string, bool) { return r.node, r.misses(id) })
		reachedBy := lists.Count(reports, func(r report) bool { return slices.Contains(r.reached, id) })
		var v verdict
		switch {
		case !slices.Contains(s.Live, id): // Kafka deals with that.
		case len(missedBy) >= fewestComplaints:
			v.fault = fmt.Sprintf("the nodes %v do not reach it", missedBy)
		case s.Lag[id] > maxLag:
			v.fault = "it is slow to store Kafka's metadata"
		default:
			v.serves = 2*reachedBy > len(reports)
		}
		if w.lead.failing[id] == nil {
			w.lead.failing[id] = &streak{}
		}
		v.failingFor = w.lead.failing[id].update(v.fault != "")
		verdicts[id] = v
	}
	return verdicts
}

// watchLead moves the lead away from a broker that fails.
func (w *watchdog) watchLead(ctx context.Context, s commitlog.Survey) error {
	verdicts := w.judge(s)
	if verdicts[w.self].serves {
		return w.takeOver(ctx, s, verdicts)
	}
	return w.stepDown(ctx, s, verdicts)
}

// takeOver has Kafka hand over partitions in which this broker is in sync. The failing broker goes to the end of their
// replicas, since Kafka returns the lead to the first one every five minutes.
func (w *watchdog) takeOver(ctx context.Context, s commitlog.Survey, verdicts map[int32]verdict) error {
	var taken []commitlog.Partition
	var failing int32
	for _, p := range s.Partitions {
		rival := p.Leader
		if rival == w.self {
			rival = p.Replicas[0]
		}
		successors := lists.FilterMap(p.Replicas, func(id int32) (int32, bool) {
			return id, verdicts[id].serves && slices.Contains(p.InSync, id)
		})
		place := slices.Index(successors, w.self) + 1
		if place > 0 && verdicts[rival].failingFor >= time.Duration(place)*patience {
			taken = append(taken, reordered(p, w.self, rival))
			failing = rival
		}
	}
	if len(taken) == 0 || time.Since(w.lead.lastTakeover) < rest {
		return nil
	}
	if err := w.kafka.Reorder(ctx, s.Controller, taken); err != nil {
		return err
	}
	if err := w.kafka.ElectPreferred(ctx, s.Controller, taken); err != nil {
		return err
	}
	w.lead.lastTakeover = time.Now()
	w.log.Warn("this broker leads in place of one that fails", "failing", failing, "reason", verdicts[failing].fault)
	return nil
}

// stepDown restarts this broker if it fails, and has dropped all others from a partition. Nobody can take over then,
// but at a shutdown Kafka elects an eligible replica, which has every committed record.
func (w *watchdog) stepDown(ctx context.Context, s commitlog.Survey, verdicts map[int32]verdict) error {
	othersServe := !slices.ContainsFunc(w.others(), func(id int32) bool { return !verdicts[id].serves })
	if verdicts[w.self].failingFor < patience || !othersServe || time.Since(w.lead.lastRestart) < rest {
		return nil
	}
	isOther := func(id int32) bool { return id != w.self }
	var led []commitlog.Partition
	alone := false
	for _, p := range s.Partitions {
		if p.Leader != w.self {
			continue
		}
		heirs := slices.Concat(p.InSync, p.Eligible)
		heir := slices.IndexFunc(heirs, isOther)
		if heir < 0 {
			return nil
		}
		alone = alone || !slices.ContainsFunc(p.InSync, isOther)
		led = append(led, reordered(p, heirs[heir], w.self))
	}
	if !alone {
		return nil
	}
	if err := w.kafka.Reorder(ctx, s.Controller, led); err != nil {
		return err
	}
	if err := w.machine.restart(ctx, syscall.SIGTERM); err != nil {
		return err
	}
	w.lead.lastRestart = time.Now()
	w.log.Warn("this broker restarts, so that another one leads", "reason", verdicts[w.self].fault)
	return nil
}
