package status

import (
	"fmt"
	"slices"
	"strings"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/base/lists"
	"github.com/dsvault/dsv/internal/commitlog"
	"github.com/dsvault/dsv/internal/protocol/health"
)

// diagnose names the machines, links, brokers and disks at fault, and marks what follows from each. If several explain
// a finding, the first one counts. Slow disks come last, because each rests on the word of one node.
func (r *report) diagnose() {
	var found []*health.Finding
	if r.alarm(health.MembersDisagree) == nil { // Otherwise the sides refuse each other's connections.
		for _, f := range r.survey.faults() {
			if f.finding.Kind == health.MachineCutOff && !r.survey.isIsolated() {
				r.cutOffMachine = f.machine
			}
			found = append(found, r.explainMachine(r.explainGaps(f.finding, f.gaps), f.machine))
		}
	}
	found = slices.Concat(found, r.brokerDisks(), r.silentBrokers(), r.deafKeepers(), r.slowBrokers(), r.slowDisks())
	for _, f := range slices.Concat(found, r.slowLog(), r.laggingBrokers()) {
		if f.Kind.Severity() > health.Warning {
			r.reasons = append(r.reasons, f)
		} else {
			r.add(f)
		}
	}
}

// explainGaps marks f as the cause of what nodes suffer from not reaching some processes.
func (r *report) explainGaps(f *health.Finding, gaps []gap) *health.Finding {
	for _, g := range gaps {
		own := g.from == r.survey.self
		switch {
		case g.to.role == roleNode && own:
			f = f.ExplainingAbout(g.to.subject(), health.MemberDown)
		case g.to.role == roleKeeper:
			f = f.ExplainingAbout(g.from.subject(), health.RootKeyAtRisk).ExplainingAbout(g.to.subject(), health.KeeperDown)
		case g.to.role == roleBroker && r.holdsUpLog(g.to):
			f = f.ExplainingAbout(g.from.subject(), health.LogThroughPeers, health.MemberStalled, health.MemberUnsure)
			if own {
				f = r.explainLog(f)
			}
		}
	}
	return f
}

// explainMachine marks f as the cause of what is wrong with the broker on a machine, and with the log if it needs that
// broker.
func (r *report) explainMachine(f *health.Finding, machine string) *health.Finding {
	for _, p := range r.survey.on(machine) {
		if p.role == roleBroker {
			f = r.explainBroker(f.ExplainingAbout(p.subject(), health.BrokerDown, health.BrokerSlow), p)
		}
	}
	return f
}

func (r *report) explainBroker(f *health.Finding, broker process) *health.Finding {
	outOfSync := lists.Map(r.Log.OutOfSync(), func(id int32) string { return fmt.Sprint(id) })
	if slices.Contains(outOfSync, broker.id) {
		f = f.Explaining(health.BrokersOutOfSync)
	}
	if r.holdsUpLog(broker) {
		f = r.explainLog(f).Explaining(health.BrokersOutOfSync)
	}
	return f
}

func (r *report) explainLog(f *health.Finding) *health.Finding {
	if r.Log.Outage().Cause == commitlog.TopicsRefused {
		return f
	}
	return f.Explaining(health.LogDown, health.LogCutOff, health.LogSlow, health.Lagging, health.WriteUndecided)
}

// holdsUpLog reports whether a fault of a broker can be why the log fails: it leads, or Kafka lacks brokers.
func (r *report) holdsUpLog(broker process) bool {
	cause := r.Log.Outage().Cause
	return slices.Contains(r.leaders(), broker) || cause == commitlog.NoLeader || cause == commitlog.TakesNoRecords
}

func (r *report) leaders() []process {
	return lists.FilterMap(r.contacts, func(b commitlog.BrokerContact) (process, bool) { return r.brokerOf(b), b.Leads })
}

// ledBy returns a clause that names the leaders of a replicated log, or "".
func (r *report) ledBy() string {
	leaders := lists.Map(r.leaders(), process.String)
	if len(leaders) == 0 {
		return ""
	}
	return ". The log is led by " + strings.Join(leaders, ", ")
}

// brokerDisks returns a finding for each broker whose disk fills up. If the broker is down and its disk was full, that
// is the cause, and to start it would not help.
func (r *report) brokerDisks() []*health.Finding {
	return lists.FilterMap(r.st.Log.Disks, func(d dsv.BrokerDisk) (*health.Finding, bool) {
		p := r.newProcess(roleBroker, d.Broker, strings.ToLower(d.Host))
		isDown := r.survey.isDown(p)
		isLast := len(r.contacts) == 0 && !r.st.Log.Available // A log that is not replicated has no contacts.
		if !isFull(d) || !isDown && !isLast {
			f := brokerDiskLow(d)
			return f, f != nil
		}
		f := r.explainBroker(brokerDiskFull(d).ExplainingAbout(p.subject(), health.BrokerDown), p)
		if !r.st.Log.Available {
			f = r.explainLog(f)
		}
		return f, true
	})
}

// silentBrokers returns a finding for each broker that is down. If all are, LogDown says so once.
func (r *report) silentBrokers() (found []*health.Finding) {
	for _, b := range r.contacts {
		p := r.brokerOf(b)
		if !r.survey.isDown(p) {
			continue
		}
		gaps := r.survey.gapsTo(p)
		f := brokerDown(b, reportersOf(gaps), !slices.Contains(r.Log.OutOfSync(), b.ID))
		found = append(found, r.explainBroker(r.explainGaps(f.About(p.subject(), ""), gaps), p))
	}
	if len(found) == len(r.contacts) {
		return nil
	}
	return found
}

// slowBrokers returns a finding for each broker that this node reaches, and that does not respond in time.
func (r *report) slowBrokers() (found []*health.Finding) {
	for _, b := range r.contacts {
		p := r.brokerOf(b)
		if !b.Slow || r.survey.isDown(p) {
			continue
		}
		f := health.BrokerSlow.Newf("Kafka %s takes connections, but needs seconds to answer: the network is not at fault", p)
		waiting := lists.FilterMap(r.survey.processes, func(n process) (gap, bool) { return gap{n, p}, n.role == roleNode })
		found = append(found, r.explainBroker(r.explainGaps(f.About(p.subject(), ""), waiting), p))
	}
	return found
}

// deafKeepers returns a finding for each keeper that answers only this node, on its own machine.
func (r *report) deafKeepers() (found []*health.Finding) {
	s := r.survey
	for _, p := range s.processes {
		if p.role == roleKeeper && s.isDown(p) && s.reaches(s.self, p) {
			f := health.KeeperDown.Newf("%s runs, but does not answer %s", p, reportersOf(s.gapsTo(p)))
			found = append(found, f.About(p.subject(), "").WithNext("Open the keeper's port in the firewall of that machine."))
		}
	}
	return found
}

// slowDisks returns a finding for each node that reports its own disk as slow.
func (r *report) slowDisks() (found []*health.Finding) {
	for _, p := range r.survey.processes {
		if !r.survey.views[p].GetDiskSlow() {
			continue
		}
		f := health.DiskSlow.Newf("the disk of %s takes a second or more for each write", p).
			About(p.subject(), "the disks of %s take a second or more for each write").
			ExplainingAbout(p.subject(), health.MemberStalled, health.MemberUnsure, health.MissingShards)
		if p == r.survey.self {
			f = f.Explaining(health.DiskHangs, health.Lagging)
		}
		// Kafka waits for each broker that is in sync, so a slow follower holds up the log too.
		if slices.ContainsFunc(r.survey.on(p.machine()), func(q process) bool { return q.role == roleBroker }) {
			f = r.explainMachine(f, p.machine()).Explaining(health.LogSlow)
		}
		found = append(found, f)
	}
	return found
}

// slowLog returns a finding if this node, or several others, wait long for Kafka.
func (r *report) slowLog() []*health.Finding {
	waits := func(p process) bool { return r.survey.views[p].GetLogSlow() }
	isSlow := waits(r.survey.self) || lists.Count(r.survey.processes, waits) >= witnesses
	if !isSlow || !r.st.Log.Available {
		return nil
	}
	return []*health.Finding{
		health.LogSlow.Newf("Kafka takes a second or more for each record, so writes wait or fail%s", r.ledBy()),
	}
}

// laggingBrokers returns a finding if Kafka counts some brokers as out of sync.
func (r *report) laggingBrokers() []*health.Finding {
	ids := r.Log.OutOfSync()
	if len(ids) == 0 {
		return nil
	}
	running := lists.Count(r.contacts, func(b commitlog.BrokerContact) bool {
		return slices.Contains(ids, b.ID) && r.survey.isUp(r.brokerOf(b))
	})
	if running < len(ids) {
		return []*health.Finding{health.BrokersOutOfSync.Newf("the Kafka brokers with the ids %v are down or out of sync", ids)}
	}
	f := health.BrokersOutOfSync.Newf("the Kafka brokers with the ids %v run, but are out of sync%s", ids, r.ledBy())
	return []*health.Finding{f.WithNext("Wait a minute. If they do not catch up, check their disks and their network to the leader.")}
}
