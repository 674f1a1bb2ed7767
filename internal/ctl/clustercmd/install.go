package clustercmd

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"

	"github.com/spf13/cobra"

	"github.com/dsvault/dsv/internal/ctl/cmdutil"
	"github.com/dsvault/dsv/internal/ctl/exit"
	"github.com/dsvault/dsv/internal/ctl/terminal"
	"github.com/dsvault/dsv/internal/operator/bundle"
	"github.com/dsvault/dsv/internal/operator/machine"
)

// NewInstall returns the command dsvctl install.
func NewInstall(a *cmdutil.App) *cobra.Command {
	c := &cobra.Command{
		Use:   "install (--dir DIR [HOST…] [--package FILE…] | BUNDLE)",
		Short: "Install, upgrade or restart the machines of a cluster",
		Long: `Install the files of the cluster directory through SSH, on each HOST or on all
machines. For a new cluster whose brokers have the package dsv-kafka, this also
sets up Kafka, creates the first tokens, and waits until the cluster is healthy.

With --package, the machines also get those Debian packages, newer or older. The
command first checks the machines as dsvctl doctor does. It then restarts each
process whose program or files have changed, one at a time and only while the
cluster can do without it, and renews certificates that are past half their
life. --restart restarts the other processes too. Each wait lasts up to
--timeout, 5m by default. The command stops at the first error, and is safe to
repeat.

Without these two flags, it restarts nothing. It refuses to replace a file that
may be newer on the machine, until --replace names it. Without --dir, it installs
one BUNDLE on this machine, as root. See docs/install/bundles.md.

Exit codes with --dir: 0 success; 5 a step is unsafe, and was refused; 6 some
machines have failed, or lack the share for their backups; 7 all have failed,
or a step has stopped the command.`,
		Example: `  dsvctl install --dir prod --package dsv.deb dsv-kafka.deb
  dsvctl install --dir prod --restart --dry-run
  dsvctl install --dir prod --replace people.pub
  dsvctl install --dir prod --backups n4=/mnt/site-d,n5=s3://site-e/dsv
  dsvctl install --dir prod --format-broker vault2
  dsvctl install vault1.example.com.tar`,
	}
	o := remoteInstall{app: a}
	c.Flags().StringVar(&o.dir, "dir", "", "cluster directory, made by dsvctl init")
	root := c.Flags().String("root", "/", "install below this directory, as for an image, and start nothing")
	c.Flags().BoolVar(&o.NoStart, "no-start", false, "do not enable or start the services")
	c.Flags().StringSliceVar(&o.Replace, "replace", nil, "installed files to overwrite (the others are kept): names like dsv.yaml, "+
		"or certificates, backups, all or none")
	c.Flags().StringSliceVar(&o.backups, "backups", nil, "add or change places for backups, in the cluster directory too: ID=PLACE,…")
	c.Flags().BoolVar(&o.formatBroker, "format-broker", false, "format the empty disk of each HOST's broker, unless Kafka could lose records")
	c.Flags().BoolVar(&o.restartBrokers, "restart-brokers", false, "install the brokers' machines, and restart each broker in turn while all are in sync")
	c.Flags().BoolVar(&o.restart, "restart", false, "restart every node, keeper and broker in turn, even if nothing has changed")
	c.Flags().BoolVar(&o.dryRun, "dry-run", false, "print the plan of --package or --restart; only an old directory is updated")
	packages := PackageFlag(c)
	ssh := SSHFlag(a, c)
	c.RunE = func(cmd *cobra.Command, list []string) error {
		o.packageFiles, list = packages(list)
		for _, name := range o.Replace {
			if !bundle.ValidName(name) || bundle.IsCertificate(name) {
				return cmdutil.Usage(fmt.Sprintf("--replace cannot take %q: write a name like dsv.yaml, or certificates, all or none", name))
			}
		}
		if err := cmp.Or(o.checkBrokerFlags(list), o.checkUpdateFlags()); err != nil {
			return err
		}
		switch {
		case o.dir != "" && cmd.Flags().Changed("root"):
			return cmdutil.Usage("--root is for a BUNDLE on this machine, and --dir for other machines: use one of them")
		case len(o.backups) > 0 && (o.dir == "" || o.dryRun):
			return cmdutil.Usage("--backups changes the cluster directory, so it needs --dir, and has no --dry-run")
		case o.dir != "":
			o.ssh = ssh()
			err := o.run(cmd.Context(), list)
			return cmp.Or(cmd.Context().Err(), err)
		case len(list) != 1 || cmd.Flags().Changed("ssh"):
			return cmdutil.Usage("name one bundle for this machine, or give --dir to reach the machines through SSH")
		}
		return installHere(cmd.Context(), a, list[0], *root, o.Options)
	}
	return cmdutil.ReportsSteps(a, c)
}

func installHere(ctx context.Context, a *cmdutil.App, file, root string, o machine.Options) error {
	a.Waiting.Stop()
	b, err := terminal.Await(ctx, func() (*bundle.Bundle, error) { return ReadBundle(a, file) })
	if err != nil {
		return err
	}
	defer b.Wipe()
	m, err := ThisMachine(a, root)
	if err != nil {
		return err
	}
	err = m.Install(ctx, b, o)
	if err == nil && m.Live {
		warnOfLeftovers(ctx, m, b.BackupJob)
	}
	switch {
	case errors.Is(err, machine.ErrNoShare):
		m.Printf("WARNING: all is installed but the backup job: %v", err)
		return exit.Error(exit.Degraded)
	case errors.Is(err, fs.ErrPermission) && os.Geteuid() != 0:
		return cmdutil.Usage(fmt.Sprintf("%v: run this as root", err))
	case err == nil && file != "-":
		a.Note("%s contains private keys, so delete it from this machine. Then check the machine with dsvctl doctor.", file)
	}
	return err
}
