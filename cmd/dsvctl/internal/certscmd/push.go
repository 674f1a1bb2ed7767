package certscmd

import (
	"context"
	"time"

	"github.com/spf13/cobra"

	"github.com/dsvault/dsv/cmd/dsvctl/internal/clusterdir"
	"github.com/dsvault/dsv/cmd/dsvctl/internal/cmdutil"
	"github.com/dsvault/dsv/cmd/dsvctl/internal/deploy"
	"github.com/dsvault/dsv/internal/operator/machine"
	"github.com/dsvault/dsv/internal/operator/setup"
)

func certsRenew(a *cmdutil.App) *cobra.Command {
	c := &cobra.Command{
		Use:   "renew",
		Short: "Give every process a new key and certificate",
		Long: `Give every process and the operator a new key and certificate, in the cluster
directory. With --push, also send them to the machines, as dsvctl certs push
does. Running processes load the new files without a restart.`,
		Example: "  dsvctl certs renew --dir prod --push",
		Args:    cmdutil.Args(0, 0),
	}
	var life time.Duration
	clusterdir.CertificateLifeFlag(c.Flags(), &life)
	push := c.Flags().Bool("push", false, "send the certificates to the machines through SSH")
	ssh := deploy.SSHFlag(a, c)
	return clusterdir.Command(a, c, func(r *setup.Directory, _ []string) error {
		if err := r.Renew(life); err != nil {
			return err
		}
		if !*push {
			a.Note("To send them to the machines: dsvctl certs push --dir %s", setup.ShellWord(r.Dir))
			return nil
		}
		return pushCertificates(c.Context(), a, r, nil, ssh())
	})
}

func certsPush(a *cmdutil.App) *cobra.Command {
	c := &cobra.Command{
		Use:     "push --dir DIR [HOST…]",
		Short:   "Send the certificates to the machines, and wait until they are in use",
		Example: "  dsvctl certs push --dir prod",
		Long: `Send the certificates, their keys and ca.crt through SSH to each HOST, or else to
all machines that run a node or a keeper. No other file changes, and no process
restarts. It also works after the old certificates have expired.

Exit codes: 0 every running node and keeper shows its new certificate; 6 some
machines have failed; 7 all have.`,
	}
	ssh := deploy.SSHFlag(a, c)
	return clusterdir.Command(a, c, func(r *setup.Directory, hosts []string) error {
		return pushCertificates(c.Context(), a, r, hosts, ssh())
	})
}

func pushCertificates(ctx context.Context, a *cmdutil.App, r *setup.Directory, hosts []string, ssh machine.SSH) error {
	machines, err := deploy.ChooseMachines(a, r, hosts)
	if err != nil {
		return err
	}
	d := deploy.Delivery{SSH: ssh, Archive: r.Renewal, Retry: "dsvctl certs push --dir " + setup.ShellWord(r.Dir)}
	err = deploy.Deliver(ctx, a, d, machines)
	for _, m := range r.Machines() {
		if len(hosts) == 0 && !m.RunsDSV() && r.CompromiseMarkOf(m) == "" {
			a.Note("%s runs only a broker, and was left out. Give it the folder broker, or run: %s %s", m.Host, d.Retry, setup.ShellWord(m.Host))
		}
	}
	return err
}
