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
	shared string // the folder of what all its work trees share
	reader *batch // nil before the first Read, and after git has given up

	largeFiles string // the folder of Git LFS, once it was needed
}

// Open opens the repository in a folder. For ".", that is the one which git would use, also in a hook or a subfolder.
func Open(ctx context.Context, dir string) (*Repo, error) {
	r := &Repo{ctx: ctx, dir: dir, env: os.Environ()}
	if filepath.Clean(dir) != "." {
		if err := r.confine(); err != nil {
			return nil, err
		}
	}
	// An older git ignores GIT_NO_LAZY_FETCH, but finds no protocol to fetch with.
	r.env = append(r.env, "GIT_NO_LAZY_FETCH=1", "GIT_ALLOW_PROTOCOL=none", "GIT_NO_REPLACE_OBJECTS=1", "GIT_OPTIONAL_LOCKS=0", "LC_ALL=C")
	var err error
	r.shared, err = r.path("--git-common-dir")
	return r, err
}

// confine keeps git from taking another repository: one that the environment names, or one above the folder.
func (r *Repo) confine() error {
	list, err := r.output("rev-parse", "--local-env-vars")
	if err != nil {
		return err
	}
	local := strings.Fields(list)
	r.env = slices.DeleteFunc(r.env, func(variable string) bool {
		name, _, _ := strings.Cut(variable, "=")
		return slices.Contains(local, name) && !strings.HasPrefix(name, "GIT_CONFIG")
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
	cmd := exec.CommandContext(r.ctx, "git", append([]string{"-C", r.dir, "-c", "core.fsmonitor="}, args...)...)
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

// Gaps returns why the repository has only a part of its history, if it has.
func (r *Repo) Gaps() (reasons []error) {
	switch shallow, err := r.output("rev-parse", "--is-shallow-repository"); {
	case err != nil:
		reasons = append(reasons, err)
	case shallow != "false":
		reasons = append(reasons, errors.New("it is a shallow clone, which lacks older commits: run git fetch --unshallow first"))
	}
	// Git fails if no setting matches.
	if partial, _ := r.output("config", "--get-regexp", `^(extensions\.partialclone|remote\..*\.promisor)$`); partial != "" {
		return append(reasons, errors.New("it is a partial clone, which lacks objects: scan a clone that was made without --filter"))
	}
	if _, err := r.output("rev-list", "--objects", "--all", "--quiet"); err != nil {
		reasons = append(reasons, fmt.Errorf("it lacks objects of its history, so run git fsck: %w", err))
	}
	return reasons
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
