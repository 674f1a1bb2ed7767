package project

import (
	"bytes"
	"context"
	"crypto/sha256"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"

	"github.com/dsvault/dsv/internal/base/textfile"
	"github.com/dsvault/dsv/internal/base/userdir"
)

// Trust stores what a user has accepted. It has one entry for each project: a file with the project's path and settings.
type Trust struct {
	dir string // "" if the user has no home directory
}

// TrustOf returns the Trust of the user who has this environment.
func TrustOf(getenv func(string) string) Trust { return Trust{userdir.State(getenv, "projects")} }

// entryPath returns the file of a project's entry, or "" if there can be none. A relative path would lie in the project.
func (t Trust) entryPath(project string) string {
	if !filepath.IsAbs(t.dir) {
		return ""
	}
	return filepath.Join(t.dir, fmt.Sprintf("%x.json", sha256.Sum256([]byte(project))))
}

func encodeTrustEntry(f File) []byte {
	text, _ := json.Marshal(f) // Strings always encode.
	return text
}

// Accepts reports whether the user has accepted these settings at this path.
func (t Trust) Accepts(f File) bool {
	saved, err := textfile.ReadBytes(t.entryPath(f.Path), textfile.MaxSize)
	return err == nil && bytes.Equal(saved, encodeTrustEntry(f))
}

// Accept lets a file take effect for as long as it has the settings of f.
func (t Trust) Accept(ctx context.Context, f File) error {
	return t.saveDecision(ctx, f, "", forgottenSuffix)
}

// forgottenSuffix marks the entry that Forget writes.
// Under the usual name, earlier releases would mistake its content for a changed project file.
const forgottenSuffix = ".forgotten"

// Forget undoes Accept, and records that the user wants commands to ignore the file.
func (t Trust) Forget(ctx context.Context, path string) error {
	return t.saveDecision(ctx, File{Path: path}, forgottenSuffix, "")
}

// saveDecision writes the entry with one suffix, and removes the entry of the opposite decision.
func (t Trust) saveDecision(ctx context.Context, f File, suffix, opposite string) error {
	path := t.entryPath(f.Path)
	if path == "" {
		return errors.New("there is no place to record whether " + f.Path + " is accepted: set HOME or XDG_STATE_HOME")
	}
	if err := os.MkdirAll(t.dir, 0o700); err != nil {
		return err
	}
	if err := os.Remove(path + opposite); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	return write(ctx, path+suffix, encodeTrustEntry(f), 0o600)
}

// IsForgotten reports whether the user's last decision on a project file was Forget.
func (t Trust) IsForgotten(project string) bool {
	path := t.entryPath(project)
	return path != "" && exists(path+forgottenSuffix) && !exists(path)
}

func exists(path string) bool {
	_, err := os.Stat(path)
	return err == nil
}

// Find returns the nearest accepted file in dir or above it, and the paths of nearer ones that are not accepted.
// A file that has changed since is an error: without it, the user's commands would go to another cluster.
func (t Trust) Find(dir string) (_ File, ignored []string, _ error) {
	for _, path := range FindFiles(dir) {
		if !exists(t.entryPath(path)) {
			ignored = append(ignored, path)
			continue
		}
		f, err := Read(path)
		if err != nil {
			return File{}, ignored, err
		}
		if !t.Accepts(f) {
			return File{}, ignored, fmt.Errorf("%s has changed since you accepted it: run dsvctl setup to see and accept it", path)
		}
		return f, ignored, nil
	}
	return File{}, ignored, nil
}
