package leaks

import (
	"cmp"
	"context"
	"errors"
	"maps"
	"path/filepath"
	"slices"

	"github.com/dsvault/dsv/internal/ctl/leaks/gitrepo"
)

// history is the search of one repository. It searches each object and each name once, and then looks up the commits
// and paths of only those that have something to report.
type history struct {
	scan *Scan
	repo *gitrepo.Repo
	name string // of the repository, masked

	roots   map[string]string   // the tree of each commit
	trees   map[string]bool     // all that the repository has
	objects map[string]*results // of the objects that have something to report, by their ID
	names   map[string]*results // of all names in trees; nil for those without a value
	kept    int                 // how many findings those hold

	storage    string          // the real path of the folder with the objects
	reachable  []string        // the commits that a reference leads to, the oldest first
	submodules map[string]bool // the commits of other repositories that its trees name
	lacking    map[string]bool // the paths of the submodules that were reported
}

var errNoSubmodule = errors.New("it is a submodule whose commits are not all here: " +
	"run git submodule update --init --recursive, or clone it and name that folder too")

// Repository searches every object of a repository and of its submodules, and the names of their
// files and references. [Scan.Finish] reports what the objects have.
func (s *Scan) Repository(ctx context.Context, dir string) {
	note := func(err error) { s.noteRepository(dir, err) }
	repo, err := gitrepo.Open(ctx, dir)
	if err != nil {
		note(err)
		return
	}
	storage := realPath(repo.Storage())
	if slices.ContainsFunc(s.histories, func(h *history) bool { return h.storage == storage }) {
		return
	}
	for _, gap := range repo.Gaps() {
		note(gap)
	}
	h := &history{
		scan: s, repo: repo, name: s.matcher.Masked(dir), storage: storage,
		roots: map[string]string{}, trees: map[string]bool{},
		objects: map[string]*results{}, names: map[string]*results{},
		submodules: map[string]bool{}, lacking: map[string]bool{},
	}
	s.histories = append(s.histories, h)
	note(repo.Each(func(object gitrepo.Object) { note(h.search(ctx, object)) }))
	maps.DeleteFunc(h.names, func(_ string, r *results) bool { return r == nil })
	refs, err := repo.Refs()
	note(err)
	for _, ref := range refs {
		own := s.aside(maxFindings)
		own.searchName("", ref)
		h.report(&own.results, InGit{}, ref)
	}
	h.reachable, err = repo.Reachable()
	note(err)
	for _, path := range repo.Submodules() {
		if !s.leavesOut(path) {
			s.Repository(ctx, filepath.Join(dir, path))
		}
	}
}

// Finish completes the report after the last input. Only then is it known which commits of
// submodules no repository has had.
func (s *Scan) Finish() {
	for _, h := range s.histories {
		for commit := range h.submodules {
			hasIt := func(other *history) bool { return other.roots[commit] != "" }
			if !slices.ContainsFunc(s.histories, hasIt) {
				h.objects[commit] = &results{isLacking: true}
			}
		}
		if len(h.objects)+len(h.names) > 0 {
			h.locate(h.reachable)
		}
		h.repo.Close()
	}
}

func (h *history) search(ctx context.Context, object gitrepo.Object) error {
	own := h.scan.aside(maxFindings - h.kept)
	switch object.Type {
	case gitrepo.Tree:
		return h.searchTree(object)
	case gitrepo.Blob:
		h.scan.Files++
		own.blob(ctx, h.repo, "", object)
	case gitrepo.Commit:
		h.scan.Commits++
		h.roots[object.ID] = object.Root()
		fallthrough
	default:
		own.Stream(ctx, "", object.Content)
	}
	h.scan.LeftOut += own.LeftOut
	if len(own.Findings)+len(own.Unread) > 0 {
		h.objects[object.ID] = &own.results
		h.kept += len(own.Findings)
	}
	return nil
}

func (h *history) searchTree(tree gitrepo.Object) error {
	h.trees[tree.ID] = true
	entries, err := tree.Entries()
	for _, entry := range entries {
		if entry.IsSubmodule() {
			h.submodules[entry.ID] = true
		}
		if _, isKnown := h.names[entry.Name]; isKnown {
			continue
		}
		own := h.scan.aside(maxFindings)
		own.searchName("", entry.Name)
		h.names[entry.Name] = nil
		if len(own.Findings) > 0 {
			h.names[entry.Name] = &own.results
		}
	}
	return err
}

// report adds the results of an object or name to the scan. Their own names are empty, or those of members of archives.
func (h *history) report(r *results, where InGit, path string) {
	where.Repository = h.name
	if r.isLacking && !h.lacking[path] {
		h.lacking[path] = true
		h.scan.noteFailure(InGit{Repository: h.name}.Place(cmp.Or(path, where.Object)), errNoSubmodule)
	}
	if len(r.Findings)+len(r.Unread) > 0 {
		path = h.scan.matcher.Masked(path)
	}
	for _, f := range r.Findings {
		f.File = path + f.File
		f.InGit = where
		h.scan.add(f)
	}
	h.scan.Unlisted += r.Unlisted
	for _, u := range r.Unread {
		h.scan.noteFailure(where.Place(path+u.Name), errors.New(u.Reason))
	}
}
