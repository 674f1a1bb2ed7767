package clustercmd

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"os"
	"slices"
	"strings"
	"sync/atomic"

	"github.com/spf13/cobra"

	"github.com/dsvault/dsv/internal/base/disk"
	"github.com/dsvault/dsv/internal/base/lists"
	"github.com/dsvault/dsv/internal/base/textfile"
	"github.com/dsvault/dsv/internal/ctl/cmdutil"
	"github.com/dsvault/dsv/internal/ctl/output"
	"github.com/dsvault/dsv/internal/format"
	"github.com/dsvault/dsv/internal/operator/bundle"
	"github.com/dsvault/dsv/internal/operator/deb"
	"github.com/dsvault/dsv/internal/operator/doctor"
	"github.com/dsvault/dsv/internal/operator/machine"
	"github.com/dsvault/dsv/internal/operator/reconcile"
	"github.com/dsvault/dsv/internal/operator/rollout"
	"github.com/dsvault/dsv/internal/operator/setup"
)

// PackageFlag adds --package to c. The function that it returns takes the command's arguments, and gives the package
// files and the remaining arguments. So one --package may be followed by several files, as a shell's pattern gives them.
func PackageFlag(c *cobra.Command) func(args []string) (files, rest []string) {
	given := c.Flags().StringArray("package", nil, "Debian packages to install, dsv and dsv-kafka; further .deb files may follow")
	return func(args []string) (files, rest []string) {
		files = *given
		for _, arg := range args {
			if len(*given) > 0 && strings.HasSuffix(arg, ".deb") {
				files = append(files, arg)
			} else {
				rest = append(rest, arg)
			}
		}
		return files, rest
	}
}

// Site connects the steps of package rollout with a cluster directory, and with its machines through SSH.
type Site struct {
	App *cmdutil.App
	SSH machine.SSH
	Dir *setup.Directory
	// Replace is as in machine.Options.
	Replace []string
	// IsOpen says that the command has locked the directory already.
	IsOpen bool
	// LacksShare is as in Delivery.
	LacksShare *atomic.Bool

	// first is a machine that Compare has reached, on which a change of certificates is tried.
	first string
}

// Compare brings the directory up to date with the cluster, or refuses it. It must come before a push.
func (s *Site) Compare(ctx context.Context, push reconcile.Push) error {
	push.Machines, push.ClientCA = s.SSH, []byte(s.App.Settings.CAPEM)
	if s.App.Settings.CA != "" {
		push.ClientCA, _ = textfile.Read(s.App.Settings.CA) // Without that file, this workstation is no client.
	}
	answered, err := reconcile.Run(ctx, s.Dir, reconcile.Options{Push: &push, IsOpen: s.IsOpen, Printf: s.App.Note})
	if len(answered) > 0 {
		s.first = answered[0]
	}
	return err
}

// Renewal returns the delivery of the certificates alone.
func (s Site) Renewal() Delivery { return Delivery{SSH: s.SSH, Archive: s.Dir.Renewal, First: s.first} }

// Delivery returns the delivery of the whole bundles. With start, it also starts the processes that are new.
func (s Site) Delivery(start bool) Delivery {
	d := Delivery{SSH: s.SSH, Archive: s.Dir.Bundle, LacksShare: s.LacksShare}
	if !start {
		d.Flags = append(d.Flags, "--no-start")
	}
	if len(s.Replace) > 0 {
		d.Flags = append(d.Flags, "--replace", strings.Join(s.Replace, ","))
	}
	if slices.Contains(s.Replace, machine.ReplaceCertificates) || slices.Contains(s.Replace, machine.ReplaceAll) {
		d.First = s.first
	}
	return d
}

// Rollout returns the steps for the brokers and for a new cluster.
func (s Site) Rollout() (*rollout.Rollout, error) {
	kafka := s.Dir.OwnKafka(s.App.Steps())
	stage, err := kafka.Stage()
	if err != nil {
		return nil, err
	}
	return &rollout.Rollout{
		Brokers:  s.brokers(),
		Stage:    stage,
		Machines: s.SSH,
		Kafka:    kafka,
		Deliver: func(ctx context.Context, hosts []string, start bool) error {
			d := s.Delivery(start)
			// Until the log exists, the machines would advise the very steps that follow.
			now, _ := kafka.Stage()
			d.Quiet = !start || now == setup.NoLog
			return Deliver(ctx, s.App, d, MachinesAt(s.Dir, hosts))
		},
		Lock:         s.lock,
		Shown:        machine.Shown,
		AwaitHealthy: func(ctx context.Context) error { return rollout.AwaitHealthy(ctx, s.Dir, s.tokenFile(), s.printf) },
		Timeout:      cmp.Or(s.App.Flags.Timeout, rollout.DefaultTimeout),
		Printf:       s.printf,
	}, nil
}

// lock locks the directory against the commands of this workstation, and claims the machines against those of others.
func (s Site) lock(ctx context.Context) (unlock func(), _ error) {
	unlockDir := func() {}
	if !s.IsOpen {
		locked, err := setup.Open(s.Dir.Dir, io.Discard)
		if err != nil {
			return nil, err
		}
		unlockDir = func() { _ = locked.Close() }
	}
	hosts := lists.FilterMap(s.Dir.Machines(), func(m setup.Machine) (string, bool) { return m.Host, m.RunsDSV() && s.Dir.CompromiseMarkOf(m) == "" })
	workstation, _ := os.Hostname()
	owner := bundle.Sum([]byte(workstation + " " + disk.Abs(s.Dir.Dir)))
	release, err := rollout.Claim(ctx, s.SSH, hosts, owner)
	if err != nil {
		unlockDir()
		return nil, err
	}
	return func() {
		release()
		unlockDir()
	}, nil
}

func (s Site) brokers() []rollout.Broker {
	var brokers []rollout.Broker
	for _, m := range s.Dir.Machines() {
		if id := m.BrokerID(); id != 0 {
			address := s.Dir.Topology.Log.Brokers[id-1]
			brokers = append(brokers, rollout.Broker{ID: id, Host: m.Host, Address: address, Compromised: s.Dir.CompromiseMarkOf(m) != ""})
		}
	}
	return brokers
}

// Update returns the steps that give machines these packages. Unless the operator has named the machines, it also
// covers those that run only a broker.
func (s Site) Update(machines []setup.Machine, named bool, packageFiles []string) (*rollout.Update, error) {
	packages, err := deb.ReadAll(packageFiles)
	if err != nil {
		return nil, err
	}
	steps, err := s.Rollout()
	if err != nil {
		return nil, err
	}
	hosts := lists.FilterMap(s.Dir.Machines(), func(m setup.Machine) (rollout.Host, bool) {
		onlyBroker := !m.RunsDSV() && s.Dir.CompromiseMarkOf(m) == ""
		return rollout.Host{Name: m.Host, RunsDSV: m.RunsDSV(), Node: m.Node()}, slices.Contains(HostsOf(machines), m.Host) || !named && onlyBroker
	})
	return &rollout.Update{
		Rollout:          steps,
		Hosts:            hosts,
		Partial:          named,
		Packages:         packages,
		Replace:          s.Replace,
		KeepersNeeded:    s.Dir.Topology.Keepers.Threshold,
		Directory:        directory{s.Dir},
		Installer:        s.SSH,
		Doctor:           doctor.Remote{SSH: s.SSH, Operator: s.Dir.OperatorConfig()},
		AskNodes:         func(ctx context.Context) rollout.Views { return rollout.AskNodes(ctx, s.Dir, s.tokenFile()) },
		InstallFiles:     s.installFiles,
		PushCertificates: s.pushCertificates,
	}, nil
}

func (s Site) installFiles(ctx context.Context, host string, replace []string) error {
	s.Replace = replace
	d := s.Delivery(true)
	d.Quiet = true
	archive, err := d.Archive(MachinesAt(s.Dir, []string{host})[0])
	if err != nil {
		return err
	}
	defer clear(archive)
	printed, err := d.send(ctx, host, archive)
	fmt.Fprint(s.App.Steps(), printed)
	return err
}

func (s Site) pushCertificates(ctx context.Context, hosts []string) error {
	d := s.Renewal()
	d.Quiet = true
	return Deliver(ctx, s.App, d, MachinesAt(s.Dir, hosts))
}

// tokenFile returns the token with which the nodes are asked for the status. Only the flag replaces the directory's,
// since a variable or a context may name the token of another cluster.
func (s Site) tokenFile() string { return cmp.Or(s.App.Flags.TokenFile, s.Dir.Layout().Token()) }

// printf reports a step, whose text may come from a machine.
func (s Site) printf(format string, list ...any) {
	fmt.Fprintln(s.App.Steps(), output.Sanitize(fmt.Sprintf(format, list...)))
}

// directory implements rollout.Directory.
type directory struct{ *setup.Directory }

func (d directory) Bundle(host string) ([]byte, error) {
	return d.Directory.Bundle(MachinesAt(d.Directory, []string{host})[0])
}

func (d directory) Level() format.Level {
	_, newest, _ := d.KnownConfigs() // If the file is damaged, the nodes still tell their level.
	return newest.Level
}
