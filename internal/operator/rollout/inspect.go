package rollout

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"net"
	"path"
	"slices"
	"strconv"
	"strings"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/base/lists"
	"github.com/dsvault/dsv/internal/operator/bundle"
	"github.com/dsvault/dsv/internal/operator/deb"
	"github.com/dsvault/dsv/internal/operator/machine"
)

// target is a machine, and what it lacks.
type target struct {
	host  string
	state machine.State
	// hasBroker says that the machine has a broker of the package dsv-kafka, or is to get one.
	hasBroker bool
	// packages lists those that the machine needs and does not have in that version.
	packages  []deb.Package
	processes []*process
	job       machine.JobChange
	// replace is the machine.Options.Replace for its bundle.
	replace []string
	dataDir string
	// fileNames lists the files of its bundle.
	fileNames []string
}

// process is a node, keeper or broker on a target.
type process struct {
	machine.Difference
	*machine.Process
	on *target
	// ports lists those that it needs, unless it is a node, whose doctor checks them.
	ports []uint16
	// reasons says why it must restart. It is empty if it need not.
	reasons []string
}

// packageOf returns the name of the package that has a role's program.
func packageOf(role bundle.Role) string {
	if role == bundle.Broker {
		return deb.Kafka
	}
	return deb.DSV
}

func namesOf(packages []deb.Package) []string {
	return lists.Map(packages, func(p deb.Package) string { return p.Name })
}

// lacks returns the package of a name that the machine is to get, or nil.
func (t *target) lacks(name string) *deb.Package {
	if i := slices.Index(namesOf(t.packages), name); i >= 0 {
		return &t.packages[i]
	}
	return nil
}

// process returns the machine's process of a role, or nil.
func (t *target) process(role bundle.Role) *process {
	if i := slices.IndexFunc(t.processes, func(p *process) bool { return p.Role == role }); i >= 0 {
		return t.processes[i]
	}
	return nil
}

func (t *target) describePackages(packages []deb.Package) string {
	return strings.Join(lists.Map(packages, func(p deb.Package) string {
		if present := t.state.Packages[p.Name]; present != "" {
			return fmt.Sprintf("%s %s in place of %s", p.Name, p.Version, present)
		}
		return p.Name + " " + p.Version
	}), " and ")
}

// inspect asks the machines, and compares them with the directory. It changes nothing.
func (u *Update) inspect(ctx context.Context) ([]*target, error) {
	targets, err := u.surveyHosts(ctx)
	if err != nil {
		return nil, err
	}
	if err := onAll(targets, func(t *target) error { return u.compare(ctx, t) }); err != nil {
		return nil, refuse("%v", err)
	}
	return targets, u.checkFiles(targets)
}

// surveyHosts returns the machines with the packages that they lack. It leaves out those that have only a broker
// which the operator runs, and one that is off during a rollback.
func (u *Update) surveyHosts(ctx context.Context) ([]*target, error) {
	all := lists.Map(u.Hosts, func(h Host) *target { return &target{host: h.Name} })
	errs := make([]error, len(all))
	lists.Parallel(all, func(i int, t *target) { t.state, errs[i] = u.Machines.Survey(ctx, t.host) })
	givesKafka := slices.Contains(namesOf(u.Packages), deb.Kafka)
	anyHasKafka := slices.ContainsFunc(all, func(t *target) bool { return t.state.Packages[deb.Kafka] != "" })

	var targets []*target
	var faults []string
	var silent Host
	for i, t := range all {
		t.hasBroker = u.namesBrokerOn(t.host) && (givesKafka || t.state.Packages[deb.Kafka] != "")
		mayHaveBroker := t.hasBroker || anyHasKafka && errs[i] != nil
		switch {
		case !u.Hosts[i].RunsDSV && !mayHaveBroker:
		case errs[i] != nil:
			faults = append(faults, fmt.Sprintf("%s: %v", t.host, errs[i]))
			silent = u.Hosts[i]
		default:
			targets = append(targets, t)
		}
	}
	unfit := onAll(targets, u.choosePackages)
	u.absent = nil
	if len(faults) == 1 && u.mayLeaveOut(ctx, silent, targets) {
		u.absent = &silent
	} else if len(faults) > 0 {
		return nil, dsv.E(dsv.KindUnavailable, dsv.CodeNotReady, nothingChanged+strings.Join(faults, "\n"))
	}
	if givesKafka && len(u.Brokers) == 0 {
		u.Printf("The package %s is not used, because this cluster's brokers do not use the cluster's certificates.", deb.Kafka)
	}
	if unfit != nil {
		return nil, refuse("%v", unfit)
	}
	return targets, nil
}

// namesBrokerOn reports whether the topology has a broker on a host.
func (u *Update) namesBrokerOn(host string) bool {
	return slices.ContainsFunc(u.Brokers, func(b Broker) bool { return b.Host == host })
}

func (u *Update) choosePackages(t *target) error {
	needed := []string{deb.DSV}
	if t.hasBroker {
		needed = append(needed, deb.Kafka)
	}
	for _, name := range needed {
		if !slices.Contains(namesOf(u.Packages), name) {
			continue
		}
		i := slices.IndexFunc(u.Packages, func(p deb.Package) bool { return p.Name == name && p.Fits(t.state.Architecture) })
		switch {
		case t.state.Architecture == "":
			return errors.New("it has no dpkg, so install the programs by hand: see docs/install/bundles.md")
		case i < 0:
			return fmt.Errorf("it needs the package %s for %s: add that file to --package", name, t.state.Architecture)
		case t.state.Packages[name] != u.Packages[i].Version:
			t.packages = append(t.packages, u.Packages[i])
		}
	}
	return nil
}

// compare finds the processes of a machine, and the reasons to restart them.
func (u *Update) compare(ctx context.Context, t *target) error {
	archive, err := u.Directory.Bundle(t.host)
	if err != nil {
		return fmt.Errorf("no bundle can be made for it: %w", err)
	}
	defer clear(archive)
	b, err := bundle.Decode(bytes.NewReader(archive))
	if err != nil {
		return err
	}
	defer b.Wipe()
	differences, err := t.state.Compare(b, u.Replace)
	if err != nil {
		return err
	}
	t.dataDir = b.DataDir
	t.replace = []string{machine.ReplaceNone}
	t.job = t.state.CompareJob(b, u.Replace)
	if t.job.Text != "" && !t.job.Kept && t.state.BackupJob != "" {
		t.replace = append(t.replace, machine.ReplaceBackups)
	}
	for _, d := range differences {
		t.replace = union(t.replace, d.Replaced)
		for name := range b.Folders[d.Role] {
			t.fileNames = append(t.fileNames, name)
		}
		if d.Role == bundle.Broker && !t.hasBroker {
			continue
		}
		p := &process{Difference: d, Process: t.state.Processes[d.Role], on: t, ports: u.portsOf(d.Role, t.host, b.Manifest)}
		if d.Role != bundle.Broker && t.lacks(deb.DSV) != nil && !p.RunsPackagedProgram() {
			return fmt.Errorf("the unit of %s runs %s, which no package replaces. Delete that program, and the unit %s in /etc/systemd/system",
				p.Who(), p.Program, machine.Services[d.Role].Unit)
		}
		p.reasons = u.reasonsToRestart(ctx, p)
		t.processes = append(t.processes, p)
	}
	return nil
}

func (u *Update) portsOf(role bundle.Role, host string, manifest bundle.Manifest) []uint16 {
	switch role {
	case bundle.Keeper:
		return []uint16{manifest.KeeperPort}
	case bundle.Broker:
		i := slices.IndexFunc(u.Brokers, func(b Broker) bool { return b.Host == host })
		_, text, _ := net.SplitHostPort(u.Brokers[i].Address)
		port, _ := strconv.ParseUint(text, 10, 16)
		return []uint16{uint16(port) - 1, uint16(port)} // Its controller has the port below.
	}
	return nil
}

func (u *Update) reasonsToRestart(ctx context.Context, p *process) []string {
	if p.IsNew() {
		return nil
	}
	changed := slices.Concat(p.Replaced, p.Changed)
	if p.on.lacks(packageOf(p.Role)) != nil {
		changed = append(changed, "program")
	}
	if p.Role == bundle.Broker && u.showsOldCertificate(ctx, p.on.host, p.Process) {
		changed = append(changed, machine.ReplaceCertificates)
	}
	reasons := lists.FilterMap(union(changed, nil), func(name string) (string, bool) {
		return "new " + name, machine.NeedsRestart(p.Role, name)
	})
	if len(reasons) == 0 && u.RestartAll {
		return []string{"as asked"}
	}
	return reasons
}

// checkFiles refuses files about which the operator has not decided, and a mistyped name in --replace, which would keep
// the very file that was to be replaced.
func (u *Update) checkFiles(targets []*target) error {
	known := []string{machine.ReplaceAll, machine.ReplaceNone, machine.ReplaceCertificates, machine.ReplaceBackups}
	var paths, names []string
	for _, t := range targets {
		known = append(known, t.fileNames...)
		if t.job.Undecided {
			names = union(names, []string{machine.ReplaceBackups})
			paths = append(paths, "the backup job of "+t.host)
		}
		for _, p := range t.processes {
			names = union(names, p.Undecided)
			for _, name := range p.Undecided {
				paths = append(paths, t.host+":"+path.Join(machine.Services[p.Role].Folder, name))
			}
		}
	}
	for _, word := range u.Replace {
		if !slices.Contains(known, word) {
			return refuse("no machine gets a file %s, which --replace names", word)
		}
	}
	if len(paths) > 0 {
		return refuse("the directory's files differ from %s, and these may be the newer ones. Add --replace %s to take the directory's, "+
			"or --replace %s to keep these", strings.Join(paths, ", "), strings.Join(names, ","), machine.ReplaceNone)
	}
	return nil
}
