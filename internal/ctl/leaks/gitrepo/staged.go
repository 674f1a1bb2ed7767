package gitrepo

import (
	"errors"
	"io/fs"
	"os"
	"slices"
	"strings"
)

// Change is an entry of the index that differs from all parents of the next commit. Its Name is its whole path.
type Change struct {
	Entry
	NewPath    bool     // no parent has a file at this path
	Earlier    []string // the blobs that the parents have for this file, also under another name
	Conflicted bool     // the index has no content for it yet
}

// NewContent reports whether the change brings a blob that no parent has for this file.
func (c Change) NewContent() bool { return !c.IsSubmodule() && !slices.Contains(c.Earlier, c.ID) }

// Staged returns what the next commit would add or change. Deleted files are not among it.
func (r *Repo) Staged() ([]Change, error) {
	if bare, err := r.output("rev-parse", "--is-bare-repository"); err != nil || bare != "false" {
		return nil, errors.Join(err, errors.New("a bare repository has nothing staged: scan it with --git"))
	}
	parents, err := r.parents()
	if err != nil {
		return nil, err
	}
	changes, err := r.changesSince(parents[0])
	if err != nil {
		return nil, err
	}
	for _, parent := range parents[1:] {
		others, err := r.changesSince(parent)
		if err != nil {
			return nil, err
		}
		changes = common(changes, others)
	}
	return changes, nil
}

// parents returns HEAD, or the empty tree before the first commit, and the commits that are being merged.
func (r *Repo) parents() ([]string, error) {
	head, err := r.output("rev-parse", "--quiet", "--verify", "HEAD")
	if err != nil {
		head, err = r.output("hash-object", "-t", "tree", "--stdin")
	}
	if err != nil {
		return nil, err
	}
	path, err := r.path("--git-path", "MERGE_HEAD")
	if err != nil {
		return nil, err
	}
	merged, err := os.ReadFile(path)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return nil, err
	}
	if err == nil {
		return append([]string{head}, strings.Fields(string(merged))...), nil
	}
	return append([]string{head}, r.announcedParents()...), nil
}

// mergedPrefix and the ID of a commit name a variable that git merge sets for each commit it merges.
const mergedPrefix = "GITHEAD_"

// announcedParents returns the commits that are being merged while the hook pre-merge-commit runs.
// Git writes MERGE_HEAD only after that hook.
func (r *Repo) announcedParents() (ids []string) {
	for _, variable := range r.env {
		name, _, _ := strings.Cut(variable, "=")
		if id, isParent := strings.CutPrefix(name, mergedPrefix); isParent {
			ids = append(ids, id)
		}
	}
	return ids
}

func (r *Repo) changesSince(parent string) (changes []Change, _ error) {
	diff := func(renames string) (string, error) {
		// Without -r, a folder outside the cone of a sparse index is a single entry.
		return r.output("diff-index", "--cached", "-r", "--raw", "-z", "--no-abbrev",
			"--ita-invisible-in-index", "--ignore-submodules=none",
			renames, "--end-of-options", parent, "--")
	}
	list, err := diff("--find-renames")
	if err != nil { // A partial clone may lack the blobs that tell a rename.
		list, err = diff("--no-renames")
	}
	if err != nil {
		return nil, err
	}
	// A record is ":MODE MODE ID ID STATUS" with the old and the new of each, and a path. A rename has two paths.
	for rest := strings.Split(list, "\x00"); len(rest) > 1; {
		record := strings.Fields(rest[0])
		if len(record) != 5 {
			return nil, errors.New("git diff-index gave output in an unknown format")
		}
		status := record[4][0]
		if status == 'R' && len(rest) > 2 {
			rest = rest[1:]
		}
		change := Change{Entry: Entry{record[1], rest[1], record[3]}, NewPath: status == 'A' || status == 'R', Conflicted: status == 'U'}
		rest = rest[2:]
		if status != 'A' {
			change.Earlier = []string{record[2]}
		}
		if status != 'D' {
			changes = append(changes, change)
		}
	}
	return changes, nil
}

// common returns the changes that both lists have, with what each knows of the file's past.
func common(changes, others []Change) (both []Change) {
	byPath := map[string]Change{}
	for _, other := range others {
		byPath[other.Name] = other
	}
	for _, c := range changes {
		if other, found := byPath[c.Name]; found {
			c.NewPath = c.NewPath && other.NewPath
			c.Earlier = append(c.Earlier, other.Earlier...)
			both = append(both, c)
		}
	}
	return both
}
