package main

import (
	"context"
	"time"

	"github.com/spf13/cobra"

	"github.com/dsvault/dsv/internal/operator/machine"
	"github.com/dsvault/dsv/internal/operator/setup"
)

func certsRenew(a *app) *cobra.Command {
	c := &cobra.Command{
		Use:   "renew",
		Short: "Give every process a new key and certificate",
		Long: `Give every process and the operator a new key and certificate, in the cluster
directory. With --push, also send them to the machines, as dsvctl certs push
does. Running processes load the new files without a restart.`,
		Example: "  dsvctl certs renew --dir prod --push",
		Args:    args(0, 0),
	}
	var life time.Duration
	lifeFlag(c.Flags(), &life)
	push := c.Flags().Bool("push", false, "send the certificates to the machines through SSH")
	ssh := a.sshFlag(c)
	return a.local(c, func(r *setup.Directory, _ []string) error {
		if err := r.Renew(life); err != nil {
			return err
		}
		if !*push {
			a.note("To send them to the machines: dsvctl certs push --dir %s", setup.ShellWord(r.Dir))
			return nil
		}
		return a.pushCertificates(c.Context(), r, nil, ssh())
	})
}

func certsPush(a *app) *cobra.Command {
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
	ssh := a.sshFlag(c)
	return a.local(c, func(r *setup.Directory, hosts []string) error {
		return a.pushCertificates(c.Context(), r, hosts, ssh())
	})
}

func (a *app) pushCertificates(ctx context.Context, r *setup.Directory, hosts []string, ssh machine.SSH) error {
	machines, err := a.chooseMachines(r, hosts)
	if err != nil {
		return err
	}
	d := delivery{ssh: ssh, archive: r.Renewal, retry: "dsvctl certs push --dir " + setup.ShellWord(r.Dir)}
	err = a.deliver(ctx, d, machines)
	for _, m := range r.Machines() {
		if len(hosts) == 0 && !m.RunsDSV() && r.TheftMark(m) == "" {
			a.note("%s runs only a broker, and was left out. Give it the folder broker, or run: %s %s", m.Host, d.retry, setup.ShellWord(m.Host))
		}
	}
	return err
}
