package rollout

import (
	"bytes"
	"context"
	"crypto/sha256"
	"crypto/x509"
	"encoding/pem"
	"errors"
	"fmt"
	"io"
	"maps"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/base/crypt"
	"github.com/dsvault/dsv/internal/format"
	"github.com/dsvault/dsv/internal/operator/bundle"
	"github.com/dsvault/dsv/internal/operator/deb"
	"github.com/dsvault/dsv/internal/operator/doctor"
	"github.com/dsvault/dsv/internal/operator/machine"
	"github.com/dsvault/dsv/internal/operator/setup"
)

const (
	// startTime is how long a restarted process of the model takes to be back.
	startTime = 8 * time.Second
	// keeperPollTime is how often its nodes ask the keepers. Until they do, they report what they saw before.
	keeperPollTime = 3 * time.Second
	badVersion     = "bad"
)

// fleet is a model of the default installation, with a real cluster directory. It fails the test if a process is
// stopped while another is not back.
type fleet struct {
	t   *testing.T
	dir *setup.Directory

	mu        sync.Mutex
	hosts     map[string]*fleetHost
	changes   []string
	failAt    int // The change with this number takes effect, and fails.
	said      string
	level     int
	supported int // the level that its nodes understand
	mustRun   []string
	diagnose  doctor.Result
}

type fleetHost struct {
	packages  map[string]string
	uploads   map[string]string
	processes map[bundle.Role]*fleetProcess
	backupJob string
	isOff     bool
}

type fleetProcess struct {
	files   bundle.Folder
	changed []string
	version string
	cert    []byte
	runs    int
	started time.Time
	stopped bool
}

func (p *fleetProcess) isBack(at time.Time) bool {
	return !p.stopped && p.version != badVersion && at.Sub(p.started) >= startTime
}

func (p *fleetProcess) isTrusted() bool {
	roots := x509.NewCertPool()
	roots.AppendCertsFromPEM(p.files[bundle.CAFile])
	_, err := leafOf(p.cert).Verify(x509.VerifyOptions{Roots: roots})
	return err == nil
}

// newFleet returns a cluster that runs version 1. Call it in a synctest bubble.
func newFleet(t *testing.T) *fleet {
	o := setup.Options{Dir: t.TempDir(), Offline: true}
	o.Topology.Cluster.Name = "prod"
	o.Topology.Log.TLS = true
	o.Topology.Log.Brokers = []string{"m1:9094", "m2:9094", "m3:9094"}
	o.Topology.Nodes = crypt.Must(setup.ParseNodes("n1=m1,n2=m2,n3=m3,n4=m4,n5=m5"))
	o.Topology.Keepers.Keepers = crypt.Must(setup.ParseKeepers("k1=m1,k2=m2,k3=m3"))
	if err := setup.Run(t.Context(), o, io.Discard); err != nil {
		t.Fatal(err)
	}
	f := &fleet{t: t, dir: crypt.Must(setup.View(o.Dir)), hosts: map[string]*fleetHost{}, level: 7, supported: 8}
	for _, m := range f.dir.Machines() {
		h := &fleetHost{packages: map[string]string{}, uploads: map[string]string{}, processes: map[bundle.Role]*fleetProcess{}}
		for role, folder := range f.bundleOf(m.Host).Folders {
			h.packages[packageOf(role)] = "1"
			h.processes[role] = &fleetProcess{files: folder, version: "1", cert: folder[bundle.CertFile], started: time.Now()}
		}
		f.hosts[m.Host] = h
	}
	time.Sleep(time.Minute)
	return f
}

// update returns the command that installs both packages in a version.
func (f *fleet) update(version string) *Update {
	r := &Rollout{Stage: setup.InService, Machines: f, Kafka: f, Shown: f.shown, Timeout: DefaultTimeout}
	r.Printf = func(format string, a ...any) {
		f.mu.Lock()
		defer f.mu.Unlock()
		f.said += fmt.Sprintf(format+"\n", a...)
	}
	u := &Update{Rollout: r, Directory: f, Installer: f, Doctor: f, AskNodes: f.askNodes, InstallFiles: f.installFiles, KeepersNeeded: 2}
	u.Packages = []deb.Package{
		{Name: deb.DSV, Version: version, Architecture: "amd64", Level: 8},
		{Name: deb.Kafka, Version: version, Architecture: "all"},
	}
	r.Lock = func(context.Context) (func(), error) { return func() {}, nil }
	u.PushCertificates = f.pushCertificates
	r.AwaitHealthy = func(ctx context.Context) error { return u.awaitSettled(ctx, "") }
	for _, m := range f.dir.Machines() {
		u.Hosts = append(u.Hosts, Host{Name: m.Host, RunsDSV: true, Node: m.Node()})
		if m.BrokerID() != 0 {
			r.Brokers = append(r.Brokers, Broker{ID: m.BrokerID(), Host: m.Host, Address: m.Host + ":9094"})
		}
	}
	return u
}

// change records a change of a machine. The caller holds the lock.
func (f *fleet) change(format string, a ...any) error {
	f.changes = append(f.changes, fmt.Sprintf(format, a...))
	if len(f.changes) == f.failAt {
		return errors.New("the connection was lost")
	}
	return nil
}

// restarts returns the restarts so far, like "m1 node, m2 node", and forgets all changes.
func (f *fleet) restarts() string {
	var all []string
	for _, change := range f.changes {
		if process, ok := strings.CutPrefix(change, "restart "); ok {
			all = append(all, process)
		}
	}
	f.changes = nil
	return strings.Join(all, ", ")
}

func (f *fleet) each(visit func(host string, role bundle.Role, p *fleetProcess)) {
	for host, h := range f.hosts {
		for role, p := range h.processes {
			visit(host, role, p)
		}
	}
}

func (f *fleet) bundleOf(host string) *bundle.Bundle {
	return crypt.Must(bundle.Decode(bytes.NewReader(crypt.Must(f.Bundle(host)))))
}

func (f *fleet) Bundle(host string) ([]byte, error) {
	machines := f.dir.Machines()
	return f.dir.Bundle(machines[slices.IndexFunc(machines, func(m setup.Machine) bool { return m.Host == host })])
}

func (f *fleet) Level() format.Level                 { return 0 }
func (f *fleet) HasAgingCertificates() (bool, error) { return f.dir.HasAgingCertificates() }
func (f *fleet) RenewAging() error                   { return f.dir.RenewAging() }

func (f *fleet) Survey(_ context.Context, host string) (machine.State, error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.hosts[host].isOff {
		return machine.State{}, errors.New("no route to host")
	}
	now := time.Now()
	state := machine.State{Asked: now, Clock: now, Answered: now, Architecture: "amd64", Packages: maps.Clone(f.hosts[host].packages)}
	state.BackupJob = f.hosts[host].backupJob
	state.Processes = map[bundle.Role]*machine.Process{bundle.Node: {}, bundle.Keeper: {}, bundle.Broker: {}}
	for role, p := range f.hosts[host].processes {
		told := &machine.Process{Activity: "active", Enabled: true, Invocation: fmt.Sprint(p.runs), Changed: p.changed}
		told.Sums, told.Texts = map[string]string{}, maps.Clone(p.files)
		for name, content := range p.files {
			told.Sums[name] = fmt.Sprintf("%x", sha256.Sum256(content))
		}
		switch {
		case p.stopped:
			told.Activity = "inactive"
		case p.version == badVersion:
			told.Activity = "activating"
		}
		state.Processes[role] = told
	}
	return state, nil
}

func (f *fleet) Upload(_ context.Context, host string, p deb.Package) error {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.hosts[host].uploads[p.Name] = p.Version
	return nil
}

func (f *fleet) RemoveUploads(_ context.Context, host string) error {
	f.mu.Lock()
	defer f.mu.Unlock()
	clear(f.hosts[host].uploads)
	return nil
}

func (f *fleet) InstallPackages(_ context.Context, host string, names []string) error {
	f.mu.Lock()
	defer f.mu.Unlock()
	h := f.hosts[host]
	for _, name := range names {
		h.packages[name] = h.uploads[name]
	}
	for role, p := range h.processes {
		if slices.Contains(names, packageOf(role)) {
			p.changed = append(p.changed, "program")
		}
	}
	return f.change("install %s %s", host, names)
}

func (f *fleet) installFiles(_ context.Context, host string, replace []string) error {
	folders := f.bundleOf(host).Folders
	f.mu.Lock()
	defer f.mu.Unlock()
	for role, folder := range folders {
		p := f.hosts[host].processes[role]
		for name, content := range folder {
			switch {
			case bytes.Equal(p.files[name], content):
			case bundle.IsCertificate(name) && slices.Contains(replace, machine.ReplaceCertificates):
				p.files[name] = content
			case slices.Contains(replace, name):
				p.files[name] = content
				p.changed = append(p.changed, name)
			}
		}
	}
	return f.change("files %s", host)
}

func (f *fleet) pushCertificates(ctx context.Context, hosts []string) error {
	for _, host := range hosts {
		if err := f.installFiles(ctx, host, []string{machine.ReplaceCertificates}); err != nil {
			return err
		}
	}
	return nil
}

func (f *fleet) Restart(_ context.Context, host string, role bundle.Role) error {
	f.mu.Lock()
	defer f.mu.Unlock()
	p := f.hosts[host].processes[role]
	serves := p.isBack(time.Now()) && (role != bundle.Broker || p.isTrusted())
	f.each(func(otherHost string, otherRole bundle.Role, other *fleetProcess) {
		if serves && !other.isBack(time.Now()) && !f.hosts[otherHost].isOff {
			f.t.Errorf("the %s on %s was stopped while the %s on %s was down", role, host, otherRole, otherHost)
		}
	})
	*p = fleetProcess{files: p.files, version: f.hosts[host].packages[packageOf(role)], cert: p.files[bundle.CertFile], runs: p.runs + 1, started: time.Now()}
	return f.change("restart %s %s", host, role)
}

func leafOf(text []byte) *x509.Certificate {
	block, _ := pem.Decode(text)
	return crypt.Must(x509.ParseCertificate(block.Bytes))
}

func (f *fleet) shown(_ context.Context, address string) ([]*x509.Certificate, error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	return []*x509.Certificate{leafOf(f.hosts[strings.TrimSuffix(address, ":9094")].processes[bundle.Broker].cert)}, nil
}

func (f *fleet) askNodes(context.Context) Views {
	f.mu.Lock()
	defer f.mu.Unlock()
	status := dsv.Status{State: dsv.Healthy, Level: f.level, Quorum: dsv.Quorum{N: 5, K: 3, W: 4}, Margin: 2}
	status.Log.Available = true
	polled := time.Now().Truncate(keeperPollTime)
	var views Views
	for i := 1; i <= 5; i++ {
		h, id := f.hosts[fmt.Sprint("m", i)], dsv.NodeID(fmt.Sprint("n", i))
		view, member := View{Node: id}, dsv.MemberStatus{Node: id, MustRun: f.mustRun, Whole: true, Level: f.supported}
		if h.isOff && h.processes[bundle.Node].stopped {
			member.State = "dead"
		}
		if !h.processes[bundle.Node].isBack(time.Now()) {
			status.State, status.Why = dsv.Degraded, []string{string(id) + " does not answer"}
			view.Err = errors.New("connection refused")
			member.Whole = false
			status.Margin--
		}
		views = append(views, view)
		status.Members = append(status.Members, member)
		if k := h.processes[bundle.Keeper]; k != nil {
			holds := k.isBack(polled) || !k.started.Before(polled)
			status.Keepers = append(status.Keepers, dsv.KeeperStatus{Keeper: id, Reachable: !k.stopped, Holds: holds, LastSeen: dsv.Time{Time: polled}})
		}
	}
	for i := range views {
		if views[i].Err == nil {
			views[i].Status = status
		}
	}
	return views
}

func (f *fleet) AwaitInSync(ctx context.Context, _ ...int32) error {
	for ; ctx.Err() == nil; time.Sleep(time.Second) {
		inSync := true
		f.mu.Lock()
		f.each(func(_ string, role bundle.Role, p *fleetProcess) {
			inSync = inSync && (role != bundle.Broker || p.isBack(time.Now()) && p.isTrusted())
		})
		f.mu.Unlock()
		if inSync {
			return nil
		}
	}
	return errors.New("a broker lags")
}

func (f *fleet) Cluster(context.Context, []string) []doctor.Report {
	return []doctor.Report{{Machine: "m2", Results: []doctor.Result{f.diagnose}}}
}

func (f *fleet) NewNode(context.Context, machine.Trial, string) doctor.Report { return doctor.Report{} }
func (f *fleet) TrySettings(context.Context, machine.Trial, bool) error       { return nil }
func (f *fleet) FormatBroker(context.Context, string, string) error           { return errors.ErrUnsupported }
func (f *fleet) CreateLog(context.Context) error                              { return errors.ErrUnsupported }
func (f *fleet) AllowNodes(context.Context) error                             { return nil }
func (f *fleet) CorrectTopics(context.Context) error                          { return nil }
func (f *fleet) ID() string                                                   { return "id" }

func (f *fleet) BrokerDisk(context.Context, string) (machine.Disk, error) {
	return machine.DiskUsed, nil
}

func (f *fleet) LastLogLines(context.Context, string, bundle.Role) (string, error) {
	return "cannot start", nil
}
