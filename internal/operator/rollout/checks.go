package rollout

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/dsvault/dsv/internal/base/lists"
	"github.com/dsvault/dsv/internal/operator/bundle"
	"github.com/dsvault/dsv/internal/operator/deb"
	"github.com/dsvault/dsv/internal/operator/doctor"
	"github.com/dsvault/dsv/internal/operator/machine"
	"github.com/dsvault/dsv/internal/operator/setup"
	"github.com/dsvault/dsv/internal/protocol/health"
)

// firstWait bounds the wait for a healthy cluster before the first restart. It is long enough for a process that an
// interrupted run has restarted.
const firstWait = time.Minute

// checkMachines uploads the packages, and has them check each machine before they are installed.
func (p *planner) checkMachines(ctx context.Context) error {
	var mu sync.Mutex
	var reports []doctor.Report
	err := onAll(p.targets, func(t *target) error {
		if err := p.upload(ctx, t); err != nil {
			return err
		}
		report, err := p.checkMachine(ctx, t)
		mu.Lock()
		defer mu.Unlock()
		reports = append(reports, report)
		return err
	})
	if err != nil {
		return err
	}
	slices.SortFunc(reports, func(a, b doctor.Report) int { return strings.Compare(a.Machine, b.Machine) })
	return p.reportFindings(reports)
}

func (p *planner) checkMachine(ctx context.Context, t *target) (doctor.Report, error) {
	var ports []uint16
	for _, pr := range t.processes {
		if pr.IsNew() {
			ports = append(ports, pr.ports...)
		}
	}
	report := doctor.Surveyed(t.host, t.state, ports)
	node := t.process(bundle.Node)
	if node == nil {
		return report, nil
	}
	archive, err := p.Directory.Bundle(t.host)
	if err != nil {
		return report, err
	}
	defer clear(archive)
	trial := machine.Trial{Host: t.host, Archive: archive, Uploaded: t.lacks(deb.DSV) != nil}
	if node.IsNew() {
		results := p.Doctor.NewNode(ctx, trial, t.dataDir).Results
		report.Results = append(report.Results, lists.FilterMap(results, p.weighForNewNode)...)
		return report, nil
	}
	if len(node.reasons) == 0 {
		return report, nil
	}
	if err := p.Installer.TrySettings(ctx, trial, slices.Contains(node.Kept, bundle.ConfigFile)); err != nil {
		return report, fmt.Errorf("%s would not start: %w", node.Who(), err)
	}
	return report, nil
}

// weighForNewNode drops a result that only says that Kafka is not set up yet. A node that joins a running cluster may
// be the very cure for a machine that is off, so such a failure only warns.
func (p *planner) weighForNewNode(r doctor.Result) (doctor.Result, bool) {
	joins := p.Partial || slices.ContainsFunc(p.views, func(v View) bool { return v.Err == nil })
	if r.State == doctor.Failed && joins && r.IsAboutOtherMachines() {
		r.State = doctor.Warning
	}
	return r, p.Stage == setup.InService || !r.IsAboutAbsentKafka()
}

// checkCluster fails unless the cluster can do without a process, and the doctor finds no failure. It runs the doctor
// in any case, since that may know the cause.
func (p *planner) checkCluster(ctx context.Context) error {
	wait := min(p.Timeout, firstWait)
	if p.startsProcesses() {
		wait = p.Timeout
	}
	waiting, cancel := context.WithTimeout(ctx, wait)
	defer cancel()
	unsettled := p.awaitSettled(waiting, "")
	if ctx.Err() != nil {
		return ctx.Err()
	}
	reports := p.Doctor.Cluster(ctx, hostsOf(p.targets))
	for i := range reports {
		reports[i].Results = slices.DeleteFunc(reports[i].Results, func(r doctor.Result) bool { return p.renews && r.WarnsOfExpiry() })
	}
	return errors.Join(unsettled, p.reportFindings(reports))
}

// startsProcesses reports whether a step before the restarts starts a process, which may need long to catch up.
func (p *planner) startsProcesses() bool {
	return len(p.restarted) > 0 || slices.ContainsFunc(p.all(), (*process).IsNew)
}

// reportFindings prints the doctor's failures and warnings, and fails if there are failures.
func (u *Update) reportFindings(reports []doctor.Report) error {
	failures := doctor.Findings(reports, doctor.Failed)
	for _, line := range health.Lines(slices.Concat(failures, doctor.Findings(reports, doctor.Warning))) {
		u.Printf("%s", line)
	}
	if len(failures) > 0 {
		return errors.New("the doctor's checks have failed. Fix the problems listed above, and run this again")
	}
	return nil
}
