package installcmd

import (
	"cmp"
	"context"
	"fmt"
	"strings"

	"github.com/dsvault/dsv/cmd/dsvctl/internal/cmdutil"
	"github.com/dsvault/dsv/cmd/dsvctl/internal/deploy"
	"github.com/dsvault/dsv/internal/base/lists"
	"github.com/dsvault/dsv/internal/operator/machine"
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
}

// checkBrokerFlags refuses the flags for brokers where they have no meaning.
func (in *remoteInstall) checkBrokerFlags(hosts []string) error {
	switch {
	case !in.formatBroker && !in.restartBrokers:
	case in.dir == "":
		return cmdutil.Usage("--dir is missing: all brokers are asked before one is formatted or restarted")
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
	machines, err := deploy.ChooseMachines(in.app, r, named)
	if err != nil {
		return err
	}
	steps, err := in.rollout(r)
	if err != nil {
		return err
	}
	in.app.Waiting.Stop()
	hosts := deploy.HostsOf(machines)
	switch {
	case (in.formatBroker || in.restartBrokers) && len(steps.Brokers) == 0:
		return cmdutil.Usage("this cluster's brokers do not use its certificates, so dsvctl does not manage them")
	case in.formatBroker:
		return steps.Format(ctx, hosts)
	case in.restartBrokers && len(named) > 0:
		return steps.Restart(ctx, hosts)
	case in.restartBrokers:
		return steps.Restart(ctx, lists.Map(steps.Brokers, func(b rollout.Broker) string { return b.Host }))
	case len(named) == 0 && !in.NoStart:
		if handled, err := steps.Create(ctx, hosts); handled {
			return err
		}
	}
	d := in.delivery(r, !in.NoStart)
	if !steps.Unasked { // A retry that names hosts would not set up the brokers.
		d.Retry = "dsvctl install --dir " + setup.ShellWord(in.dir)
	}
	err = deploy.Deliver(ctx, in.app, d, machines)
	if len(named) > 0 || in.NoStart || ctx.Err() != nil {
		return err
	}
	repairErr := steps.Repair(ctx) // Kafka may need it while a machine is off.
	return cmp.Or(repairErr, err)
}

func (in *remoteInstall) delivery(r *setup.Directory, start bool) deploy.Delivery {
	d := deploy.Delivery{SSH: in.ssh, Archive: r.Bundle}
	if !start {
		d.Flags = append(d.Flags, "--no-start")
	}
	if len(in.Replace) > 0 {
		d.Flags = append(d.Flags, "--replace", strings.Join(in.Replace, ","))
	}
	return d
}

// NewRollout returns the steps of dsvctl install --dir without further flags, for a restore to build on.
func NewRollout(a *cmdutil.App, ssh machine.SSH, r *setup.Directory) (*rollout.Rollout, error) {
	in := remoteInstall{app: a, ssh: ssh}
	return in.rollout(r)
}

func (in *remoteInstall) rollout(r *setup.Directory) (*rollout.Rollout, error) {
	kafka := r.OwnKafka(in.app.Steps())
	stage, err := kafka.Stage()
	if err != nil {
		return nil, err
	}
	logStep := func(format string, list ...any) { fmt.Fprintf(in.app.Steps(), format+"\n", list...) }
	return &rollout.Rollout{
		Brokers: lists.FilterMap(r.Machines(), func(m setup.Machine) (rollout.Broker, bool) {
			return rollout.Broker{ID: m.BrokerID(), Host: m.Host, Compromised: r.CompromiseMarkOf(m) != ""}, m.BrokerID() != 0
		}),
		Stage:    stage,
		Machines: in.ssh,
		Kafka:    kafka,
		Deliver: func(ctx context.Context, hosts []string, start bool) error {
			d := in.delivery(r, start)
			// Until the log exists, the machines would advise the very steps that follow.
			now, _ := kafka.Stage()
			d.Quiet = !start || now == setup.NoLog
			return deploy.Deliver(ctx, in.app, d, deploy.MachinesAt(r, hosts))
		},
		AwaitHealthy: func(ctx context.Context) error { return rollout.AwaitHealthy(ctx, r, logStep) },
		Timeout:      cmp.Or(in.app.Flags.Timeout, rollout.DefaultTimeout),
		Printf:       logStep,
	}, nil
}
