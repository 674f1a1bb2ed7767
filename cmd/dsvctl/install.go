package main

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"strings"

	"github.com/spf13/cobra"

	"github.com/dsvault/dsv/internal/cli/waiting"
	"github.com/dsvault/dsv/internal/operator/bundle"
	"github.com/dsvault/dsv/internal/operator/machine"
	"github.com/dsvault/dsv/internal/operator/setup"
)

func installCommand(a *app) *cobra.Command {
	c := &cobra.Command{
		Use:   "install (BUNDLE | --dir DIR [HOST…])",
		Short: "Install a machine's bundle: users, folders and units; then start its services",
		Long: `Install a bundle of dsvctl init on this machine, as root. BUNDLE may be - for
standard input. With --dir, do that through SSH on each HOST, or else on all
machines that run a node or a keeper.

It is safe to repeat, and restarts nothing. If an installed file differs from
the bundle's, it changes nothing until --replace says which files to take.
See docs/install/bundles.md.

Exit codes with --dir: 0 success; 6 some machines have failed; 7 all have.`,
		Example: `  dsvctl install --dir prod
  dsvctl install --dir prod --replace people.pub
  dsvctl install vault1.example.com.tar`,
	}
	var o machine.Options
	dir := c.Flags().String("dir", "", "directory of the cluster, made by dsvctl init")
	root := c.Flags().String("root", "/", "install below this directory, as for an image, and start nothing")
	c.Flags().BoolVar(&o.NoStart, "no-start", false, "do not enable or start the services")
	c.Flags().StringSliceVar(&o.Replace, "replace", nil, "installed files to replace, keeping the others: names like dsv.yaml, or certificates, all or none")
	ssh := a.sshFlag(c)
	c.RunE = func(cmd *cobra.Command, list []string) error {
		for _, name := range o.Replace {
			if !bundle.ValidName(name) || bundle.IsCertificate(name) {
				return usage(fmt.Sprintf("--replace cannot take %q: write a name like dsv.yaml, or certificates, all or none", name))
			}
		}
		switch {
		case *dir != "" && cmd.Flags().Changed("root"):
			return usage("--root is for a BUNDLE on this machine, and --dir for other machines: use one of them")
		case *dir != "":
			return a.installRemotely(cmd.Context(), *dir, list, ssh(), o)
		case len(list) != 1 || cmd.Flags().Changed("ssh"):
			return usage("name one bundle for this machine, or give --dir to reach the machines through SSH")
		}
		return a.installHere(cmd.Context(), list[0], *root, o)
	}
	return c
}

func (a *app) installHere(ctx context.Context, file, root string, o machine.Options) error {
	a.waiting.End()
	b, err := waiting.Await(ctx, func() (*bundle.Bundle, error) { return a.readBundle(file) })
	if err != nil {
		return err
	}
	defer b.Wipe()
	m, err := a.thisMachine(root)
	if err != nil {
		return err
	}
	err = m.Install(ctx, b, o)
	switch {
	case errors.Is(err, fs.ErrPermission) && os.Geteuid() != 0:
		return usage(fmt.Sprintf("%v: run this as root", err))
	case err == nil && file != "-":
		a.note("%s has private keys: leave no copy of it on this machine. dsvctl doctor checks the machine.", file)
	}
	return faultsOnce(err)
}

func (a *app) readBundle(file string) (*bundle.Bundle, error) {
	from := a.stdin
	if file != "-" {
		f, err := os.Open(file)
		if err != nil {
			return nil, err
		}
		defer f.Close()
		from = f
	}
	b, err := bundle.Decode(from)
	if err != nil {
		return nil, usage(fmt.Sprintf("%s: %v", from.Name(), err))
	}
	return b, nil
}

func (a *app) installRemotely(ctx context.Context, dir string, hosts []string, ssh machine.SSH, o machine.Options) error {
	r, err := setup.View(dir) // `dsvctl member` has the lock while it waits for the node that this installs.
	if err != nil {
		return err
	}
	machines, err := a.chooseMachines(r, hosts)
	if err != nil {
		return err
	}
	d := delivery{ssh: ssh, archive: r.Bundle, retry: "dsvctl install --dir " + setup.ShellWord(dir)}
	if o.NoStart {
		d.flags = append(d.flags, "--no-start")
	}
	if len(o.Replace) > 0 {
		d.flags = append(d.flags, "--replace", strings.Join(o.Replace, ","))
	}
	return a.deliver(ctx, d, machines)
}
