// Package rollout orders the steps of `dsvctl install --dir`. A Rollout sets up and restarts the brokers of the package
// dsv-kafka, and an Update also installs packages and restarts nodes and keepers.
//
// Each broker is a KRaft voter. One that comes back empty has forgotten what it acknowledged, and would vote for a
// broker that lacks it too. So a disk is formatted in two cases only: no broker has any data, or the other brokers
// prove that they have all of it. In the first case all disks are formatted before any broker starts. An interrupted
// run thus never looks like a lost disk, and no file needs to remember it.
package rollout

import (
	"context"
	"crypto/x509"
	"fmt"
	"slices"
	"time"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/base/sleep"
	"github.com/dsvault/dsv/internal/operator/bundle"
	"github.com/dsvault/dsv/internal/operator/machine"
	"github.com/dsvault/dsv/internal/operator/setup"
)

// DefaultTimeout bounds each wait for the brokers or the nodes.
const DefaultTimeout = 5 * time.Minute

// repairTime is long enough for brokers that have just been started.
const repairTime = time.Minute

// Machines reaches the brokers' machines. machine.SSH implements it.
type Machines interface {
	BrokerDisk(ctx context.Context, host string) (machine.Disk, error)
	FormatBroker(ctx context.Context, host, kafkaID string) error
	Survey(ctx context.Context, host string) (machine.State, error)
	Restart(ctx context.Context, host string, role bundle.Role) error
}

// Kafka reaches the running brokers. setup.OwnKafka implements it.
type Kafka interface {
	ID() string
	AwaitInSync(ctx context.Context, absent ...int32) error
	AllowNodes(ctx context.Context) error
	CorrectTopics(ctx context.Context) error
	CreateLog(ctx context.Context) error
}

// Broker is a broker of the topology.
type Broker struct {
	ID   int32
	Host string
	// Address is where the broker serves clients.
	Address string
	// Compromised keeps the machine from being asked or installed.
	Compromised bool
}

// Rollout installs the machines of one cluster. Each of its methods can be repeated after an error.
type Rollout struct {
	Brokers  []Broker
	Stage    setup.Stage
	Machines Machines
	Kafka    Kafka
	// Deliver installs the bundles of hosts. With start, it starts their keepers, their formatted brokers, and their
	// nodes if the log exists.
	Deliver func(ctx context.Context, hosts []string, start bool) error
	// Shown returns the certificates that the server at an address shows.
	Shown func(ctx context.Context, address string) ([]*x509.Certificate, error)
	// Lock keeps other commands from restarting processes, until unlock is called.
	Lock func(ctx context.Context) (unlock func(), err error)
	// AwaitHealthy waits until the nodes call the cluster healthy.
	AwaitHealthy func(ctx context.Context) error
	Timeout      time.Duration
	Printf       func(format string, a ...any)

	// Unasked says that Create has left the brokers alone because none of their machines answered.
	Unasked bool
}

// Create brings up a cluster that has no log yet, on hosts and on the machines of its brokers. It does nothing and
// returns false if the cluster has a log, or if the operator runs the brokers.
func (r *Rollout) Create(ctx context.Context, hosts []string) (bool, error) {
	if r.Stage == setup.InService {
		return false, nil
	}
	disks := r.survey(ctx)
	if !disks.packaged() {
		r.Unasked = len(disks) > 0 && len(disks.in(unknown)) == len(disks)
		for _, d := range disks.in(unknown) {
			r.Printf("%s: you must manage the broker yourself: %q", d.Host, d.err)
		}
		return false, nil
	}
	if err := disks.checkNewKafka(); err != nil {
		return true, err
	}
	empty := disks.in(machine.DiskNew, machine.DiskLost)
	lostOwn := len(disks.in(machine.DiskLost)) > 0 && r.Stage != setup.Restoring // A restore may reuse the old machines.
	hasRun := r.Stage == setup.PartialLog || len(disks.in(machine.DiskUsed)) > 0 || lostOwn
	if hasRun && len(empty) < len(disks) && 2*len(empty) > len(disks) {
		return true, refusal("these brokers have run before, and the disk is empty on %s. Mount these; if they are lost, "+
			"empty the others too, and add \"--format-broker %s\"", empty, disks)
	}
	if len(empty) > 0 && hasRun {
		return true, refusal("these brokers have run before, and the disk is empty on %[1]s. Mount it; if it is lost, add \"--format-broker %[1]s\"", empty)
	}
	if err := r.bringUp(ctx, empty, union(hosts, disks.hosts())); err != nil {
		return true, err
	}
	if r.Stage == setup.Restoring {
		return true, nil
	}
	if err := r.within(ctx, r.Kafka.CreateLog); err != nil {
		return true, err
	}
	if err := r.Deliver(ctx, hosts, true); err != nil {
		return true, err
	}
	r.Printf("waiting for the nodes, for up to %s", r.Timeout)
	return true, r.within(ctx, r.AwaitHealthy)
}

// Repair corrects the ACLs and the topics' settings of a cluster in service, if its brokers have the package.
func (r *Rollout) Repair(ctx context.Context) error {
	if r.Stage != setup.InService || !r.survey(ctx).packaged() {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, min(r.Timeout, repairTime))
	defer cancel()
	for {
		err := r.Kafka.AllowNodes(ctx)
		if err == nil {
			err = r.Kafka.CorrectTopics(ctx)
		}
		if dsv.KindOf(err) != dsv.KindUnavailable {
			return err
		}
		if !sleep.For(ctx, time.Second) {
			return unfinished("the machines are installed, but the ACLs and topics were not checked, because Kafka does not answer")
		}
	}
}

// Format installs hosts whose brokers have empty disks, and waits until these have copied the log.
func (r *Rollout) Format(ctx context.Context, hosts []string) error {
	disks := r.survey(ctx)
	named, err := disks.named(hosts)
	if err != nil {
		return err
	}
	empty := named.in(machine.DiskNew, machine.DiskLost)
	if err := r.checkFormat(ctx, disks, empty); err != nil {
		return err
	}
	for _, host := range named.in(machine.DiskUsed).hosts() {
		r.Printf("%s: the broker's disk has data, and is not formatted", host)
	}
	if err := r.bringUp(ctx, empty, hosts); err != nil {
		return err
	}
	switch {
	case r.Stage != setup.InService:
		r.Printf("To continue, run dsvctl install again, without --format-broker and hosts.")
	case len(disks.in(machine.DiskUsed, machine.DiskUnmanaged, unknown)) == 0:
		r.Printf("This Kafka is empty. Give it the log with dsvctl log rebuild, or with dsvctl log move if another Kafka has it.")
	}
	return nil
}

// checkFormat refuses unless the empty disks can be formatted without a loss of records.
func (r *Rollout) checkFormat(ctx context.Context, all, empty disks) error {
	blank := all.in(machine.DiskNew, machine.DiskLost, machine.DiskFormatted)
	allEmpty := all.in(machine.DiskNew, machine.DiskLost)
	switch {
	case len(blank) < len(all) && 2*len(blank) >= len(all):
		return refusal("the brokers on %s have no data, and could outvote those that have. Mount their disks, or rebuild the log on a new Kafka", blank)
	case len(allEmpty) > len(empty):
		return refusal("the disk is empty on %s. Name each such host, or mount its disk", allEmpty)
	case len(blank) == len(all):
		return all.checkNewKafka()
	case len(empty) == 0:
		return nil
	}
	r.Printf("checking that the other brokers have every record, for up to %s", r.Timeout)
	if err := r.awaitInSync(ctx, blank.ids()...); err != nil {
		return refusal("an empty broker could make Kafka lose records now, because %v. Fix that, and run this again", err)
	}
	return nil
}

// bringUp formats the empty disks, starts hosts, and waits for a Kafka that the nodes can use.
func (r *Rollout) bringUp(ctx context.Context, empty disks, hosts []string) error {
	if len(empty) > 0 {
		if err := r.Deliver(ctx, hosts, false); err != nil {
			return err
		}
	}
	for _, host := range empty.hosts() {
		if err := r.Machines.FormatBroker(ctx, host, r.Kafka.ID()); err != nil {
			return unfinished("the broker on %s was not formatted: %v", host, err)
		}
		r.Printf("%s: formatted the broker's disk", host)
	}
	if err := r.Deliver(ctx, hosts, true); err != nil {
		return err
	}
	if err := r.awaitAll(ctx); err != nil {
		return err
	}
	return r.within(ctx, r.Kafka.AllowNodes)
}

func (r *Rollout) awaitAll(ctx context.Context) error {
	r.Printf("waiting for the brokers, for up to %s", r.Timeout)
	if err := r.awaitInSync(ctx); err != nil {
		return unfinished("the brokers are not in sync: %v. See journalctl -u dsv-kafka on their machines", err)
	}
	r.Printf("all brokers are in sync")
	return nil
}

func (r *Rollout) awaitInSync(ctx context.Context, absent ...int32) error {
	return r.within(ctx, func(ctx context.Context) error { return r.Kafka.AwaitInSync(ctx, absent...) })
}

func (r *Rollout) within(ctx context.Context, step func(context.Context) error) error {
	ctx, cancel := context.WithTimeout(ctx, r.Timeout)
	defer cancel()
	return step(ctx)
}

func union(a, b []string) []string {
	return slices.Compact(slices.Sorted(slices.Values(slices.Concat(a, b))))
}

// refusal is refuse for a matter of the brokers.
func refusal(format string, a ...any) error {
	return refuse(format+": see docs/operate/brokers.md", a...)
}

// unfinished is an error after which the same command goes on.
func unfinished(format string, a ...any) error {
	return dsv.E(dsv.KindUnavailable, dsv.CodeLogUnavailable, fmt.Sprintf(format, a...)+". Fix that, and run this again")
}
