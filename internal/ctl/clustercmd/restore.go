package clustercmd

import (
	"cmp"
	"context"
	"math"
	"slices"

	"github.com/spf13/cobra"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/ctl/cmdutil"
	"github.com/dsvault/dsv/internal/format"
	"github.com/dsvault/dsv/internal/operator/deb"
	"github.com/dsvault/dsv/internal/operator/machine"
	"github.com/dsvault/dsv/internal/operator/rebuild"
	"github.com/dsvault/dsv/internal/operator/restore"
	"github.com/dsvault/dsv/internal/operator/setup"
)

// restoreOptions are the flags of dsvctl restore.
type restoreOptions struct {
	InitFlags
	app      *cmdutil.App
	install  bool
	with     string
	how      rebuild.Options
	ssh      func() machine.SSH
	question cmdutil.Question

	packageFiles []string
}

// NewRestore returns the command dsvctl restore.
func NewRestore(a *cmdutil.App) *cobra.Command {
	o := &restoreOptions{app: a, InitFlags: InitFlags{Options: setup.Options{Bundles: true}}}
	c := o.Command(a, o.run, &cobra.Command{
		Use:   "restore BACKUP… --fingerprint HEX --dir DIR --file TOPOLOGY.yaml [--install --with FILE]",
		Short: "Rebuild a cluster from backups, on new machines",
		Args:  cmdutil.Args(1, math.MaxInt),
		Long: `Verify the backups of at least k nodes (three of five), and create the cluster
directory again as dsvctl init would: with new certificates and keys, for new
machines and another Kafka. You also need an old operator key, and enough of the
old key custodians.
A BACKUP that is a directory or a prefix on S3 stands for the newest backup of
each node there.

With --install, the command continues over SSH. It sets up the machines and the
brokers of dsv-kafka, sends each node its backup, waits until the custodians have
unsealed the nodes, rebuilds the log, and waits until the cluster is healthy. It
overwrites no data, and is safe to repeat. At a terminal it asks which tokens to
keep and whether you trust the backups; a script must give --keep-token. Without
--install, it prints these steps for you to take.

--fingerprint proves that the backups are yours. Use the fingerprint that dsvctl
operator replace printed last. If you never ran that, use the field fingerprint
of people/cluster.yaml or of a custodian's key file, or the field id if there is
none.

A topology without zones, a quorum or partitions gets those of the backups. The
command prints where the two differ.

If the cluster still runs, give --practice. See docs/operate/restore.md.

Exit codes with --install: 0 success; 5 a machine has data, or the backups need
--trust or would lose secrets; 6 or 7 a step has failed, and repeating the
command resumes it.`,
		Example: `  dsvctl restore --install --with operator-1.key --fingerprint 5e1f… --dir new \
      --file topology.yaml /mnt/site-a /mnt/site-b s3://site-c/dsv`,
	})
	packages := PackageFlag(c)
	runWithBackups := c.RunE
	c.RunE = func(cmd *cobra.Command, list []string) error {
		o.packageFiles, list = packages(list)
		if err := o.checkFlags(cmd, list); err != nil {
			return err
		}
		return runWithBackups(cmd, list)
	}
	fs := c.Flags()
	fs.StringVar(&o.Fingerprint, "fingerprint", "", "fingerprint of the cluster, to verify that the backups are not forged")
	fs.BoolVar(&o.Practice, "practice", false, "restore for practice: the new cluster's configuration can never be changed, "+
		"and it cannot be backed up")
	fs.BoolVar(&o.install, "install", false, "also set up the machines through SSH, and bring the secrets back")
	fs.StringVar(&o.with, "with", "", "file with an operator key from the time of the backups")
	fs.StringSliceVar(&o.how.Trust, "trust", nil, "nodes whose backups you are sure are not forged")
	fs.StringSliceVar(&o.how.Keep, "keep-token", nil, "ids of the old tokens that stay valid, or none, or list to see them; all others are revoked permanently")
	fs.BoolVar(&o.how.Newest, "newest", false, "accept the loss of secrets: continue although the backups lack shards or are far apart, "+
		"or nodes do not answer or have changes that cannot be verified")
	o.ssh = SSHFlag(a, c)
	return o.question.Register(a, c)
}

// checkFlags runs before the backups are read, which can take long.
func (o *restoreOptions) checkFlags(cmd *cobra.Command, backups []string) error {
	switch {
	case len(backups) == 0:
		return cmdutil.Usage("the backups are missing: name those of at least k nodes")
	case !o.install && slices.ContainsFunc([]string{"with", "trust", "keep-token", "package", "ssh"}, cmd.Flags().Changed):
		return cmdutil.Usage("--with, --trust, --keep-token, --package and --ssh need --install")
	case !o.install:
		return nil
	case len(o.how.Keep) == 0 && !o.question.IsTyped():
		return cmdutil.Usage("--keep-token is missing, which a script must give. Every old token that it does not name is revoked for good. " +
			"Give the ids to keep, the word none, or the word list to see them once the nodes are unsealed")
	}
	if err := o.checkPackages(); err != nil {
		return err
	}
	key, err := OperatorKey(o.with)
	clear(key)
	return err
}

// checkPackages refuses the package of an earlier release, whose programs cannot take the steps of this restore.
func (o *restoreOptions) checkPackages() error {
	packages, err := deb.ReadAll(o.packageFiles)
	for _, p := range packages {
		if p.Name == deb.DSV && !p.Level.Includes(format.Newest) {
			return dsv.Invalid("--package", p.Path+" is of an earlier release than this dsvctl: restore with the package of this release. "+
				"You can roll back afterwards if that release understands the format level of the backups")
		}
	}
	return err
}

func (o *restoreOptions) request() restore.Options {
	return restore.Options{Options: o.Options, Backups: o.Restore, Practice: o.Practice, AcceptsLosses: o.how.Newest}
}

func (o *restoreOptions) run(ctx context.Context) error {
	if !o.install {
		return restore.ByHand(o.request(), o.app.Steps())
	}
	err := o.runInstall(ctx)
	return cmp.Or(ctx.Err(), err)
}
