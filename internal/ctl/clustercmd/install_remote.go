package clustercmd

import (
	"cmp"
	"context"
	"errors"
	"io"
	"sync/atomic"

	"github.com/dsvault/dsv/internal/base/lists"
	"github.com/dsvault/dsv/internal/ctl/cmdutil"
	"github.com/dsvault/dsv/internal/ctl/exit"
	"github.com/dsvault/dsv/internal/ctl/output"
	"github.com/dsvault/dsv/internal/operator/machine"
	"github.com/dsvault/dsv/internal/operator/reconcile"
	"github.com/dsvault/dsv/internal/operator/rollout"
	"github.com/dsvault/dsv/internal/operator/setup"
)

// remoteInstall is `dsvctl install --dir`.
type remoteInstall struct {
	machine.Options
	app            *cmdutil.App
	dir            string
	ssh            machine.SSH
	formatBroker   bool
	restartBrokers bool
	packageFiles   []string
	backups        []string
	restart        bool
	dryRun         bool
}

// updates reports whether the flags ask for a plan with packages or restarts.
func (in *remoteInstall) updates() bool { return len(in.packageFiles) > 0 || in.restart }

// checkUpdateFlags refuses --package, --restart and --dry-run where they have no meaning.
func (in *remoteInstall) checkUpdateFlags() error {
	switch {
	case in.dryRun && in.formatBroker:
		return cmdutil.Usage("--dry-run cannot show the plan of --format-broker")
	case in.dryRun && !in.updates():
		return cmdutil.Usage("--dry-run shows the plan of --package or --restart: give one of them")
	case !in.updates():
	case in.dir == "":
		return cmdutil.Usage("--dir is missing: --package and --restart work on the machines of a cluster directory")
	case in.NoStart, in.restartBrokers:
		return cmdutil.Usage("--package and --restart start and restart what needs it, so leave out --no-start and --restart-brokers")
	case in.restart && in.formatBroker:
		return cmdutil.Usage("give only one of --format-broker and --restart")
	}
	return nil
}

// checkBrokerFlags refuses the flags for brokers where they have no meaning.
func (in *remoteInstall) checkBrokerFlags(hosts []string) error {
	switch {
	case !in.formatBroker && !in.restartBrokers:
	case in.dir == "":
		return cmdutil.Usage("--dir is missing: it is needed to check all brokers before one is formatted or restarted")
	case in.NoStart, in.formatBroker && in.restartBrokers:
		return cmdutil.Usage("give only one of --format-broker, --restart-brokers and --no-start")
	case in.formatBroker && len(hosts) == 0:
		return cmdutil.Usage("--format-broker needs the HOST whose broker has lost its disk")
	}
	return nil
}

func (in *remoteInstall) run(ctx context.Context, named []string) error {
	r, err := setup.View(in.dir) // `dsvctl member` has the lock while it waits for the node that this installs.
	if err != nil {
		return err
	}
	site := Site{App: in.app, SSH: in.ssh, Dir: r, Replace: in.Replace, LacksShare: new(atomic.Bool)}
	if err := site.Compare(ctx, reconcile.Push{Hosts: named, Bundles: true}); err != nil {
		return err
	}
	machines, err := ChooseMachines(in.app, r, named)
	if err != nil {
		return err
	}
	if err := in.changeBackups(r); err != nil {
		return err
	}
	update, err := site.Update(machines, len(named) > 0, in.packageFiles)
	if err != nil {
		return err
	}
	update.RestartAll, update.DryRun = in.restart, in.dryRun
	in.app.Waiting.Stop()
	switch {
	case in.formatBroker || in.restartBrokers:
		return in.outcome(site, in.runOnBrokers(ctx, update, HostsOf(machines)))
	case in.updates():
		err = update.Run(ctx)
	default:
		err = in.installFiles(ctx, site, update.Rollout, machines, len(named) > 0)
	}
	if errors.Is(err, rollout.ErrMachineLeftOut) {
		in.app.Note("%v", err)
		return exit.Error(exit.Degraded)
	}
	stage, _ := r.OwnKafka(io.Discard).Stage()
	startedAll := len(named) == 0 && !in.NoStart && !in.dryRun
	if err == nil && startedAll && stage == setup.InService {
		in.printOpenItems(ctx, r, update)
	}
	return in.outcome(site, err)
}

// outcome ends the command. A missing share holds up no upgrade or rollback, and so counts only here.
func (in *remoteInstall) outcome(site Site, err error) error {
	if err != nil || !site.LacksShare.Load() {
		return err
	}
	in.app.Note("Everything else is done, but the machines named above lack the share for their backups.")
	return exit.Error(exit.Degraded)
}

// printOpenItems says what is left to do on a cluster in service.
func (in *remoteInstall) printOpenItems(ctx context.Context, r *setup.Directory, update *rollout.Update) {
	r.Out = in.app.Steps()
	hasAwaitedHealth := in.updates() || update.Stage != setup.InService
	if !hasAwaitedHealth { // This may be the repetition of a run that has waited in vain.
		if err := update.AskNodes(ctx).CheckHealthy(); err != nil {
			r.Printf("WARNING: everything is installed, but %s\nIf the processes are still starting, "+
				"dsvctl status will soon say HEALTHY.", output.Sanitize(err.Error()))
		}
	}
	r.PrintSeparation()
	r.Printf("\n%s", rollout.Checklist(r))
}

func (in *remoteInstall) runOnBrokers(ctx context.Context, update *rollout.Update, hosts []string) error {
	switch {
	case len(update.Brokers) == 0:
		return cmdutil.Usage("this cluster's brokers do not use its certificates, so dsvctl does not manage them")
	case in.restartBrokers && update.Partial:
		return update.Restart(ctx, hosts)
	case in.restartBrokers:
		return update.Restart(ctx, lists.Map(update.Brokers, func(b rollout.Broker) string { return b.Host }))
	case len(update.Packages) > 0:
		if err := update.InstallPackages(ctx); err != nil {
			return err
		}
	}
	return update.Format(ctx, hosts)
}

// installFiles installs the bundles on machines that have their programs, and restarts nothing.
func (in *remoteInstall) installFiles(ctx context.Context, site Site, steps *rollout.Rollout, machines []setup.Machine, partial bool) error {
	if !partial && !in.NoStart {
		if handled, err := steps.Create(ctx, HostsOf(machines)); handled {
			return err
		}
	}
	d := site.Delivery(!in.NoStart)
	if !steps.Unasked { // A retry that names hosts would not set up the brokers.
		d.Retry = "dsvctl install --dir " + setup.ShellWord(in.dir)
	}
	err := Deliver(ctx, in.app, d, machines)
	if partial || in.NoStart || ctx.Err() != nil {
		return err
	}
	repairErr := steps.Repair(ctx) // Kafka may need it while a machine is off.
	return cmp.Or(repairErr, err)
}
