package rollout

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/dsvault/dsv/internal/base/lists"
	"github.com/dsvault/dsv/internal/format"
	"github.com/dsvault/dsv/internal/operator/bundle"
	"github.com/dsvault/dsv/internal/operator/deb"
	"github.com/dsvault/dsv/internal/operator/machine"
	"github.com/dsvault/dsv/internal/operator/setup"
)

// planner collects the steps of an update, and remembers what they have covered.
type planner struct {
	*Update
	targets []*target
	views   Views
	steps   []step
	// renews says that the plan renews certificates.
	renews bool

	hasPackage map[*target][]string
	hasFiles   map[*target]bool
	restarted  map[*process]bool
}

// plan returns the steps, or the reason to take none.
func (u *Update) plan(ctx context.Context, targets []*target) ([]step, error) {
	p := &planner{Update: u, targets: targets, hasPackage: map[*target][]string{}, hasFiles: map[*target]bool{}, restarted: map[*process]bool{}}
	if u.Stage == setup.InService {
		p.views = u.AskNodes(ctx)
	}
	if err := cmp.Or(p.views.checkToken(), p.checkLevel(), p.checkStopped()); err != nil {
		return nil, err
	}
	p.addCheck("check the machines", p.checkMachines)
	switch {
	case u.absent != nil:
		p.planWithoutMachine()
	case u.Stage == setup.InService:
		p.planInService()
	default:
		p.planCreation()
	}
	return p.steps, nil
}

// level returns the cluster's format level, or 0 if neither a node nor the directory tells it.
func (p *planner) level() format.Level { return max(p.views.level(), p.Directory.Level()) }

// checkLevel refuses a package whose nodes could not read the cluster's log.
func (p *planner) checkLevel() error {
	for _, given := range p.Packages {
		if given.Name == deb.DSV && !given.Level.Includes(p.level()) {
			return refuse("the cluster has format level %d, and the nodes of %s understand only level %d. "+
				"The only way back is a restore: see docs/operate/upgrade.md#roll-back", p.level(), given.Path, given.Level)
		}
	}
	return nil
}

// planCreation plans a cluster that has no log yet, and so serves nobody.
func (p *planner) planCreation() {
	p.addPackagesAtOnce(p.targets)
	hosts := hostsOf(p.targets)
	p.add("install the files, set up Kafka, and start all processes", func(ctx context.Context) error {
		if !p.Partial {
			if handled, err := p.Create(ctx, hosts); handled {
				return err
			}
		}
		return p.Deliver(ctx, hosts, true)
	})
}

// planInService first brings up what is down or new, since that takes nothing from the cluster. It then restarts one
// process at a time: the nodes, the keepers, and the brokers.
func (p *planner) planInService() {
	p.planStopped()
	p.planDownProcesses()
	p.planNewProcesses()
	p.renews = p.renewsCertificates()
	mustRestart := func(pr *process) bool { return len(pr.reasons) > 0 && !p.restarted[pr] }
	if p.renews || slices.ContainsFunc(p.all(), mustRestart) {
		p.addCheck("check that the cluster is healthy, and run the doctor", p.checkCluster)
	}
	p.planRestarts(bundle.Node)
	p.planRestarts(bundle.Keeper)
	if p.renews {
		p.planRenewal()
	}
	p.planRestarts(bundle.Broker)

	rest := lists.FilterMap(p.targets, func(t *target) (*target, bool) { return t, !p.hasFiles[t] })
	p.addPackagesAtOnce(p.targets)
	p.addFilesAtOnce(rest)
	if !p.Partial {
		p.add("check the settings of Kafka, and wait until the cluster is healthy", p.finish)
	}
}

// planDownProcesses restarts, without any check of the cluster, the changed processes that serve nobody. This is the
// way on, and the way back, after a restart has failed.
func (p *planner) planDownProcesses() {
	for _, pr := range p.all() {
		isDown := pr.Fails() || pr.Runs() && pr.Role == bundle.Node && p.views.isDown(pr.ID.NodeID())
		if !isDown || len(pr.reasons) == 0 || p.restarted[pr] {
			continue
		}
		p.prepare(pr)
		p.restarted[pr] = true
		text := fmt.Sprintf("%s: restart %s, which is down (%s)", pr.on.host, pr.Who(), strings.Join(pr.reasons, ", "))
		p.addLocked(text, func(ctx context.Context) error { return p.Machines.Restart(ctx, pr.on.host, pr.Role) })
	}
}

// warnOfLeftOutBrokers names the new machines whose brokers get no package. Once the rest is installed, they would look complete.
func (p *planner) warnOfLeftOutBrokers(newMachines []*target) {
	for _, t := range newMachines {
		if p.namesBrokerOn(t.host) && !t.hasBroker {
			p.Printf("WARNING: this does not install the Kafka broker of %s. If the machine was replaced, "+
				"add dsv-kafka.deb and --format-broker: see docs/runbooks/node-down.md#the-machine-is-lost-for-good", t.host)
		}
	}
}

func (p *planner) planNewProcesses() {
	targets := lists.FilterMap(p.targets, func(t *target) (*target, bool) {
		return t, slices.ContainsFunc(t.processes, (*process).IsNew)
	})
	p.warnOfLeftOutBrokers(targets)
	p.addPackagesAtOnce(targets)
	p.addFilesAtOnce(targets)
}

func (p *planner) planRestarts(role bundle.Role) {
	for _, pr := range p.all() {
		if pr.Role != role || len(pr.reasons) == 0 || p.restarted[pr] {
			continue
		}
		p.prepare(pr)
		text := fmt.Sprintf("%s: restart %s (%s)", pr.on.host, pr.Who(), strings.Join(pr.reasons, ", "))
		lacksSpareNode := p.views.writesNeedAllNodes() || p.absent != nil && p.absent.Node != ""
		if role == bundle.Node && lacksSpareNode || role == bundle.Broker && len(p.Brokers) == 1 {
			text += "; writes pause meanwhile"
		}
		p.addLocked(text, func(ctx context.Context) error { return p.restart(ctx, pr) })
	}
}

// renewsCertificates reports whether the plan renews the certificates that are past half their life.
func (p *planner) renewsCertificates() bool {
	if p.Partial {
		return false
	}
	renews, err := p.Directory.HasAgingCertificates()
	if err != nil {
		p.Printf("WARNING: some certificates are past half their life, and are not renewed: %v", err)
	}
	return renews
}

// planRenewal comes before the restarts of the brokers, so that each restarts only once.
func (p *planner) planRenewal() {
	for _, t := range p.targets {
		if broker := t.process(bundle.Broker); broker != nil {
			broker.reasons = union(broker.reasons, []string{"new " + machine.ReplaceCertificates})
			p.restarted[broker] = false
		}
	}
	p.addLocked("renew the certificates that are past half their life", func(ctx context.Context) error {
		if err := p.Directory.RenewAging(); err != nil {
			return err
		}
		if err := p.PushCertificates(ctx, hostsOf(p.targets)); err != nil {
			return errors.New("not all machines use their new certificates")
		}
		return nil
	})
}

// prepare gives a process its program and its files. They come just before its restart, so that a bad package stops
// the update while the other machines still have the good one.
func (p *planner) prepare(pr *process) {
	p.addPackages(pr.on, deb.DSV, packageOf(pr.Role))
	p.addFiles(pr.on)
}

// takePackages returns those of the named packages that a machine lacks, and that no earlier step installs.
func (p *planner) takePackages(t *target, names ...string) []deb.Package {
	taken := lists.FilterMap(t.packages, func(given deb.Package) (deb.Package, bool) {
		return given, slices.Contains(names, given.Name) && !slices.Contains(p.hasPackage[t], given.Name)
	})
	p.hasPackage[t] = append(p.hasPackage[t], namesOf(taken)...)
	return taken
}

func (p *planner) addPackages(t *target, names ...string) {
	if packages := p.takePackages(t, names...); len(packages) > 0 {
		p.add(t.host+": install "+t.describePackages(packages), func(ctx context.Context) error {
			return p.Installer.InstallPackages(ctx, t.host, namesOf(packages))
		})
	}
}

func (p *planner) addPackagesAtOnce(targets []*target) {
	packages := map[*target][]deb.Package{}
	var lacking []*target
	text := "install the packages"
	for _, t := range targets {
		packages[t] = p.takePackages(t, deb.DSV, deb.Kafka)
		if len(packages[t]) > 0 {
			lacking = append(lacking, t)
			text += fmt.Sprintf("\n       %s: %s", t.host, t.describePackages(packages[t]))
		}
	}
	if len(lacking) > 0 {
		p.add(text, func(ctx context.Context) error {
			return onAll(lacking, func(t *target) error { return p.Installer.InstallPackages(ctx, t.host, namesOf(packages[t])) })
		})
	}
}

func (p *planner) addFiles(t *target) {
	if !p.hasFiles[t] {
		p.addFilesAtOnce([]*target{t})
	}
}

func (p *planner) addFilesAtOnce(targets []*target) {
	if len(targets) == 0 {
		return
	}
	text := strings.Join(hostsOf(targets), ", ") + ": install the files"
	for _, t := range targets {
		p.hasFiles[t] = true
		for _, pr := range t.processes {
			text += pr.describeFiles()
		}
		if t.job.Text != "" {
			text += fmt.Sprintf("\n       %s: %s", t.host, t.job.Text)
		}
	}
	p.add(text, func(ctx context.Context) error {
		return onAll(targets, func(t *target) error { return p.InstallFiles(ctx, t.host, t.replace) })
	})
}

// describeFiles returns the lines of the plan that say what the installation of its files does to a process.
func (pr *process) describeFiles() string {
	var deeds []string
	if len(pr.Replaced) > 0 {
		deeds = append(deeds, "replace "+strings.Join(pr.Replaced, ", "))
	}
	if len(pr.Kept) > 0 {
		deeds = append(deeds, "keep its own "+strings.Join(pr.Kept, ", "))
	}
	if pr.IsNew() {
		deeds = append(deeds, "start it")
	}
	if len(deeds) == 0 {
		return ""
	}
	return fmt.Sprintf("\n       %s on %s: %s", pr.Who(), pr.on.host, strings.Join(deeds, "; "))
}

func (p *planner) finish(ctx context.Context) error {
	if err := p.Repair(ctx); err != nil {
		return err
	}
	if err := p.within(ctx, p.AwaitHealthy); err != nil {
		return err
	}
	level := p.AskNodes(ctx).level()
	switch {
	case level != 0 && level.CheckWritable() != nil:
		p.Printf("The cluster takes no writes and no logins at format level %d. Run dsvctl log upgrade now.", level)
	case !level.Includes(p.packageLevel()):
		p.Printf("The format level stays %d, so you can still roll back. To raise it, see docs/operate/upgrade.md#raise-the-format-level", level)
	}
	return nil
}

// packageLevel returns the level that the given package dsv understands, or 0 without one.
func (u *Update) packageLevel() format.Level {
	return slices.Max(append(lists.Map(u.Packages, func(given deb.Package) format.Level { return given.Level }), 0))
}

func (p *planner) all() []*process {
	var all []*process
	for _, t := range p.targets {
		all = append(all, t.processes...)
	}
	return all
}

func hostsOf(targets []*target) []string {
	return lists.Map(targets, func(t *target) string { return t.host })
}

func (p *planner) add(text string, run func(context.Context) error) {
	p.steps = append(p.steps, step{text: text, run: run})
}

func (p *planner) addCheck(text string, run func(context.Context) error) {
	p.steps = append(p.steps, step{text: text, run: run, isCheck: true})
}

func (p *planner) addLocked(text string, run func(context.Context) error) {
	p.steps = append(p.steps, step{text: text, run: run, needsLock: true})
}
