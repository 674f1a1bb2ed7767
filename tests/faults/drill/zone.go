package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/base/lists"
	"github.com/dsvault/dsv/internal/protocol/placement"
	"github.com/dsvault/dsv/tests/kit/cluster"
	"github.com/dsvault/dsv/tests/kit/ledger"
)

var (
	layoutNames = flag.String("layouts", "3,4,5", "the layouts of the drill zone, by their numbers of zones")
	faultNames  = flag.String("faults", "kill,split,wipe", "how the drill zone takes a zone away")
)

// zoneLayout is a layout of docs/install/zones.md. The first three zones have a keeper and a broker each.
type zoneLayout struct {
	zones, nodes int
	costs        []string // of the loss of a zone, with the quorum that init proposes
}

var zoneLayouts = map[string]zoneLayout{
	"3": {3, 6, []string{dsv.CostWrites}},
	"4": {4, 4, nil},
	"5": {5, 5, nil},
}

// zoneFault is a way to lose a zone, and to get it back.
type zoneFault struct {
	what       string
	zone       int
	begin, end func(z *zoneDrill, ctx context.Context, zone int) error
}

var zoneFaults = map[string]zoneFault{
	"kill":  {"is killed", 0, (*zoneDrill).kill, (*zoneDrill).restart},
	"split": {"is cut off from the network", 1, (*zoneDrill).split, (*zoneDrill).rejoin},
	"wipe":  {"is killed, and its disks are wiped", 2, (*zoneDrill).wipe, (*zoneDrill).restart},
}

func checkZoneFlags() error {
	for name := range strings.SplitSeq(*layoutNames, ",") {
		if _, known := zoneLayouts[name]; !known {
			return fmt.Errorf("there is no layout %q, only 3, 4 and 5", name)
		}
	}
	for name := range strings.SplitSeq(*faultNames, ",") {
		if _, known := zoneFaults[name]; !known {
			return fmt.Errorf("there is no fault %q, only kill, split and wipe", name)
		}
	}
	return nil
}

func zoneName(zone int) string { return string(rune('a' + zone)) }

// zoneDrill is the drill zone on one layout.
type zoneDrill struct {
	*drill
	layout                zoneLayout
	load                  *steadyLoad
	readPause, writePause time.Duration // the longest
}

// zone: each layout loses a zone in each way, which must cost what status has said before.
func (d *drill) zone() {
	d.moreTime = 2 * limit
	d.Step("each zone has a network namespace", func(context.Context) error { return d.network.Open(5) })
	logs := d.options.Logs
	for name := range strings.SplitSeq(*layoutNames, ",") {
		z := &zoneDrill{drill: d, layout: zoneLayouts[name]}
		d.Step(fmt.Sprintf("%d nodes and three Kafka brokers are up in %s zones", z.layout.nodes, name),
			func(ctx context.Context) error { return z.begin(ctx, filepath.Join(logs, name)) })
		d.Step("secrets are stored", d.store(enough))
		for fault := range strings.SplitSeq(*faultNames, ",") {
			z.plan(zoneFaults[fault])
		}
		d.closing = append(d.closing, z.summary)
	}
}

func (z *zoneDrill) plan(f zoneFault) {
	z.Step("status says", func(ctx context.Context) error { return z.forecast(ctx, f.zone) })
	z.Step("under load, zone "+zoneName(f.zone)+" "+f.what, func(ctx context.Context) error {
		z.load = z.startSteadyLoad(ctx)
		if err := z.load.writes.goOn(ctx); err != nil {
			return err
		}
		return f.begin(z, ctx, f.zone)
	})
	z.Step("reads go on", func(ctx context.Context) error { return z.load.reads.goOn(ctx) })
	if z.stopsWrites() {
		z.Step("a write is refused", func(ctx context.Context) error { return z.writeFails(ctx, (f.zone+1)%z.layout.zones) })
	} else {
		z.Step("writes go on", func(ctx context.Context) error { return z.load.writes.goOn(ctx) })
	}
	z.Step("every secret is read without the zone", z.readAll)
	z.Step("the zone is back, and all is healthy without custodians", func(ctx context.Context) error {
		if err := f.end(z, ctx, f.zone); err != nil {
			return err
		}
		err := errors.Join(z.load.writes.goOn(ctx), z.healthy(ctx))
		z.load.stop()
		reads, writes := z.load.reads.longest, z.load.writes.longest
		z.Note("reads paused for %.1f s, writes for %.1f s", reads.Seconds(), writes.Seconds())
		z.readPause = max(z.readPause, reads)
		z.writePause = max(z.writePause, writes)
		return err
	})
}

func (z *zoneDrill) stopsWrites() bool { return slices.Contains(z.layout.costs, dsv.CostWrites) }

func (z *zoneDrill) summary() string {
	text := fmt.Sprintf("%d zones: longest pause of reads %.1f s, of writes %.1f s",
		z.layout.zones, z.readPause.Seconds(), z.writePause.Seconds())
	if z.stopsWrites() {
		text += " (they wait for the zone)"
	}
	return text
}

// zoneOf returns the zone of a process such as n1, k1 or b1.
func (z *zoneDrill) zoneOf(process string) int {
	number, _ := strconv.Atoi(process[1:])
	return (number - 1) % z.layout.zones
}

// begin starts the cluster of this layout, in the place of the one before.
func (z *zoneDrill) begin(ctx context.Context, logs string) error {
	if err := errors.Join(z.retire(ctx), os.MkdirAll(logs, 0o700)); err != nil {
		return err
	}
	processes := []string{"k1", "k2", "k3"}
	for i := range z.layout.nodes {
		processes = append(processes, fmt.Sprint("n", i+1))
	}
	o := &z.options
	o.Zones = nil
	for _, name := range processes {
		o.Zones = o.Zones.With(dsv.NodeID(name), zoneName(z.zoneOf(name)))
	}
	o.Logs = logs
	o.Nodes = z.layout.nodes
	o.Kafka = 3
	o.Java = []string{"-XX:TieredStopAtLevel=1"}
	o.Machine = func(name string) (string, func(*exec.Cmd) error) {
		return z.network.Host(z.zoneOf(name))
	}
	return z.start(ctx)
}

// retire compares all secrets of the cluster, if one runs, and removes it.
func (d *drill) retire(ctx context.Context) error {
	if d.c == nil {
		return nil
	}
	if lost, err := d.checkLedger(ctx); err != nil {
		return fmt.Errorf("the cluster before has lost %d of %d: %w", lost, d.acknowledged(), err)
	}
	d.retired += d.acknowledged()
	d.ledger = ledger.Ledger{}
	err := d.c.Close()
	d.c = nil
	return errors.Join(err, os.RemoveAll(d.options.Dir))
}

// forecast waits until status gives a zone the costs of the layout, and permits a rolling restart.
func (z *zoneDrill) forecast(ctx context.Context, zone int) error {
	return cluster.Retry(ctx, 2*time.Minute, func() error {
		s, err := z.clients[0].Status(ctx)
		if err != nil {
			return err
		}
		brokerLags := slices.ContainsFunc(s.Findings, func(f dsv.Finding) bool { return f.ID == "brokers-out-of-sync" })
		mustRun := slices.ContainsFunc(s.Members, func(m dsv.MemberStatus) bool { return len(m.MustRun) > 0 })
		if brokerLags || mustRun || len(s.Domains) != z.layout.zones {
			return fmt.Errorf("status has the findings %v, and the domains %v", s.Findings, s.Domains)
		}
		domain := s.Domains[zone]
		if !slices.Equal(domain.Costs, z.layout.costs) || placement.Unsafe(domain) {
			return errors.New(placement.Describe(domain))
		}
		z.Note("n=%d k=%d w=%d, %s", s.N, s.K, s.W, placement.Describe(domain))
		return nil
	})
}

// writeFails checks that a client in a zone gets no write acknowledged by the first node there.
func (z *zoneDrill) writeFails(ctx context.Context, zone int) error {
	cmd := z.c.Ctl(ctx, "secret", "put", "drill/refused:"+zoneName(zone), "-", "--addr", z.c.Endpoint(zone), "--timeout", "6s")
	cmd.Stdin = strings.NewReader(time.Now().String())
	return z.network.Machine(zone).Do(func() error {
		out, err := cmd.CombinedOutput()
		const exitUnavailable = 7
		if cmd.ProcessState.ExitCode() != exitUnavailable {
			return fmt.Errorf("a write in zone %s ends with %v: %s", zoneName(zone), err, out)
		}
		return nil
	})
}

// processes returns the keeper and the nodes of a zone.
func (z *zoneDrill) processes(zone int) []*cluster.Process {
	all := []*cluster.Process{z.c.Keeper(zone)}
	for i := zone; i < z.layout.nodes; i += z.layout.zones {
		all = append(all, z.c.Node(i))
	}
	return all
}

func (z *zoneDrill) kill(_ context.Context, zone int) error {
	kills := []func() error{func() error { return z.c.Kafka().Kill(zone + 1) }}
	for _, p := range z.processes(zone) {
		kills = append(kills, p.Kill)
	}
	errs := make([]error, len(kills))
	lists.Parallel(kills, func(i int, kill func() error) { errs[i] = kill() })
	return errors.Join(errs...)
}

// wipe strikes at the worst moment: a node of another zone is off, so the newest writes have only w shards.
func (z *zoneDrill) wipe(ctx context.Context, zone int) error {
	other := z.c.Node((zone + 1) % z.layout.zones)
	if err := errors.Join(other.Stop(), z.load.writes.goOn(ctx), z.kill(ctx, zone)); err != nil {
		return err
	}
	for i := zone; i < z.layout.nodes; i += z.layout.zones {
		if err := os.RemoveAll(z.c.DataDir(i)); err != nil {
			return err
		}
	}
	return errors.Join(other.Start(), z.c.Kafka().Wipe(ctx, zone+1))
}

func (z *zoneDrill) restart(ctx context.Context, zone int) error {
	started := lists.Map(z.processes(zone), (*cluster.Process).Start)
	return errors.Join(append(started, z.c.Kafka().Restart(ctx, zone+1))...)
}

func (z *zoneDrill) split(ctx context.Context, zone int) error {
	z.network.CutOff.Store(z.network.Machine(zone))
	z.Note("a write inside it is refused")
	return z.writeFails(ctx, zone)
}

func (z *zoneDrill) rejoin(context.Context, int) error {
	z.network.CutOff.Store(nil)
	return nil
}
