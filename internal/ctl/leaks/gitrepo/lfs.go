package gitrepo

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"

	"github.com/dsvault/dsv/internal/base/lazy"
)

// maxPointer is the size up to which Git LFS takes a blob for a pointer.
const maxPointer = 1024

var lfsPointer = lazy.Regexp(`\Aversion https://git-lfs\.github\.com/spec/v1\r?\n(?:ext-.*\n)*oid sha256:([0-9a-f]{64})\r?\nsize \d+\s*\z`)

// LargeFile returns the ID of the file that a blob stands for in Git LFS, or "". It consumes nothing.
func (o Object) LargeFile() string {
	if o.Size > maxPointer {
		return ""
	}
	text, _ := o.Content.Peek(int(o.Size))
	if found := lfsPointer().FindSubmatch(text); found != nil {
		return string(found[1])
	}
	return ""
}

// OpenLargeFile opens the local copy of a file of Git LFS.
func (r *Repo) OpenLargeFile(id string) (*os.File, error) {
	if r.largeFiles == "" {
		r.largeFiles, _ = r.output("config", "--default", "lfs", "lfs.storage")
		if !filepath.IsAbs(r.largeFiles) {
			r.largeFiles = filepath.Join(r.shared, r.largeFiles)
		}
	}
	file, err := os.Open(filepath.Join(r.largeFiles, "objects", id[:2], id[2:4], id))
	if errors.Is(err, fs.ErrNotExist) {
		err = errors.New("its content is in Git LFS, and not on this machine: run git lfs fetch --all first")
	}
	return file, err
}
