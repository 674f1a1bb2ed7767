package clustercmd

import (
	"cmp"
	"crypto/ed25519"
	"fmt"

	"github.com/spf13/cobra"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/ctl/cmdutil"
	"github.com/dsvault/dsv/internal/ctl/exit"
	"github.com/dsvault/dsv/internal/ctl/signing"
	"github.com/dsvault/dsv/internal/keys/custodian"
	"github.com/dsvault/dsv/internal/operator/backup"
)

// NewBackup returns the command dsvctl backup.
func NewBackup(a *cmdutil.App) *cobra.Command {
	var cluster, sum, fingerprint string
	var job jobFlags
	var warned error
	o := backup.Options{Note: a.Note, Warn: func(format string, v ...any) { a.Note(format, v...); warned = exit.Error(exit.Degraded) }}
	c := &cobra.Command{
		Use: "backup NODE --out (DIR | s3://BUCKET/PREFIX)", Short: "Back up one node to a directory or to S3", Args: cmdutil.Args(1, 1),
		Long: `Copy a node's store into a new file, encrypted under the node's root key. The
key custodians can open that key. Backups of k nodes (three of five) and enough
custodian keys together reveal every secret, so keep the backups in different
places. dsvctl restore rebuilds the cluster from them. The older parts of the
audit log go into a folder beside the file, each only once.

The command needs a token with the backup right, or an admin token, and the file
people/cluster.yaml from dsvctl init, which is not secret. The token is used to
sign the request, and is never sent. dsvctl status shows the age of the backups.

dsvctl install sets up jobs that run this command. For a job of your own, run it
every few minutes with --job due: it then takes a backup daily and after each
change that needs one, in step with the other jobs. It verifies each new file,
and replaces one that is damaged later.

S3 is Amazon's, unless AWS_ENDPOINT_URL_S3 names another. Credentials come from
AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY, a profile, or the role of the pod
or machine.

Exit code 6: the file is written, but may be incomplete.`,
		Example: "  dsvctl token create --name backup --verb backup --out backup.token\n" +
			"  dsvctl backup n1 --out /mnt/site-a --cluster cluster.yaml --token-file backup.token",
		RunE: func(cmd *cobra.Command, list []string) error {
			if o.Out == "" || cluster == "" {
				return cmdutil.Usage("--out and --cluster are needed: the place for the backup, and the file people/cluster.yaml that dsvctl init made")
			}
			if err := job.check(); err != nil {
				return err
			}
			info, err := custodian.ReadCluster(cluster)
			if err != nil {
				return cmdutil.Usage(err.Error())
			}
			return job.withKey(a, func(author string, key ed25519.PrivateKey) error {
				path, err := job.run(cmd.Context(), info, dsv.NodeID(list[0]), author, key, o)
				switch {
				case err != nil:
					return err
				case path == "":
					return a.PrintOr(map[string]any{"node": list[0], "due": false}, "")
				}
				err = a.PrintOr(map[string]any{"file": path, "node": list[0], "complete": warned == nil}, path+"\n")
				return cmp.Or(err, warned)
			})
		},
	}
	signing.AdminFlag(a, c)
	job.register(c)
	c.Flags().StringVar(&o.Out, "out", "", "existing directory for the backup, or s3://BUCKET/PREFIX")
	c.Flags().BoolVar(&o.Together, "together", false, "allow one directory or bucket to hold enough backups to rebuild secrets (k or more nodes)")
	c.Flags().BoolVar(&o.Incremental, "incremental", false, "store only the changes since the newest full backup there, "+
		"which you must keep; if that is over a week old, take a full backup")
	get := &cobra.Command{
		Use: "get BACKUP --sha256 HEX --out DATA_DIR", Short: "Put a backup into the data directory of a new node, after dsvctl restore", Args: cmdutil.Args(1, 1),
		Example: "  dsvctl backup get /mnt/a/A.dsvbackup --sha256 9c2e… --out /var/lib/dsv",
		RunE: func(cmd *cobra.Command, list []string) error {
			if o.Out == "" || sum == "" {
				return cmdutil.Usage("--out and --sha256 are needed: the data directory of the node, and the sum that dsvctl restore has printed for this backup")
			}
			if err := backup.Get(cmd.Context(), list[0], sum, o.Out); err != nil {
				return err
			}
			return a.PrintOr(map[string]string{"file": list[0], "dir": o.Out}, "")
		},
	}
	get.Flags().StringVar(&o.Out, "out", "", "data directory of the node")
	get.Flags().StringVar(&sum, "sha256", "", "checksum that dsvctl restore printed for this backup")
	verify := &cobra.Command{
		Use: "verify BACKUP --cluster cluster.yaml", Short: "Check a backup for damage or forgery; " +
			"exit code 6 if it is incomplete", Args: cmdutil.Args(1, 1),
		Example: "  dsvctl backup verify /mnt/a/A.dsvbackup --cluster cluster.yaml",
		RunE: func(cmd *cobra.Command, list []string) error {
			if cluster == "" {
				return cmdutil.Usage("--cluster is missing: give the file people/cluster.yaml from dsvctl init, " +
					"which is needed to verify that the backup is from your cluster")
			}
			info, err := custodian.ReadCluster(cluster)
			if err != nil {
				return cmdutil.Usage(err.Error())
			}
			b, err := backup.Verify(cmd.Context(), list[0], cmp.Or(fingerprint, info.Fingerprint, info.ID))
			if err != nil {
				return err
			}
			held, _, text := b.HeldPartitions()
			plain := fmt.Sprintf("%s has no damage: node %s of cluster %s, as of %s, when it %s\n%s\n", b.File, b.Node, info.Name, b.Time.Format("2006-01-02 15:04:05 MST"), cmp.Or(b.Shortfall(), "had all its shards"), text)
			if b.LackingSegments > 0 {
				plain += b.AuditShortfall() + "\n"
			}
			complete := held > 0 && b.Shortfall() == "" && b.LackingSegments == 0
			result := map[string]any{"file": b.File, "node": b.Node, "cluster": info.Name, "time": b.Time, "sha256": b.SHA256, "complete": complete}
			if err := a.PrintOr(result, plain); err != nil {
				return err
			}
			if !complete {
				return exit.Error(exit.Degraded)
			}
			return nil
		},
	}
	verify.Flags().StringVar(&fingerprint, "fingerprint", "", "earlier fingerprint, for a backup from before an operator key was replaced")
	c.Flags().StringVar(&cluster, "cluster", "", "the file people/cluster.yaml from dsvctl init")
	verify.Flags().AddFlag(c.Flags().Lookup("cluster"))
	c.AddCommand(get, verify, backupExtract(a))
	return c
}

// chooseBackupToken lets the ordinary token sign, if no admin token is given. If both are, the admin token signs.
func chooseBackupToken(a *cmdutil.App) error {
	hasAdmin := signing.AdminPath(a) != "" || a.Getenv("DSV_ADMIN_TOKEN") != ""
	switch {
	case hasAdmin && a.Flags.TokenFile != "":
		a.Note("note: --token-file is not used, because an admin token is given too, by a flag or a variable")
	case hasAdmin:
	case a.Settings.TokenFile != "":
		a.AdminFile = a.Settings.TokenFile
	case a.Settings.Token.Len() > 0:
		a.AdoptedAdmin = a.Settings.Token
	default:
		return cmdutil.Usage("this needs a token with the backup right: give --token-file, or set DSV_TOKEN_FILE")
	}
	return nil
}
