package rollout

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/base/lists"
	"github.com/dsvault/dsv/internal/format"
	"github.com/dsvault/dsv/internal/operator/bundle"
	"github.com/dsvault/dsv/internal/operator/deb"
	"github.com/dsvault/dsv/internal/operator/doctor"
	"github.com/dsvault/dsv/internal/operator/machine"
	"github.com/dsvault/dsv/internal/operator/setup"
)

// closingTime bounds what is still done after a fault or an interrupt: the report, and the removal of uploads.
const closingTime = 15 * time.Second

// Installer installs packages on the machines. machine.SSH implements it.
type Installer interface {
	Upload(ctx context.Context, host string, p deb.Package) error
	RemoveUploads(ctx context.Context, host string) error
	InstallPackages(ctx context.Context, host string, names []string) error
	TrySettings(ctx context.Context, t machine.Trial, own bool) error
	LastLogLines(ctx context.Context, host string, role bundle.Role) (string, error)
}

// Doctor checks the machines. doctor.Remote implements it.
type Doctor interface {
	Cluster(ctx context.Context, hosts []string) []doctor.Report
	NewNode(ctx context.Context, t machine.Trial, dataDir string) doctor.Report
}

// Directory is the cluster directory.
type Directory interface {
	// Bundle returns the archive of a host's bundle. The caller wipes it.
	Bundle(host string) ([]byte, error)
	// Level returns the cluster's format level as far as the directory knows it, or 0.
	Level() format.Level
	HasAgingCertificates() (bool, error)
	RenewAging() error
}

// Host is a machine of the topology.
type Host struct {
	Name string
	// RunsDSV is false if the machine has only a broker.
	RunsDSV bool
	// Node is "" if the machine has none.
	Node dsv.NodeID
}

// Update brings machines to the state of the cluster directory and of some packages.
//
// No file records which steps are done. Each run asks the machines what they have and what their processes have
// started with, and does what is missing.
type Update struct {
	*Rollout
	Hosts []Host
	// Partial says that the operator has named the hosts, so that the cluster as a whole is left alone.
	Partial  bool
	Packages []deb.Package
	// Replace is as in machine.Options.
	Replace []string
	// RestartAll also restarts the processes for which nothing has changed.
	RestartAll bool
	DryRun     bool
	// KeepersNeeded is the number of keepers that unseal a node.
	KeepersNeeded int

	Directory Directory
	Installer Installer
	Doctor    Doctor
	AskNodes  func(ctx context.Context) Views
	// InstallFiles installs the bundle of a host, replaces the named files, and starts the processes that are new.
	InstallFiles func(ctx context.Context, host string, replace []string) error
	// PushCertificates sends hosts their certificates, and waits until the nodes and keepers use them.
	PushCertificates func(ctx context.Context, hosts []string) error

	// absent is the machine that a rollback leaves out, or nil.
	absent *Host
}

// step is one line of the plan.
type step struct {
	text string
	run  func(ctx context.Context) error
	// isCheck says that the step changes nothing.
	isCheck bool
	// needsLock says that no other command may work on the cluster meanwhile.
	needsLock bool
}

// Run makes a plan, and carries it out. It stops at the first fault, and can be repeated.
func (u *Update) Run(ctx context.Context) error {
	targets, err := u.inspect(ctx)
	if err != nil {
		return err
	}
	steps, err := u.plan(ctx, targets)
	if err != nil {
		return err
	}
	printStep := func(i int) { u.Printf("[%d/%d] %s", i+1, len(steps), steps[i].text) }
	if u.DryRun {
		for i := range steps {
			printStep(i)
		}
		u.Printf("This was a dry run, and nothing was changed.")
		return nil
	}
	if slices.ContainsFunc(steps, func(s step) bool { return s.needsLock }) {
		unlock, err := u.Lock(ctx)
		if err != nil {
			return err
		}
		defer unlock()
	}
	defer u.removeUploads(ctx, targets)
	for i, s := range steps {
		printStep(i)
		if err := s.run(ctx); err != nil {
			return u.stop(ctx, steps, i, err)
		}
	}
	if u.absent != nil {
		return u.leftOut()
	}
	return nil
}

// InstallPackages gives the machines their packages alone, for a restore or a new broker. It refuses to change the
// program of a process that runs.
func (u *Update) InstallPackages(ctx context.Context) error {
	targets, err := u.surveyHosts(ctx)
	if err != nil {
		return err
	}
	for _, t := range targets {
		for role, p := range t.state.Processes {
			if lacking := t.lacks(packageOf(role)); lacking != nil && p.Runs() {
				return refuse("a %s runs on %s, and has another version than %s", role, t.host, lacking.Path)
			}
		}
	}
	defer u.removeUploads(ctx, targets)
	err = onAll(targets, func(t *target) error {
		if err := u.upload(ctx, t); err != nil || len(t.packages) == 0 {
			return err
		}
		u.Printf("%s: installing %s", t.host, t.describePackages(t.packages))
		return u.Installer.InstallPackages(ctx, t.host, namesOf(t.packages))
	})
	if err != nil {
		return unfinished("not all machines have their packages: %v", err)
	}
	return nil
}

// stop reports the fault of a step, and the state in which that leaves the cluster.
func (u *Update) stop(ctx context.Context, steps []step, failed int, fault error) error {
	if !slices.ContainsFunc(steps[:failed+1], func(s step) bool { return !s.isCheck }) {
		return refuse("%v", fault)
	}
	if u.Stage != setup.InService { // The steps of a new cluster say themselves how to go on.
		return afterChanges(fault)
	}
	u.Printf("\nStopped at step %d of %d. The steps before it are done, and none after it has begun.", failed+1, len(steps))
	closing, cancel := context.WithTimeout(context.WithoutCancel(ctx), closingTime)
	defer cancel()
	u.Printf("%s", u.AskNodes(closing).describe())
	u.Printf("To continue, fix the problem and run the same command again.")
	if len(u.Packages) > 0 {
		u.Printf("To go back, run it with the previous packages.")
	}
	return dsv.E(dsv.KindUnavailable, dsv.CodeNotReady, afterChanges(fault).Error())
}

func (u *Update) upload(ctx context.Context, t *target) error {
	for _, p := range t.packages {
		if err := u.Installer.Upload(ctx, t.host, p); err != nil {
			return err
		}
	}
	return nil
}

// removeUploads covers all machines, since a run that was killed may have left packages there.
func (u *Update) removeUploads(ctx context.Context, targets []*target) {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), closingTime)
	defer cancel()
	lists.Parallel(targets, func(_ int, t *target) {
		_ = u.Installer.RemoveUploads(ctx, t.host) // The next run tries again.
	})
}

// onAll works on all machines at once. The error names each that has failed.
func onAll(targets []*target, work func(*target) error) error {
	faults := make([]string, len(targets))
	lists.Parallel(targets, func(i int, t *target) {
		if err := work(t); err != nil {
			faults[i] = fmt.Sprintf("%s: %s", t.host, strings.TrimPrefix(err.Error(), nothingChanged))
		}
	})
	faults = slices.DeleteFunc(faults, func(fault string) bool { return fault == "" })
	if len(faults) == 0 {
		return nil
	}
	return errors.New(strings.Join(faults, "\n"))
}

const nothingChanged = "nothing was changed: "

// afterChanges corrects the refusal of a step that other steps have preceded.
func afterChanges(err error) error {
	e, ok := errors.AsType[*dsv.Error](err)
	if !ok || !strings.HasPrefix(e.Detail, nothingChanged) {
		return err
	}
	return dsv.E(e.Kind, e.Code, strings.TrimPrefix(e.Detail, nothingChanged))
}

// refuse returns an error that comes before any change.
func refuse(format string, a ...any) error {
	return dsv.E(dsv.KindConflict, dsv.CodeExists, nothingChanged+fmt.Sprintf(format, a...))
}
