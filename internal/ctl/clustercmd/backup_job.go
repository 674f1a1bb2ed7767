package clustercmd

import (
	"context"
	"crypto/ed25519"
	"time"

	"github.com/spf13/cobra"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/access/auth"
	"github.com/dsvault/dsv/internal/ctl/cmdutil"
	"github.com/dsvault/dsv/internal/ctl/signing"
	"github.com/dsvault/dsv/internal/keys/custodian"
	"github.com/dsvault/dsv/internal/keys/identity"
	"github.com/dsvault/dsv/internal/operator/backup"
	"github.com/dsvault/dsv/internal/operator/bundle"
	"github.com/dsvault/dsv/internal/recovery"
)

// The values of --job.
const (
	jobDue = "due"
	jobNow = "now"
)

// jobFlags are the flags of dsvctl backup for scheduled jobs.
type jobFlags struct {
	when    string
	keep    time.Duration
	keyFile string
}

func (j *jobFlags) register(c *cobra.Command) {
	c.Flags().StringVar(&j.when, "job", "", "take an incremental backup and verify it: now (always) or due (only if the node needs one)")
	c.Flags().DurationVar(&j.keep, "keep", 0, "with --job due, delete backups that are this much older than the newest complete set")
	c.Flags().StringVar(&j.keyFile, "job-key", "", "file with the key that dsvctl install has made for the job, instead of a token")
}

func (j *jobFlags) check() error {
	switch {
	case j.when != "" && j.when != jobDue && j.when != jobNow:
		return cmdutil.Usage("--job must be due or now")
	case j.keep != 0 && j.when == "":
		return cmdutil.Usage("--keep needs --job due, since only the node knows whether the newer backups are enough for a restore")
	case j.keep != 0 && j.keep < bundle.MinKeep:
		return cmdutil.Usage("--keep must be at least 1d")
	}
	return nil
}

// withKey calls use with the key that signs for the backup, and wipes it afterwards.
func (j *jobFlags) withKey(a *cmdutil.App, use func(author string, key ed25519.PrivateKey) error) error {
	if j.keyFile != "" {
		seed, err := identity.ReadKeyFile(j.keyFile)
		if err != nil {
			return dsv.Invalid("--job-key", err.Error())
		}
		defer seed.Wipe()
		key := ed25519.NewKeyFromSeed(seed.Reveal())
		defer clear(key)
		return use(recovery.JobAuthor, key)
	}
	if err := chooseBackupToken(a); err != nil {
		return err
	}
	return signing.AsAdmin(a, func(token auth.Token) error {
		key := token.Key()
		defer clear(key)
		return use(token.ID, key)
	})
}

// run returns the file of the new backup, or "" if none was due.
func (j *jobFlags) run(ctx context.Context, c *custodian.Cluster, node dsv.NodeID, author string, key ed25519.PrivateKey, o backup.Options) (string, error) {
	if j.when != "" {
		o.Incremental = true
		o.Job = true
	}
	if j.when == jobDue {
		return backup.MakeIfDue(ctx, c, node, author, key, o, j.keep)
	}
	return backup.Make(ctx, c, node, author, key, o)
}
