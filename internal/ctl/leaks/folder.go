package leaks

import (
	"context"
	"errors"
	"io/fs"
	"os"
	"path/filepath"

	"github.com/dsvault/dsv/internal/base/textfile"
	"github.com/dsvault/dsv/internal/ctl/leaks/gitrepo"
)

// Path searches a file, or all files below a folder, and their names. That includes the
// history of each repository there.
func (s *Scan) Path(ctx context.Context, name string) {
	if s.leavesOut(name) {
		return
	}
	s.searchName(name, filepath.Base(name))
	if info, err := os.Stat(name); err == nil && info.IsDir() {
		s.folder(ctx, tree{name, realPath(name)}, name)
		return
	}
	s.named[name] = true
	s.file(ctx, name)
}

func (s *Scan) file(ctx context.Context, name string) {
	file, err := textfile.Open(name)
	if err != nil {
		s.noteFailure(name, err)
		return
	}
	defer file.Close()
	s.Stream(ctx, name, file)
}

// tree is a folder that the user has named.
type tree struct{ name, real string }

// relative returns the path of something below the folder.
func (t tree) relative(name string) string {
	relative, _ := filepath.Rel(t.name, name) // The name begins with that of the folder.
	return relative
}

// folder searches a folder recursively. It skips devices, pipes and links to folders, which may be endless.
func (s *Scan) folder(ctx context.Context, root tree, dir string) {
	entries, err := os.ReadDir(dir)
	s.noteFailure(dir, err)
	for _, entry := range entries {
		name := filepath.Join(dir, entry.Name())
		if s.leavesOut(name, root.relative(name)) {
			continue
		}
		s.searchName(name, entry.Name())
		if entry.Type() == fs.ModeSymlink {
			target, _ := os.Readlink(name)
			s.searchName(name, target)
		}
		info, err := os.Stat(name)
		switch {
		case ctx.Err() != nil:
			return
		case errors.Is(err, fs.ErrNotExist):
		case err != nil:
			s.noteFailure(name, err)
		case info.IsDir() && entry.Name() == "objects" && gitrepo.IsGitDir(dir):
			s.Repository(ctx, repositoryOf(dir))
		case entry.IsDir():
			s.folder(ctx, root, name)
		case info.Mode().IsRegular():
			s.file(ctx, name)
		case info.IsDir() && !isWithin(root.real, realPath(name)):
			s.noteFailure(name, errors.New("it is a link to a folder elsewhere: scan it by itself"))
		}
	}
}

// repositoryOf returns the work tree of a .git, and a bare repository itself.
func repositoryOf(gitDir string) string {
	if filepath.Base(gitDir) == ".git" {
		return filepath.Dir(gitDir)
	}
	return gitDir
}

// realPath returns an absolute path without links, or "" if there is none.
func realPath(name string) string {
	absolute, _ := filepath.Abs(name)
	resolved, _ := filepath.EvalSymlinks(absolute)
	return resolved
}

func isWithin(root, name string) bool {
	relative, err := filepath.Rel(root, name)
	return err == nil && filepath.IsLocal(relative)
}
