package leaks

import (
	"context"
	"errors"
	"maps"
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

	submodules map[string]bool
}

// History searches every object of a repository, and the names of its files and references.
func (s *Scan) History(ctx context.Context, dir string) {
	note := func(err error) { s.noteRepository(dir, err) }
	repo, err := gitrepo.Open(ctx, dir)
	if err != nil {
		note(err)
		return
	}
	defer repo.Close()
	for _, gap := range repo.Gaps() {
		note(gap)
	}
	h := history{
		scan: s, repo: repo, name: s.matcher.Masked(dir),
		roots: map[string]string{}, trees: map[string]bool{}, submodules: map[string]bool{},
		objects: map[string]*results{}, names: map[string]*results{},
	}
	note(repo.Each(func(object gitrepo.Object) { note(h.search(ctx, object)) }))
	refs, err := repo.Refs()
	note(err)
	for _, ref := range refs {
		own := s.aside(maxFindings)
		own.searchName("", ref)
		h.report(&own.results, InGit{}, ref)
	}
	reachable, err := repo.Reachable()
	note(err)
	maps.DeleteFunc(h.names, func(_ string, r *results) bool { return r == nil })
	if len(h.objects)+len(h.names) > 0 {
		h.locate(reachable)
	}
	for _, name := range slices.Sorted(maps.Keys(h.submodules)) {
		s.Histories = append(s.Histories, s.matcher.Masked(name))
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
			h.submodules[entry.Name] = true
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
