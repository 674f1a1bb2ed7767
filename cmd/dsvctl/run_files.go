package main

import (
	"cmp"
	"crypto/sha256"
	"fmt"
	"io"
	"os"
	"os/exec"
	"os/signal"
	"path/filepath"
	"strings"
	"syscall"

	"github.com/google/renameio/v2"
	"github.com/spf13/cobra"

	"github.com/dsvault/dsv/internal/cli/outfile"
	"github.com/dsvault/dsv/internal/dotenv"
)

const runDirPrefix = "dsv-run-"

// fileName returns the name of the file for a secret(NAME | file). It ends with the key, so that an extension stays.
func fileName(r dotenv.Ref) string {
	const longestKey = 200
	sum := sha256.Sum256([]byte(r.String()))
	key := r.Key.String()
	return fmt.Sprintf("%x-%s", sum[:8], key[max(0, len(key)-longestKey):])
}

// privateDir makes a folder for secret values, in parent or else in memory.
func (a *app) privateDir(parent, prefix string) (string, error) {
	parent = cmp.Or(parent, memoryDir(a.getenv("RUNTIME_DIRECTORY"), a.getenv("XDG_RUNTIME_DIR"), "/dev/shm"))
	if parent == "" {
		return "", usage("this machine has no folder in memory for the values: make a RAM disk, and name it with --temp-dir")
	}
	parent, err := filepath.Abs(parent)
	if err != nil {
		return "", err
	}
	dir, err := os.MkdirTemp(parent, prefix)
	return dir, outfile.CannotWrite(parent, err)
}

// runDir makes the folder for a program's files. A second process removes it if dsvctl is killed before it calls remove.
func (a *app) runDir(parent string) (dir string, remove func(), err error) {
	self, err := os.Executable()
	if err != nil {
		return "", nil, err
	}
	if dir, err = a.privateDir(parent, runDirPrefix); err != nil {
		return "", nil, err
	}
	cleaner := exec.Command(self, cleanupCommand(a).Name(), dir)
	cleaner.Env = []string{} // It needs no token.
	cleaner.SysProcAttr = &syscall.SysProcAttr{Setsid: true}
	alive, err := cleaner.StdinPipe()
	if err == nil {
		err = cleaner.Start()
	}
	if err != nil {
		_ = os.Remove(dir)
		return "", nil, err
	}
	return dir, func() {
		if err := os.RemoveAll(dir); err != nil {
			a.note("WARNING: the program's secret files are not removed: %v", err)
		}
		_ = alive.Close()
		_ = cleaner.Wait()
	}, nil
}

// cleanupCommand is the second process of runDir. Its standard input ends when the first process does.
func cleanupCommand(a *app) *cobra.Command {
	return &cobra.Command{
		Use: "remove-run-files DIR", Hidden: true, Args: args(1, 1),
		RunE: func(_ *cobra.Command, list []string) error {
			if !strings.HasPrefix(filepath.Base(list[0]), runDirPrefix) {
				return usage(list[0] + " is no folder of dsvctl run")
			}
			signal.Ignore(os.Interrupt, syscall.SIGTERM, syscall.SIGHUP)
			_, _ = io.Copy(io.Discard, a.stdin)
			return os.RemoveAll(list[0])
		},
	}
}

// writeFiles replaces each file atomically. It replaces none unless there is room for all: a key needs its certificate.
func writeFiles(files map[string]string) error {
	pending := map[string]*renameio.PendingFile{}
	for path, value := range files {
		f, err := renameio.NewPendingFile(path, renameio.WithTempDir(filepath.Dir(path)), renameio.WithStaticPermissions(0o600))
		if err != nil {
			return outfile.CannotWrite(path, err)
		}
		defer f.Cleanup()
		if _, err := f.WriteString(value); err != nil {
			return outfile.CannotWrite(path, err)
		}
		pending[path] = f
	}
	for path, f := range pending {
		if err := f.CloseAtomicallyReplace(); err != nil {
			return outfile.CannotWrite(path, err)
		}
	}
	return nil
}
