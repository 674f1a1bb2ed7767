package clustercmd

import (
	"context"
	"fmt"
	"io"

	"github.com/dsvault/dsv/internal/base/lists"
	"github.com/dsvault/dsv/internal/ctl/cmdutil"
	"github.com/dsvault/dsv/internal/ctl/output"
	"github.com/dsvault/dsv/internal/operator/backup"
	"github.com/dsvault/dsv/internal/operator/backupset"
	"github.com/dsvault/dsv/internal/operator/machine"
	"github.com/dsvault/dsv/internal/operator/restore"
	"github.com/dsvault/dsv/internal/operator/setup"
)

// runInstall is `dsvctl restore --install`.
func (o *restoreOptions) runInstall(ctx context.Context) error {
	key, err := OperatorKey(o.with)
	if err != nil {
		return err
	}
	defer clear(key)
	o.app.Waiting.Stop()
	dir, err := restore.Open(o.request(), key, o.app.Steps())
	if err != nil {
		return err
	}
	defer dir.Close()

	machines := restoreMachines{app: o.app, ssh: o.ssh(), dir: dir.Directory}
	update, err := Site{App: o.app, SSH: machines.ssh, Dir: dir.Directory}.Update(dir.Machines(), false, o.packageFiles)
	if err != nil {
		return err
	}
	if len(o.packageFiles) > 0 { // The checks that follow need dsvctl on the machines.
		if err := update.InstallPackages(ctx); err != nil {
			return err
		}
	}
	steps := update.Rollout
	steps.Deliver = func(ctx context.Context, hosts []string, start bool) error {
		return machines.deliver(ctx, dir.Bundle, hosts, start)
	}
	conf, _ := o.Restore[0].Config() // restore.Open has verified it.
	r := restore.Restore{
		Hosts: lists.Map(dir.Machines(), func(m setup.Machine) restore.Host {
			return restore.Host{Name: m.Host, Node: m.Node(), RunsDSV: m.RunsDSV()}
		}),
		Backups:   o.Restore,
		Quorum:    conf.Q,
		Practice:  o.Practice,
		How:       o.withQuestions(ctx),
		Files:     setup.Layout{Dir: o.Dir},
		Directory: dir,
		Machines:  machines,
		Rollout:   *steps,
		Confirm:   func() error { return o.confirm(HostsOf(dir.Machines())) },
		Printf:    func(format string, list ...any) { fmt.Fprintf(o.app.Steps(), format+"\n", list...) },
	}
	return r.Run(ctx)
}

// restoreMachines reaches the machines of a restore through SSH.
type restoreMachines struct {
	app *cmdutil.App
	ssh machine.SSH
	dir *setup.Directory
}

func (m restoreMachines) Inspect(ctx context.Context, host string) (machine.Inspection, error) {
	archive, err := m.dir.Bundle(MachinesAt(m.dir, []string{host})[0])
	if err != nil {
		return machine.Inspection{}, err
	}
	defer clear(archive)
	in, err := m.ssh.Inspect(ctx, host, archive)
	in.Obstacles = lists.Map(in.Obstacles, output.Sanitize)
	return in, err
}

func (m restoreMachines) SendBackup(ctx context.Context, host string, b backupset.Backup) error {
	return m.ssh.SendBackup(ctx, host, b.SHA256, func(w io.Writer) error { return backup.Copy(ctx, b, w) })
}

func (m restoreMachines) StartNodes(ctx context.Context, hosts []string) error {
	return m.deliver(ctx, m.dir.BundleWithoutHold, hosts, true)
}

// deliver replaces no file. It hides what the machines print, since they would advise the very steps that follow.
func (m restoreMachines) deliver(ctx context.Context, archive func(setup.Machine) ([]byte, error), hosts []string, start bool) error {
	d := Delivery{SSH: m.ssh, Archive: archive, Flags: []string{"--replace", machine.ReplaceNone}, Quiet: true}
	if !start {
		d.Flags = append(d.Flags, "--no-start")
	}
	return Deliver(ctx, m.app, d, MachinesAt(m.dir, hosts))
}
