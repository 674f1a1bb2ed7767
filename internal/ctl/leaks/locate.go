package leaks

import (
	"maps"
	"path"
	"slices"

	"github.com/dsvault/dsv/internal/base/lists"
	"github.com/dsvault/dsv/internal/ctl/leaks/gitrepo"
)

// maxPaths bounds at how many paths one tree is followed. A few trees that repeat each other can make billions.
const maxPaths = 100

// locator finds the commits and paths of what a history has to report.
type locator struct {
	*history
	leads    map[string][]gitrepo.Entry // for each tree that was read, the entries that have or lead to something
	paths    map[string]int             // at how many each tree was followed
	visited  map[[2]string]bool         // the pairs of path and ID that are done; a name has no ID
	settled  map[*results]bool          // true once reported, and false while it has only paths that are left out
	isCutOff bool                       // maxPaths was reached, so an object may have paths that were not seen
}

// locate reports each object and name for each of its paths, with the first commit that has it there.
// Whatever lies in no commit is reported too.
func (h *history) locate(reachable []string) {
	l := locator{
		history: h, leads: map[string][]gitrepo.Entry{}, paths: map[string]int{},
		visited: map[[2]string]bool{}, settled: map[*results]bool{},
	}
	isReachable := lists.Set(reachable)
	others := slices.DeleteFunc(slices.Sorted(maps.Keys(h.roots)), func(id string) bool { return isReachable[id] })
	for _, commit := range slices.Concat(reachable, others) {
		where := InGit{Commit: commit, Object: commit, Unreachable: !isReachable[commit]}
		if message := h.objects[commit]; message != nil {
			l.settle(message, where, "")
		}
		l.follow(h.roots[commit], "", where)
	}
	for _, id := range slices.Sorted(maps.Keys(h.objects)) {
		if l.isOpen(h.objects[id]) {
			h.report(h.objects[id], InGit{Object: id}, "")
		}
	}
	for _, name := range slices.Sorted(maps.Keys(h.names)) {
		if l.isOpen(h.names[name]) {
			h.report(h.names[name], InGit{}, name)
		}
	}
}

// isOpen reports whether results are neither reported nor known to be left out.
func (l *locator) isOpen(r *results) bool {
	isReported, isSeen := l.settled[r]
	return !isSeen || !isReported && l.isCutOff
}

func (l *locator) settle(r *results, where InGit, path string) {
	isWanted := path == "" || !l.scan.leavesOut(path)
	if isWanted {
		l.report(r, where, path)
	}
	l.settled[r] = l.settled[r] || isWanted
}

func (l *locator) isFirstVisit(path, id string) bool {
	isFirst := !l.visited[[2]string{path, id}]
	l.visited[[2]string{path, id}] = true
	return isFirst
}

func (l *locator) follow(tree, dir string, where InGit) {
	entries := l.leadsOf(tree)
	if len(entries) == 0 || !l.isFirstVisit(dir, tree) {
		return
	}
	if l.paths[tree]++; l.paths[tree] > maxPaths {
		l.isCutOff = true
		return
	}
	for _, entry := range entries {
		name := path.Join(dir, entry.Name)
		where.Object = entry.ID
		if r := l.names[entry.Name]; r != nil && l.isFirstVisit(name, "") {
			l.settle(r, where, name)
		}
		if entry.IsTree() {
			l.follow(entry.ID, name, where)
		} else if r := l.objects[entry.ID]; r != nil && l.isFirstVisit(name, entry.ID) {
			l.settle(r, where, name)
		}
	}
}

// leadsOf reads a tree once. If that fails, what it leads to is reported without a path.
func (l *locator) leadsOf(tree string) []gitrepo.Entry {
	entries, isKnown := l.leads[tree]
	if isKnown || !l.trees[tree] {
		return entries
	}
	l.leads[tree] = nil
	_ = l.repo.Read(tree, func(object gitrepo.Object) { entries, _ = object.Entries() })
	l.leads[tree] = lists.FilterMap(entries, func(e gitrepo.Entry) (gitrepo.Entry, bool) {
		return e, l.names[e.Name] != nil || l.objects[e.ID] != nil || e.IsTree() && len(l.leadsOf(e.ID)) > 0
	})
	return l.leads[tree]
}
