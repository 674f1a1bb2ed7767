package machine

import (
	"bytes"
	"cmp"
	"context"
	"crypto/ed25519"
	"encoding/base64"
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"strings"

	"go.yaml.in/yaml/v4"

	"github.com/dsvault/dsv/deploy/systemd"
	"github.com/dsvault/dsv/internal/base/address"
	"github.com/dsvault/dsv/internal/base/crypt"
	"github.com/dsvault/dsv/internal/keys/custodian"
	"github.com/dsvault/dsv/internal/keys/identity"
	"github.com/dsvault/dsv/internal/operator/bundle"
	"github.com/dsvault/dsv/internal/recovery"
)

// The units of the job that backs up a machine's node.
const (
	BackupTimer   = "dsv-backup-job.timer"
	BackupService = "dsv-backup-job@.service"
)

// The user and the files of that job, as its unit names them. The folder belongs to root, and only the key to the user.
const (
	backupUser         = "dsv-backup"
	jobFolder          = "/etc/dsv-backup-job"
	jobKeyFile         = jobFolder + "/job.key"
	jobClusterFile     = jobFolder + "/cluster.yaml"
	jobSettingsFile    = jobFolder + "/job.env"
	jobCredentialsFile = jobFolder + "/credentials.env"
)

// writeBackupJob gives the installed node its backup job, or removes the job if it is nil.
func (m *Machine) writeBackupJob(ctx context.Context, job *bundle.BackupJob) error {
	if job == nil {
		return m.removeBackupJob(ctx)
	}
	if missing := m.checkNewPlace(ctx, job); missing != nil {
		return cmp.Or(m.renewBackupJob(), missing)
	}
	cfg, err := m.NodeConfig()
	if err != nil {
		return err
	}
	user, err := m.addUser(ctx, backupUser)
	if err != nil {
		return err
	}
	if err := makePublicFolder(m.Path(jobFolder)); err != nil {
		return err
	}
	if err := m.ensureJobKey(user, filepath.Dir(cfg.Keys.Member)); err != nil {
		return err
	}
	err = m.writeJobCluster(&custodian.Cluster{
		Name:        cfg.Cluster.Name,
		ID:          cfg.Cluster.ID,
		Fingerprint: job.Fingerprint,
		Nodes:       []custodian.Node{{ID: cfg.Node.ID, API: address.Loopback(cfg.API.Listen)}},
	})
	if err != nil {
		return err
	}
	if err := identity.WriteAtomic(m.Path(jobCredentialsFile), []byte(job.Credentials), 0o600); err != nil {
		return err
	}
	if err := m.writePublic(m.Path(jobSettingsFile), job.Settings(cfg.Node.ID)); err != nil {
		return err
	}
	if err := m.writeJobUnits(); err != nil {
		return err
	}
	if bundle.Bucket(job.Place) != "" {
		return m.writeDropIn(BackupService, "")
	}
	return m.preparePlace(ctx, filepath.Clean(job.Place), cfg.Cluster.Name+"-"+string(cfg.Node.ID), user)
}

// ensureJobKey makes the job's key unless the node knows the present one. The private half never leaves the machine.
func (m *Machine) ensureJobKey(user Owner, nodeFolder string) error {
	nodeUser, err := m.User(Services[bundle.Node].User)
	if err != nil {
		return err
	}
	installed, err := readInstalled(nodeFolder, bundle.Folder{recovery.JobKeyFile: nil})
	if err != nil {
		return err
	}
	seed, err := identity.ReadKeyFile(m.Path(jobKeyFile))
	if err != nil || !bytes.Equal(installed[recovery.JobKeyFile], publicJobKey(seed.Reveal())) {
		seed.Wipe()
		seed = identity.NewKey()
	}
	defer seed.Wipe()
	line := base64.StdEncoding.AppendEncode(nil, seed.Reveal())
	defer clear(line)
	if err := writeOwned(m.Path(jobKeyFile), line, user); err != nil {
		return err
	}
	return writeOwned(filepath.Join(nodeFolder, recovery.JobKeyFile), publicJobKey(seed.Reveal()), nodeUser)
}

func publicJobKey(seed []byte) []byte {
	key := ed25519.NewKeyFromSeed(seed)
	defer clear(key)
	return recovery.EncodeJobKey(key.Public().(ed25519.PublicKey))
}

// writeJobCluster tells the job of its node, with the CAs that the node trusts now.
func (m *Machine) writeJobCluster(c *custodian.Cluster) error {
	installed, err := readInstalled(m.Path(Services[bundle.Node].Folder), bundle.Folder{bundle.CAFile: nil})
	if err != nil {
		return err
	}
	c.CA = string(installed[bundle.CAFile])
	return m.writePublic(m.Path(jobClusterFile), crypt.Must(yaml.Marshal(map[string]any{"cluster": c})))
}

// renewBackupJob lets the job, if there is one, follow a change of the node's CAs.
func (m *Machine) renewBackupJob() error {
	if !exists(m.Path(jobClusterFile)) {
		return nil
	}
	c, err := custodian.ReadCluster(m.Path(jobClusterFile))
	if err != nil {
		return err
	}
	return m.writeJobCluster(c)
}

// writeJobUnits writes the job's units on a machine without the Debian package.
func (m *Machine) writeJobUnits() error {
	program, err := m.program()
	if err != nil {
		return err
	}
	for _, unit := range []string{BackupService, BackupTimer} {
		if m.unitFiles(unit) != nil {
			continue
		}
		text := string(crypt.Must(systemd.Units.ReadFile(unit)))
		text = strings.ReplaceAll(text, filepath.Dir(packagedProgram), filepath.Dir(program))
		if err := m.writePublic(m.Path(unitFolder, unit), []byte(text)); err != nil {
			return err
		}
	}
	return nil
}

// startBackupJob enables and starts the timer. An enabled one is started too, since a rollback to a package without
// that unit stops it.
func (m *Machine) startBackupJob(ctx context.Context) error {
	if !m.Live || !m.Enabled(ctx, BackupTimer) {
		return m.start(ctx, BackupTimer)
	}
	_, err := m.Run(ctx, "systemctl", "start", BackupTimer)
	return err
}

// removeBackupJob removes the job, if there is one. Its backups stay.
func (m *Machine) removeBackupJob(ctx context.Context) error {
	if !exists(m.Path(jobFolder)) {
		return nil
	}
	disable := []string{"--root=" + m.Root, "disable", BackupTimer}
	if m.Live {
		disable = []string{"disable", "--now", BackupTimer}
	}
	if m.Enabled(ctx, BackupTimer) {
		if _, err := m.Run(ctx, "systemctl", disable...); err != nil {
			return err
		}
	}
	err := os.Remove(m.Path(Services[bundle.Node].Folder, recovery.JobKeyFile))
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	if err := errors.Join(m.writeDropIn(BackupService, ""), os.RemoveAll(m.Path(jobFolder))); err != nil {
		return err
	}
	m.Printf("removed the backup job, since the topology has none for this machine; its backups stay")
	return nil
}
