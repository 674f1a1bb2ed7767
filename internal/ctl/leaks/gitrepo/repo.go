// Package gitrepo reads a repository through the installed git. It runs only plumbing commands, whose results do not
// depend on the user's settings for diffs, colors and filters. It changes nothing, and fetches nothing.
package gitrepo

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
)

// Repo is a repository. Close it after use.
type Repo struct {
	ctx    context.Context
	dir    string
	env    []string
	flags  []string // for each git command
	shared string   // the folder of what all its work trees share
	reader *batch   // nil before the first Read, and after git has given up

	largeFiles string // the folder of Git LFS, once it was needed
}

// Open opens the repository in a folder. For ".", that is the one which git would use, also in a hook or a subfolder.
func Open(ctx context.Context, dir string) (*Repo, error) {
	r := &Repo{ctx: ctx, dir: dir, env: os.Environ(), flags: []string{"-C", dir, "-c", "core.fsmonitor="}}
	if filepath.Clean(dir) != "." {
		if err := r.confine(); err != nil {
			return nil, err
		}
	}
	isNamed := func(variable string) bool { return strings.HasPrefix(variable, "GIT_DIR=") }
	if IsGitDir(dir) && !slices.ContainsFunc(r.env, isNamed) {
		// With safe.bareRepository=explicit, git does not look for a bare repository by itself.
		r.flags = append(r.flags, "--git-dir=.")
	}
	// An older git ignores GIT_NO_LAZY_FETCH, but finds no protocol to fetch with.
	r.env = append(r.env, "GIT_NO_LAZY_FETCH=1", "GIT_ALLOW_PROTOCOL=none", "GIT_NO_REPLACE_OBJECTS=1", "GIT_OPTIONAL_LOCKS=0", "LC_ALL=C")
	var err error
	r.shared, err = r.path("--git-common-dir")
	return r, err
}

// IsGitDir reports whether a folder is a bare repository, or the .git of a work tree.
func IsGitDir(dir string) bool {
	head, err := os.Stat(filepath.Join(dir, "HEAD"))
	if err != nil || !head.Mode().IsRegular() {
		return false
	}
	return isFolder(filepath.Join(dir, "refs")) && isFolder(filepath.Join(dir, "objects"))
}

func isFolder(name string) bool {
	info, err := os.Stat(name)
	return err == nil && info.IsDir()
}

// Storage returns the folder that has the objects, and that all work trees share.
func (r *Repo) Storage() string { return r.shared }

// confine keeps git from taking another repository: one that the environment names, or one above the folder.
func (r *Repo) confine() error {
	list, err := r.output("rev-parse", "--local-env-vars")
	if err != nil {
		return err
	}
	local := strings.Fields(list)
	r.env = slices.DeleteFunc(r.env, func(variable string) bool {
		name, _, _ := strings.Cut(variable, "=")
		isLocal := slices.Contains(local, name) || strings.HasPrefix(name, mergedPrefix)
		return isLocal && !strings.HasPrefix(name, "GIT_CONFIG")
	})
	absolute, err := filepath.Abs(r.dir)
	if err != nil {
		return err
	}
	resolved, err := filepath.EvalSymlinks(absolute)
	r.env = append(r.env, "GIT_CEILING_DIRECTORIES="+filepath.Dir(resolved))
	return err
}

func (r *Repo) command(args ...string) (*exec.Cmd, *bytes.Buffer) {
	cmd := exec.CommandContext(r.ctx, "git", slices.Concat(r.flags, args)...)
	stderr := new(bytes.Buffer)
	cmd.Env = r.env
	cmd.Stderr = stderr
	return cmd, stderr
}

// failure returns the first error that git has printed, or else err. Git goes on after some, such as a damaged pack.
func failure(err error, stderr *bytes.Buffer) error {
	if errors.Is(err, exec.ErrNotFound) {
		return errors.New("git is not installed, or not on the PATH")
	}
	for line := range strings.Lines(stderr.String()) {
		if kind, text, _ := strings.Cut(line, ": "); kind == "fatal" || kind == "error" {
			return fmt.Errorf("git says: %s", strings.TrimSpace(text))
		}
	}
	return err
}

// output returns what a command prints, without the last line end.
func (r *Repo) output(args ...string) (string, error) {
	cmd, stderr := r.command(args...)
	out, err := cmd.Output()
	return strings.TrimSuffix(string(out), "\n"), failure(err, stderr)
}

// path returns a path that git rev-parse prints, so that this process can open it.
func (r *Repo) path(args ...string) (string, error) {
	path, err := r.output(append([]string{"rev-parse"}, args...)...)
	if !filepath.IsAbs(path) {
		path = r.dir + string(filepath.Separator) + path // Join would resolve ".." without regard to links.
	}
	return path, err
}

// Submodules returns the paths of the submodules that are checked out, relative to the folder.
func (r *Repo) Submodules() (paths []string) {
	list, _ := r.output("ls-files", "--stage", "-z", "--", ":/") // A bare repository has none.
	for record := range strings.SplitSeq(list, "\x00") {
		mode, _, _ := strings.Cut(record, " ")
		_, path, _ := strings.Cut(record, "\t")
		if !(Entry{Mode: mode}).IsSubmodule() {
			continue
		}
		if _, err := os.Stat(filepath.Join(r.dir, path, ".git")); err == nil {
			paths = append(paths, path)
		}
	}
	return paths
}

// Refs returns the names of all branches, tags and other references.
func (r *Repo) Refs() ([]string, error) {
	list, err := r.output("for-each-ref", "--format=%(refname)")
	return strings.Fields(list), err
}

// Reachable returns the commits that a reference leads to, the oldest first.
func (r *Repo) Reachable() ([]string, error) {
	list, err := r.output("rev-list", "--all", "--date-order", "--reverse")
	return strings.Fields(list), err
}
