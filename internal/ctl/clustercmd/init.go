package clustercmd

import (
	"context"
	"errors"
	"slices"

	"github.com/spf13/cobra"

	"github.com/dsvault/dsv/internal/ctl/cmdutil"
	"github.com/dsvault/dsv/internal/operator/backup"
	"github.com/dsvault/dsv/internal/operator/backupset"
	"github.com/dsvault/dsv/internal/operator/setup"
)

// InitFlags are the flags of dsvctl init, which dsvctl restore takes too.
type InitFlags struct {
	setup.Options
	// Restore and Practice are for dsvctl restore.
	Restore  []backupset.Backup
	Practice bool

	file, nodes, keepers, quorum, Fingerprint string
	zones, backups                            []string
	plaintext, dryRun                         bool
}

// NewInit returns the command dsvctl init.
func NewInit(a *cmdutil.App) *cobra.Command {
	f := InitFlags{Options: setup.Options{Bundles: true}}
	run := func(ctx context.Context) error { return setup.Run(ctx, f.Options, a.Steps()) }
	c := f.Command(a, run, &cobra.Command{
		Use:   "init --dir DIR (--file TOPOLOGY.yaml | --cluster NAME --nodes … | --from HOST)",
		Short: "Create a cluster: certificates, keys, configuration, topics and first tokens",
		Long: `Create all files of a new cluster in one directory, and write its first records
to Kafka. An interrupted run can be repeated with --dir alone: it continues
where it stopped and changes nothing that exists. Each machine gets a bundle, which
the install command takes. Give --offline if that will also start the brokers.

If you name zones, init spreads the shards over them, proposes a quorum, and
shows what happens if each is lost. Try --dry-run, and see docs/install/zones.md.

With --backups, dsvctl install also sets up the backup jobs. Give each node a
place of its own: see docs/operate/backups.md. Except on loopback, init refuses
a layout in which one machine, share or bucket opens the vault or ends all backups.

With --from, it creates no cluster, but fetches a lost directory from the
machines of a running one: see docs/runbooks/directory-lost.md.

For the topology file, see docs/reference/topology.md.`,
		Example: `  dsvctl init --dir prod --file topology.yaml
  dsvctl init --dir prod --from vault1 --with /media/safe/operator-1.key
  dsvctl init --dir prod --cluster prod \
      --nodes n1=10.0.0.1,n2=10.0.0.2,n3=10.0.0.3,n4=10.0.0.4,n5=10.0.0.5 \
      --keepers k1=10.0.1.1,k2=10.0.1.2,k3=10.0.1.3 --brokers kafka1.example.com:9094`,
		Args: cmdutil.Args(0, 0),
	})
	c.Flags().BoolVar(&f.Offline, "offline", false, "only write the files; do not contact Kafka")
	c.Flags().BoolVar(&f.dryRun, "dry-run", false, "only check the topology, and show what the cluster would survive")
	return withRecovery(a, c, &f.Dir)
}

// Command adds the flags to c, and gives it a body that creates a cluster by calling run. The arguments of c are the
// backups to restore, if any.
func (f *InitFlags) Command(a *cmdutil.App, run func(context.Context) error, c *cobra.Command) *cobra.Command {
	c.RunE = func(cmd *cobra.Command, backups []string) error {
		err := f.topology(len(backups) > 0, slices.ContainsFunc([]string{"cluster", "nodes", "keepers", "zone", "quorum", "brokers", "partitions", "broker-plaintext", "backups", "keep-backups"}, cmd.Flags().Changed))
		if err == nil && f.dryRun {
			return setup.Preview(f.Topology, a.Steps())
		}
		for i := 0; i < len(backups) && err == nil; i++ {
			err = f.addBackups(cmd.Context(), a, backups[i])
		}
		if f.Timeout = a.Settings.Timeout; err == nil {
			err = run(cmd.Context())
		}
		return err
	}
	fs := c.Flags()
	fs.StringVar(&f.Dir, "dir", "", "cluster directory; created if it is missing")
	fs.StringVar(&f.file, "file", "", "topology of the cluster (YAML), instead of the flags below")
	fs.StringVar(&f.Topology.Cluster.Name, "cluster", "", "name of the cluster: topics are NAME.log and NAME.control")
	fs.StringVar(&f.nodes, "nodes", "", "nodes: ID=HOST[:PORT],…; PORT is the API port (8400), and the next two ports are used between nodes")
	fs.StringVar(&f.keepers, "keepers", "", "keepers: ID=HOST[:PORT],…; PORT is 8410")
	fs.StringArrayVar(&f.zones, "zone", nil, "a zone with its nodes and keepers: NAME=ID,…; once for each zone")
	fs.StringVar(&f.quorum, "quorum", "", "N,K,W: shards per version, shards needed to read, and nodes needed to write (default: "+
		"chosen for your nodes and zones)")
	fs.StringSliceVar(&f.Topology.Log.Brokers, "brokers", nil, "Kafka brokers: HOST:PORT,…")
	fs.IntVar(&f.Topology.Log.Partitions, "partitions", 0, "partitions of the log (1, or 12 with more nodes than shards; a restore takes those of the backups)")
	fs.StringVar(&f.Custodians, "people", "", "key custodians, who unseal the nodes after a total outage: N/M for any N of M, or N/NAME,FILE.pub,… ("+setup.DefaultCustodians+")")
	fs.StringSliceVar(&f.backups, "backups", nil, "where the backups of nodes go: ID=PLACE,…; a share on the node's machine, or s3://BUCKET/PREFIX")
	fs.DurationVar(&f.Topology.KeepBackups, "keep-backups", 0, "have the backup jobs delete backups of this age, like 30d (by default they delete nothing)")
	certificateLifeFlag(fs, &f.CertificateLife)
	fs.BoolVar(&f.plaintext, "broker-plaintext", false, "connect to the brokers without TLS")
	return cmdutil.ReportsSteps(a, c)
}

// addBackups verifies a backup, or the newest of each node in a place, and adds it to Restore.
func (f *InitFlags) addBackups(ctx context.Context, a *cmdutil.App, place string) error {
	files, err := backup.Newest(ctx, place)
	if err != nil {
		return err
	}
	for _, file := range files {
		b, err := backup.Verify(ctx, file, f.Fingerprint)
		if err != nil {
			return err
		}
		b.FromPlace = file != place
		if b.FromPlace {
			a.Note("the newest backup of %s is %s", b.Node, file)
		}
		if b.LackingSegments > 0 {
			a.Note("WARNING: audit queries will report a gap, because %s", b.AuditShortfall())
		}
		f.Restore = append(f.Restore, b)
	}
	return nil
}

// topology builds the topology from the file or from the flags. It stays zero if only a directory is named.
func (f *InitFlags) topology(restoring, byFlags bool) (err error) {
	t := &f.Topology
	switch {
	case f.dryRun && f.file == "" && !byFlags:
		return cmdutil.Usage("--dry-run needs a topology: give --file, or --nodes and the other flags")
	case f.Dir == "" && !f.dryRun:
		return cmdutil.Usage("--dir is missing: it names the directory of the cluster")
	case restoring && f.Fingerprint == "":
		return cmdutil.Usage("--fingerprint is missing, and is needed to verify that the backups are not forged. " +
			"dsvctl restore --help says where to find it")
	case f.file != "" && byFlags:
		return cmdutil.Usage("--file replaces the flags that describe the cluster: give either the file or the flags")
	case f.file != "":
		*t, err = setup.LoadTopology(f.file)
		return err
	case !byFlags:
		return nil
	}
	var errs [5]error
	t.Nodes, errs[0] = setup.ParseNodes(f.nodes)
	t.Keepers.Keepers, errs[1] = setup.ParseKeepers(f.keepers)
	t.Quorum, errs[2] = setup.ParseQuorum(f.quorum)
	t.Zones, errs[3] = setup.ParseZones(f.zones)
	errs[4] = setup.SetBackups(t.Nodes, f.backups)
	t.Log.TLS = !f.plaintext
	if err := errors.Join(errs[:]...); err != nil {
		return cmdutil.Usage(err.Error())
	}
	return nil
}
