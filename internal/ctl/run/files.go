package run

import (
	"cmp"
	"crypto/sha256"
	"fmt"
	"io"
	"os"
	"os/signal"
	"path/filepath"
	"strings"
	"syscall"
	"time"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/base/disk"
	"github.com/dsvault/dsv/internal/ctl/outfile"
	"github.com/dsvault/dsv/internal/ctl/output"
	"github.com/dsvault/dsv/internal/envfile/dotenv"
)

const runDirPrefix = "dsv-run-"

// fileName returns the name of the file for a secret(NAME | file). It ends with the key, so that an extension stays.
func fileName(r dotenv.Ref) string {
	const longestKey = 200
	sum := sha256.Sum256([]byte(r.String()))
	key := r.Key.String()
	return fmt.Sprintf("%x-%s", sum[:8], key[max(0, len(key)-longestKey):])
}

// PrivateDir makes a folder for secret values, in parent or else in memory.
func PrivateDir(getenv func(string) string, parent, prefix string) (string, error) {
	parent = cmp.Or(parent, memoryDir(getenv("RUNTIME_DIRECTORY"), getenv("XDG_RUNTIME_DIR"), "/dev/shm"))
	if parent == "" {
		return "", dsv.Invalid("", "this machine has no in-memory folder for the values: "+noMemoryDir)
	}
	parent, err := filepath.Abs(parent)
	if err != nil {
		return "", err
	}
	dir, err := disk.MkdirPrivate(parent, prefix)
	return dir, outfile.WriteError(parent, err)
}

// CleanupCommand is the command of this program that must call [Cleanup] with its one argument.
const CleanupCommand = "remove-run-files"

// FileDir makes the folder for a program's files. A second process removes it if dsvctl is killed before it calls remove.
func FileDir(getenv func(string) string, parent string, note output.NoteFunc) (dir string, remove func(), err error) {
	cleaner, err := selfCommand(CleanupCommand)
	if err != nil {
		return "", nil, err
	}
	if dir, err = PrivateDir(getenv, parent, runDirPrefix); err != nil {
		return "", nil, err
	}
	cleaner.Args = append(cleaner.Args, dir)
	cleaner.SysProcAttr = detachedProcAttr()
	alive, err := cleaner.StdinPipe()
	if err == nil {
		err = cleaner.Start()
	}
	if err != nil {
		_ = os.Remove(dir)
		return "", nil, err
	}
	return dir, func() {
		if err := disk.RemoveAll(dir); err != nil {
			note("WARNING: the program's secret files are not removed: %v", err)
		}
		_ = alive.Close()
		_ = cleaner.Wait()
	}, nil
}

// Cleanup is the second process of FileDir.
// It removes dir when stdin is closed, which happens when the first process exits.
func Cleanup(dir string, stdin io.Reader) error {
	if !strings.HasPrefix(filepath.Base(dir), runDirPrefix) {
		return dsv.Invalid("", dir+" was not created by dsvctl run")
	}
	signal.Ignore(os.Interrupt, syscall.SIGTERM, syscall.SIGHUP)
	_, _ = io.Copy(io.Discard, stdin)
	// Windows cannot remove an open file, and the program may not have exited yet.
	deadline := time.Now().Add(5 * time.Second)
	for {
		if err := disk.RemoveAll(dir); err == nil || time.Now().After(deadline) {
			return err
		}
		time.Sleep(50 * time.Millisecond)
	}
}

// writeFiles replaces each file atomically.
// It writes all new contents before it replaces any file, so that a full disk cannot separate a key from its certificate.
func writeFiles(files map[string]string) error {
	pending := map[string]*disk.Pending{}
	for path, value := range files {
		f, err := disk.NewPending(path, 0o600)
		if err != nil {
			return outfile.WriteError(path, err)
		}
		defer f.Cleanup()
		if _, err := f.WriteString(value); err != nil {
			return outfile.WriteError(path, err)
		}
		pending[path] = f
	}
	for path, f := range pending {
		if err := f.CloseAtomicallyReplace(); err != nil {
			return outfile.WriteError(path, err)
		}
	}
	return nil
}
