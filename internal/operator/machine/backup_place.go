package machine

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/dsvault/dsv/internal/base/lists"
	"github.com/dsvault/dsv/internal/operator/bundle"
)

const (
	// shareTypes are the file systems whose data lie on another machine.
	shareTypes = "nfs,nfs4,cifs,smb3,ceph,lustre,9p,virtiofs,autofs,fuse.glusterfs,fuse.sshfs,fuse.rclone"
	// scratchMount is where cloud-init mounts a disk that is lost when the machine stops.
	scratchMount = "/mnt"
)

// ErrNoShare is the error of an installation that has done everything else.
var ErrNoShare = errors.New("no share is mounted")

// preparePlace guards the directory for the backups, makes it, and gives it to the job's user unless it has files of
// others. The names of the node's backups begin with stem.
func (m *Machine) preparePlace(ctx context.Context, dir, stem string, user Owner) error {
	mounts, missing := m.findShare(ctx, dir)
	if err := m.writeDropIn(BackupService, placeDropIn(dir, mounts)); err != nil {
		return err
	}
	if missing != nil {
		return missing
	}
	_ = adoptPlace(m.Path(dir), stem, user) // A share may refuse root, and still let the job write.
	if info, err := os.Stat(m.Path(dir)); err != nil || OwnerOf(info).UID != user.UID {
		m.Printf("WARNING: %s does not belong to the user %s: make sure that this user can write there", dir, backupUser)
	}
	return nil
}

// checkShare fails if a job's place is a directory without its share.
func (m *Machine) checkShare(ctx context.Context, job *bundle.BackupJob) error {
	if job == nil || bundle.Bucket(job.Place) != "" {
		return nil
	}
	_, err := m.findShare(ctx, filepath.Clean(job.Place))
	return err
}

// checkNewPlace keeps a job from being moved to a place without its share, since its present place may work.
func (m *Machine) checkNewPlace(ctx context.Context, job *bundle.BackupJob) error {
	settings, _ := os.ReadFile(m.Path(jobSettingsFile)) // Without the file, any place is new.
	if valueAfter(settings, "OUT=") == job.Place {
		return nil
	}
	return m.checkShare(ctx, job)
}

// findShare returns the arguments with which findmnt finds the share of dir. If that is missing, or the machine is only
// an image, it returns those for each mount that would count.
func (m *Machine) findShare(ctx context.Context, dir string) (mounts [][]string, missing error) {
	const remedy = "Mount it, or name another place with --backups"
	mounts = possibleShares(dir)
	if !m.Live {
		return mounts, nil
	}
	if point := m.unmounted(ctx, dir); point != "" {
		exact := slices.DeleteFunc(mounts, func(args []string) bool { return !strings.HasPrefix(args[1], point) })
		return exact, fmt.Errorf("%w for %s, although %s is in /etc/fstab. %s", ErrNoShare, dir, point, remedy)
	}
	for _, args := range mounts {
		if _, err := m.Run(ctx, "findmnt", args...); err == nil {
			return [][]string{args}, nil
		}
	}
	return mounts, fmt.Errorf("%w for %s, so the backups would lie on this machine's own disk. %s", ErrNoShare, dir, remedy)
}

// possibleShares returns the arguments of findmnt for each mount that could be meant for dir, the nearest first. That is
// anything at dir itself, and above it only a network share, since a disk there may be mounted for another purpose.
func possibleShares(dir string) (mounts [][]string) {
	for point := dir; point != filepath.Dir(point); point = filepath.Dir(point) {
		args := []string{"--mountpoint", point}
		if point != dir || point == scratchMount {
			args = append(args, "--types", shareTypes)
		}
		mounts = append(mounts, args)
	}
	return mounts
}

// placeDropIn lets the job write to dir, but only while findmnt finds one of mounts. Otherwise its backups would go to
// a local disk, and count as good. The check looks at the mounts of process 1, since the job's sandbox always
// makes dir a mount point.
func placeDropIn(dir string, mounts [][]string) string {
	const text = `[Unit]
RequiresMountsFor=%[1]s

[Service]
ReadWritePaths=%[1]s
ExecStartPre=+/bin/sh -c '{ %[2]s; } >/dev/null || { echo "no share is mounted for %[1]s, so no backup is taken: mount it"; exit 1; }'
`
	checks := lists.Map(mounts, func(args []string) string { return "findmnt --task 1 " + strings.Join(args, " ") })
	return fmt.Sprintf(text, dir, strings.Join(checks, " || "))
}

// adoptPlace gives a directory and its files to the job's user, if these are all backups of one node. A machine that
// was installed anew finds them under the number that the user had on the machine before.
func adoptPlace(dir, stem string, user Owner) error {
	names, err := dataIn(dir)
	isForeign := func(name string) bool {
		isBackup := strings.HasPrefix(name, stem+"-") && strings.HasSuffix(name, ".dsvbackup")
		return !isBackup && !strings.HasPrefix(name, ".backup-")
	}
	if err != nil || slices.ContainsFunc(names, isForeign) {
		return err
	}
	if info, err := os.Stat(dir); err == nil && len(names) > 0 && OwnerOf(info).UID == user.UID {
		return nil
	}
	for _, name := range names {
		if err := os.Lchown(filepath.Join(dir, name), user.UID, user.GID); err != nil {
			return err
		}
	}
	return makePrivateFolder(dir, user)
}
