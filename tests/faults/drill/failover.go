package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"net/netip"
	"slices"
	"strings"
	"time"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/base/sleep"
	"github.com/dsvault/dsv/tests/kit/cluster"
	"github.com/dsvault/dsv/tests/kit/kafka"
	"github.com/dsvault/dsv/tests/kit/netns"
)

var soak = flag.Duration("soak", 0, "in the drill failover, break nothing for so long, and expect no failover")

// brokers is their number. Broker i, from 1, is on the machine of node i and keeper i.
const brokers = 3

func nextBroker(broker int) int { return broker%brokers + 1 }

// brokerFault is a way to disturb the leader of the log, and to end that.
type brokerFault struct {
	what  string
	begin func(f *failoverDrill) error
	end   func(f *failoverDrill, ctx context.Context) error
}

var brokerFaults = []brokerFault{
	{"is killed", (*failoverDrill).kill, (*failoverDrill).restart},
	{"is frozen", (*failoverDrill).freeze, (*failoverDrill).thaw},
	{"is cut off with its machine", (*failoverDrill).cutMachine, (*failoverDrill).reconnect},
	{"cannot be called by one follower", (*failoverDrill).cutFollower, (*failoverDrill).reconnect},
}

// failoverDrill is the drill failover.
type failoverDrill struct {
	*drill
	leader                int
	readPause, writePause time.Duration // the longest
}

// failover: brokers with the settings of dsvctl init fail in several ways, and no call of a client may fail.
func (d *drill) failover() {
	f := &failoverDrill{drill: d}
	d.moreTime = 2*limit + *soak
	d.writers = 4
	d.options.Bundled = true
	d.Step("five machines run five nodes, and three Kafka brokers with TLS", func(ctx context.Context) error {
		z := zoneDrill{drill: d, layout: zoneLayouts["5"]}
		if err := d.network.Open(z.layout.zones); err != nil {
			return err
		}
		return z.begin(ctx, d.options.Logs)
	})
	d.Step("secrets are stored", d.store(enough/10))
	d.closing = append(d.closing, func() string {
		return fmt.Sprintf("longest pause of writes %.1f s, of reads of the same secrets %.1f s", f.writePause.Seconds(), f.readPause.Seconds())
	})
	if *soak > 0 {
		d.Step(fmt.Sprintf("nothing fails over in %v under load", *soak), f.soak)
	} else {
		f.planFaults()
	}
	d.Step("enough writes are acknowledged", func(ctx context.Context) error { return d.write(ctx, enough-d.acknowledged()) })
}

func (f *failoverDrill) planFaults() {
	for _, fault := range brokerFaults {
		f.plan("the leader", nextBroker, fault)
		f.plan("the leader, which is the controller too,", func(controller int) int { return controller }, fault)
	}
}

// plan adds the step of one fault. choose returns the broker that is to lead.
func (f *failoverDrill) plan(who string, choose func(controller int) int, fault brokerFault) {
	f.Step(who+" "+fault.what, func(ctx context.Context) error {
		if err := f.elect(ctx, choose); err != nil {
			return err
		}
		return f.strike(ctx, fault)
	})
}

// strike keeps the load up from before a fault until all is well again.
func (f *failoverDrill) strike(ctx context.Context, fault brokerFault) error {
	before, err := f.c.Kafka().Removals()
	if err != nil {
		return err
	}
	load, err := f.startHotLoad(ctx, 2*loadRest)
	if err != nil {
		return err
	}
	defer load.stop()
	if err := load.writes.goOn(ctx); err != nil {
		return err
	}
	if err := load.amidWrites(ctx, func() error { return fault.begin(f) }); err != nil {
		return err
	}
	if err := load.writes.goOn(ctx); err != nil {
		return err
	}
	if after, err := f.c.Kafka().Removals(); err != nil || after == before {
		return errors.Join(err, errors.New("no broker has logged the fault"))
	}
	if err := cluster.Retry(ctx, time.Minute, func() error { return f.othersMustRun(ctx) }); err != nil {
		return err
	}
	if err := fault.end(f, ctx); err != nil {
		return err
	}
	if err := cluster.Retry(ctx, 2*time.Minute, func() error { return f.allMayStop(ctx) }); err != nil {
		return err
	}
	summary, err := f.finish(load)
	f.Note("%s; %d retried after a 504", summary, load.gatewayTimeouts.Load())
	return err
}

// finish ends a load, and describes its pauses. The error is that of a call which has failed.
func (f *failoverDrill) finish(load *hotLoad) (string, error) {
	load.stop()
	f.readPause = max(f.readPause, load.reads.longest)
	f.writePause = max(f.writePause, load.writes.longest)
	summary := fmt.Sprintf("writes paused for %.1f s, reads for %.1f s", load.writes.longest.Seconds(), load.reads.longest.Seconds())
	return summary, errors.Join(load.writes.lastErr, load.reads.lastErr)
}

// withAdmin calls use until it succeeds.
func (f *failoverDrill) withAdmin(ctx context.Context, use func(*kafka.Admin, kafka.Roles) error) error {
	admin, err := f.c.Kafka().Admin()
	if err != nil {
		return err
	}
	defer admin.Close()
	return cluster.Retry(ctx, 2*time.Minute, func() error {
		roles, err := admin.Roles(ctx)
		if err != nil {
			return err
		}
		return use(admin, roles)
	})
}

func (f *failoverDrill) elect(ctx context.Context, choose func(controller int) int) error {
	return f.withAdmin(ctx, func(admin *kafka.Admin, roles kafka.Roles) error {
		f.leader = choose(roles.Controller)
		return admin.Lead(ctx, f.leader)
	})
}

// othersMustRun checks that status protects the machines and the zones of the two brokers that are in sync.
func (f *failoverDrill) othersMustRun(ctx context.Context) error {
	s, err := f.nodes[brokers].Status(ctx)
	if err != nil {
		return err
	}
	var protected []dsv.NodeID
	for _, m := range s.Members {
		stopsWrites := func(d dsv.Domain) bool { return d.Name == m.Zone && slices.Contains(d.Costs, dsv.CostWrites) }
		if strings.Contains(strings.Join(m.MustRun, ""), "runs Kafka broker") && slices.ContainsFunc(s.Domains, stopsWrites) {
			protected = append(protected, m.Node)
		}
	}
	if len(protected) != brokers-1 {
		return fmt.Errorf("status protects the brokers of %v", protected)
	}
	return nil
}

func (f *failoverDrill) allMayStop(ctx context.Context) error {
	s, err := f.nodes[brokers].Status(ctx)
	if err != nil {
		return err
	}
	for _, m := range s.Members {
		if len(m.MustRun) > 0 {
			return fmt.Errorf("%s must run: %q", m.Node, m.MustRun)
		}
	}
	return nil
}

func (f *failoverDrill) kill() error                       { return f.c.Kafka().Kill(f.leader) }
func (f *failoverDrill) restart(ctx context.Context) error { return f.c.Kafka().Restart(ctx, f.leader) }
func (f *failoverDrill) freeze() error                     { return f.c.Kafka().Pause(f.leader) }
func (f *failoverDrill) thaw(context.Context) error        { return f.c.Kafka().Resume(f.leader) }

func (f *failoverDrill) cutMachine() error {
	f.network.CutOff.Store(f.network.Machine(f.leader - 1))
	return nil
}

func (f *failoverDrill) cutFollower() error {
	to, err := netip.ParseAddrPort(f.c.Kafka().TLSBrokers()[f.leader-1])
	if err != nil {
		return err
	}
	f.network.CutLink.Store(&netns.Link{From: f.network.Machine(nextBroker(f.leader) - 1), To: to})
	return nil
}

func (f *failoverDrill) reconnect(context.Context) error {
	f.network.CutOff.Store(nil)
	f.network.CutLink.Store(nil)
	return nil
}

// failovers counts what Kafka has done about failures since its start.
type failovers struct{ leaders, controllers, removals int }

func (f *failoverDrill) countFailovers(ctx context.Context) (count failovers, _ error) {
	err := f.withAdmin(ctx, func(_ *kafka.Admin, roles kafka.Roles) error {
		removals, err := f.c.Kafka().Removals()
		count = failovers{roles.LeaderEpochs, roles.ControllerEpoch, removals}
		return err
	})
	return count, err
}

// soak checks that the short timeouts take no healthy broker for dead.
func (f *failoverDrill) soak(ctx context.Context) error {
	before, err := f.countFailovers(ctx)
	if err != nil {
		return err
	}
	load, err := f.startHotLoad(ctx, time.Second)
	if err != nil {
		return err
	}
	sleep.For(ctx, *soak)
	summary, failed := f.finish(load)
	after, err := f.countFailovers(ctx)
	if err != nil {
		return err
	}
	counts := fmt.Sprintf("%d changes of a leader, %d of the controller, %d removals from the in-sync replicas",
		after.leaders-before.leaders, after.controllers-before.controllers, after.removals-before.removals)
	if after != before {
		return errors.Join(errors.New(counts), failed)
	}
	f.Note("%s; %s", counts, summary)
	return failed
}
