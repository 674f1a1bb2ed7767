package clustercmd

import (
	"cmp"
	"context"
	"slices"
	"time"

	"github.com/spf13/cobra"

	"github.com/dsvault/dsv/internal/ctl/cmdutil"
	"github.com/dsvault/dsv/internal/operator/reconcile"
	"github.com/dsvault/dsv/internal/operator/setup"
)

func certsRenew(a *cmdutil.App) *cobra.Command {
	c := &cobra.Command{
		Use:   "renew",
		Short: "Give every process a new key and certificate",
		Long: `Create a new key and certificate for every process and for the operator, in the
cluster directory. With --push, also send them to the machines, as dsvctl certs
push does. This works even after the old certificates have expired.`,
		Example: "  dsvctl certs renew --dir prod --push",
		Args:    cmdutil.Args(0, 0),
	}
	var life time.Duration
	certificateLifeFlag(c.Flags(), &life)
	push := c.Flags().Bool("push", false, "send them through SSH, and restart the brokers of dsv-kafka")
	ssh := SSHFlag(a, c)
	var q cmdutil.Question
	q.Register(a, c)
	return Uncompared(a, c, func(r *setup.Directory, _ []string) error {
		if !*push {
			return renewHere(c.Context(), a, r, life)
		}
		site := Site{App: a, SSH: ssh(), Dir: r, IsOpen: true}
		if err := site.Compare(c.Context(), reconcile.Push{Renews: true, ConfirmSwitch: askAboutClients(&q, r)}); err != nil {
			return err
		}
		if err := r.Renew(life); err != nil {
			return err
		}
		return pushCertificates(c.Context(), site, nil)
	})
}

// askAboutClients returns the question before the nodes change to another CA.
func askAboutClients(q *cmdutil.Question, r *setup.Directory) func() error {
	return func() error {
		return q.Ask(r.Dir, "the nodes change to the new CA, which locks out every client without the present %s, "+
			"and every key custodian without %s", r.Layout().CACert(), r.Layout().CustodianCluster())
	}
}

func renewHere(ctx context.Context, a *cmdutil.App, r *setup.Directory, life time.Duration) error {
	if err := Compare(ctx, a, r, reconcile.Options{}); err != nil {
		return err
	}
	if err := r.Renew(life); err != nil {
		return err
	}
	a.Note("To send them to the machines: dsvctl certs push --dir %s", setup.ShellWord(r.Dir))
	return nil
}

func certsPush(a *cmdutil.App) *cobra.Command {
	c := &cobra.Command{
		Use:     "push --dir DIR [HOST…]",
		Short:   "Send the certificates to the machines, and wait until they are in use",
		Example: "  dsvctl certs push --dir prod",
		Long: `Send the certificates, their keys and ca.crt through SSH to each HOST, or else to
all machines. No other file changes. Nodes and keepers load them without a
restart. Brokers of the package dsv-kafka that run with older ones are restarted,
one at a time. It also works after the old certificates have expired.

One machine goes first. If it would be locked out or does not take the new
files, it keeps the old ones, and the others get nothing.

Exit codes: 0 every running process uses its new certificate; 5 the push is
unsafe, and was refused; 6 some machines have failed; 7 all or the first have,
or a broker was not restarted.`,
	}
	ssh := SSHFlag(a, c)
	var q cmdutil.Question
	q.Register(a, c)
	return Uncompared(a, c, func(r *setup.Directory, hosts []string) error {
		site := Site{App: a, SSH: ssh(), Dir: r, IsOpen: true}
		if err := site.Compare(c.Context(), reconcile.Push{Hosts: hosts, ConfirmSwitch: askAboutClients(&q, r)}); err != nil {
			return err
		}
		return pushCertificates(c.Context(), site, hosts)
	})
}

func pushCertificates(ctx context.Context, site Site, named []string) error {
	a, r := site.App, site.Dir
	machines, err := ChooseMachines(a, r, named)
	if err != nil {
		return err
	}
	steps, err := site.Rollout()
	if err != nil {
		return err
	}
	a.Waiting.Stop()
	hosts := HostsOf(machines)
	// A push to one machine that was off also restarts the other brokers, which had to keep running meanwhile.
	brokers := steps.PackagedBrokers(ctx)
	if len(named) == 0 {
		hosts = append(hosts, brokers...)
	}
	d := site.Renewal()
	d.Retry = "dsvctl certs push --dir " + setup.ShellWord(r.Dir)
	err = steps.ReloadBrokers(ctx, brokers, func() error {
		return Deliver(ctx, a, d, MachinesAt(r, hosts))
	})
	for _, b := range steps.Brokers {
		switch {
		case b.Compromised || slices.Contains(brokers, b.Host):
		case slices.Contains(hosts, b.Host):
			a.Note("%s lacks the package dsv-kafka, so restart its broker yourself, while the others are in sync.", b.Host)
		case len(named) == 0:
			a.Note("%s runs only a broker, and was skipped. Copy the folder broker to it, or run: %s %s", b.Host, d.Retry, setup.ShellWord(b.Host))
		}
	}
	return cmp.Or(ctx.Err(), err)
}
