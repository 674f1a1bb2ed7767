package clustercmd

import (
	"context"
	"os"
	"strings"
	"time"

	"github.com/dsvault/dsv/internal/operator/backup"
	"github.com/dsvault/dsv/internal/operator/bundle"
	"github.com/dsvault/dsv/internal/operator/machine"
	"github.com/dsvault/dsv/internal/operator/setup"
	"github.com/dsvault/dsv/internal/recovery"
)

// bucketTimeout bounds the look at a bucket, for which no installation should wait long.
const bucketTimeout = 20 * time.Second

// changeBackups writes the places of --backups into the cluster directory, of which view shows them afterwards.
func (in *remoteInstall) changeBackups(view *setup.Directory) error {
	if len(in.backups) == 0 {
		return nil
	}
	d, err := setup.Open(in.dir, in.app.Steps())
	if err != nil {
		return err
	}
	defer d.Close()
	err = d.ChangeBackups(in.backups)
	view.Topology = d.Topology
	return err
}

// warnOfLeftovers names the lifecycle rule that the bucket of this machine's job lacks. Only this machine has the
// job's role, so the command takes on the job's variables for that.
func warnOfLeftovers(ctx context.Context, m *machine.Machine, job *bundle.BackupJob) {
	if job == nil || bundle.Bucket(job.Place) == "" {
		return
	}
	for line := range strings.Lines(job.Credentials) {
		if name, value, ok := strings.Cut(strings.TrimSpace(line), "="); ok && !strings.HasPrefix(name, "#") {
			_ = os.Setenv(name, strings.Trim(value, `"'`)) // bundle.CheckCredentials has accepted the name.
		}
	}
	ctx, cancel := context.WithTimeout(ctx, bucketTimeout)
	defer cancel()
	switch leftover, err := backup.MissingRule(ctx, job.Place, job.Keep); {
	case err != nil:
		m.Printf("WARNING: the backup job may not reach %s: %v", job.Place, err)
	case leftover == recovery.AuditAges:
		m.Printf("WARNING: the backup job refuses the rules of %s: %s", job.Place, leftover.Remedy())
	case leftover != "":
		m.Printf("WARNING: expired backups would stay in %s: %s", job.Place, leftover.Remedy())
	}
}
