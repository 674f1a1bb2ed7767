package machine

import (
	"bytes"
	"cmp"
	"context"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/dsvault/dsv/internal/base/disk"
	"github.com/dsvault/dsv/internal/operator/bundle"
	"github.com/dsvault/dsv/internal/recovery"
)

// pendingBackup begins the name of a backup that is still arriving, or whose transfer was killed.
const pendingBackup = "." + recovery.RestoreFile

// notEmptyFormat names the first entry of the directory, because a directory with only hidden files looks empty.
const notEmptyFormat = "the node's data directory %s is not empty: it has %q"

// Inspection is what a restore finds on a machine.
//
// Each restore makes a new CA, so a folder with the bundle's ca.crt is its own work. It enables a
// node only after it has found the data directory empty, so the data of such an enabled node is its own, too.
type Inspection struct {
	// Obstacles say why the restore must leave the machine alone, and what to do about that.
	Obstacles []string `json:"obstacles"`
	// Installed are the roles whose folders are the restore's.
	Installed []bundle.Role `json:"installed"`
	// Kept are the files in these folders that somebody has edited.
	Kept []string `json:"kept"`
	// NodeStarted says that the restore's node is enabled.
	NodeStarted bool `json:"node_started"`
	// NodeHasData says that this node has something in its data directory.
	NodeHasData bool `json:"node_has_data"`
	// Backup is the SHA-256 of the backup that waits for a node which is not started, or "".
	Backup string `json:"backup"`
}

func (in *Inspection) obstacle(format string, a ...any) {
	in.Obstacles = append(in.Obstacles, fmt.Sprintf(format, a...))
}

// Inspect finds out whether a restore can install a bundle here, and how far it has come. It changes nothing.
func (m *Machine) Inspect(ctx context.Context, b *bundle.Bundle) (Inspection, error) {
	var in Inspection
	for _, role := range bundle.Roles {
		if b.Folders[role] == nil {
			continue
		}
		if err := m.inspectFolder(ctx, role, b.Folders[role], &in); err != nil {
			return in, err
		}
	}
	if b.Folders[bundle.Node] != nil {
		if err := m.inspectData(ctx, b.Manifest, &in); err != nil {
			return in, err
		}
	}
	if err := m.checkShare(ctx, b.BackupJob); err != nil {
		in.obstacle("%v, or leave this node out there", err)
	}
	if len(in.Obstacles) > 0 {
		return in, nil
	}
	changes, err := m.plan(b, []string{ReplaceNone})
	for _, c := range changes {
		for _, name := range c.kept {
			in.Kept = append(in.Kept, filepath.Join(c.dir, name))
		}
	}
	return in, err
}

func (m *Machine) inspectFolder(ctx context.Context, role bundle.Role, offered bundle.Folder, in *Inspection) error {
	service := Services[role]
	installed, err := readInstalled(m.Path(service.Folder), offered)
	switch {
	case err != nil:
		return err
	case bytes.Equal(installed[bundle.CAFile], offered[bundle.CAFile]):
		in.Installed = append(in.Installed, role)
	case len(installed) > 0:
		in.obstacle("%s has the files of another cluster, which may be live", service.Folder)
	case role != bundle.Broker && m.inUse(ctx, service.Unit): // Formatting a broker stops and disables it.
		in.obstacle("%[1]s is enabled or running for another cluster. If that is lost, run systemctl disable --now %[1]s", service.Unit)
	}
	return nil
}

// inUse reports whether a unit runs, or would start with the machine.
func (m *Machine) inUse(ctx context.Context, unit string) bool {
	if m.Live {
		if _, err := m.Run(ctx, "systemctl", "is-active", unit); err == nil {
			return true
		}
	}
	return m.Enabled(ctx, unit)
}

func (m *Machine) inspectData(ctx context.Context, manifest bundle.Manifest, in *Inspection) error {
	in.NodeStarted = slices.Contains(in.Installed, bundle.Node) && m.Enabled(ctx, Services[bundle.Node].Unit)
	// A drop-in of the machine's own can name another directory than the bundle does.
	for _, dir := range slices.Compact([]string{cmp.Or(manifest.DataDir, defaultDataDir), m.Environment(bundle.Node)[dataDirVar]}) {
		if point := m.unmounted(ctx, dir); point != "" {
			in.obstacle("%s is in /etc/fstab, and is not mounted: mount it", point)
		}
		names, err := dataIn(m.Path(dir))
		switch {
		case err != nil:
			return err
		case len(names) == 0:
		case in.NodeStarted:
			in.NodeHasData = true
		case slices.Equal(names, []string{recovery.RestoreFile}):
			if in.Backup, err = sumOfFile(m.Path(dir), recovery.RestoreFile); err != nil {
				return err
			}
		default:
			in.obstacle(notEmptyFormat, dir, names[0])
		}
	}
	return nil
}

// unmounted returns a mount point at or above dir that /etc/fstab names and that is not mounted, or "". Such a disk
// may have data, and would hide the backup.
func (m *Machine) unmounted(ctx context.Context, dir string) string {
	for ; m.Live && dir != filepath.Dir(dir); dir = filepath.Dir(dir) {
		if _, err := m.Run(ctx, "findmnt", "--fstab", "--mountpoint", dir); err != nil {
			continue
		}
		if _, err := m.Run(ctx, "findmnt", "--mountpoint", dir); err != nil {
			return dir
		}
	}
	return ""
}

// dataIn returns the names in a data directory, except for what a new file system or a killed transfer leaves.
func dataIn(dir string) (names []string, _ error) {
	entries, err := os.ReadDir(dir)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	for _, e := range entries {
		if e.Name() != "lost+found" && !strings.HasPrefix(e.Name(), pendingBackup) {
			names = append(names, e.Name())
		}
	}
	return names, err
}

// sumOfFile returns the SHA-256 of a file in hex. The folder's owner is not root, so no link may lead out of it.
func sumOfFile(dir, name string) (string, error) {
	f, err := os.OpenInRoot(dir, name)
	if err != nil {
		return "", err
	}
	defer f.Close()
	hash := sha256.New()
	_, err = io.Copy(hash, f)
	return hex.EncodeToString(hash.Sum(nil)), err
}

// ReceiveBackup stores a backup in the empty data directory of the installed node, as a file of the node's user. The
// file appears only if all of it has arrived, and has the SHA-256 sum.
func (m *Machine) ReceiveBackup(from io.Reader, sum string) error {
	dir := m.Path(m.Environment(bundle.Node)[dataDirVar])
	owner, err := m.User(Services[bundle.Node].User)
	if err != nil {
		return err
	}
	if err := checkNoData(dir); err != nil {
		return err
	}
	if err := removePendingBackups(dir); err != nil {
		return err
	}
	f, err := disk.NewPending(filepath.Join(dir, recovery.RestoreFile), 0o600)
	if err != nil {
		return err
	}
	defer func() { _ = f.Cleanup() }()
	hash := sha256.New()
	if _, err := io.Copy(io.MultiWriter(f, hash), from); err != nil {
		return err
	}
	if hex.EncodeToString(hash.Sum(nil)) != sum {
		return errors.New("what has arrived is not the backup that was verified: the transfer broke off, or the file has changed")
	}
	if err := f.Chown(owner.UID, owner.GID); err != nil {
		return err
	}
	if err := checkNoData(dir); err != nil { // Somebody may have started the node during a long transfer.
		return err
	}
	return errors.Join(f.CloseAtomicallyReplace(), disk.SyncDir(dir))
}

func checkNoData(dir string) error {
	names, err := dataIn(dir)
	if err == nil && len(names) > 0 {
		return refusal(notEmptyFormat, dir, names[0])
	}
	return err
}

func removePendingBackups(dir string) error {
	entries, err := os.ReadDir(dir)
	for _, e := range entries {
		if strings.HasPrefix(e.Name(), pendingBackup) {
			err = errors.Join(err, os.Remove(filepath.Join(dir, e.Name())))
		}
	}
	return err
}
