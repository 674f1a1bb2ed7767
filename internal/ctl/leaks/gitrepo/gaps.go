package gitrepo

import (
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/dsvault/dsv/internal/base/lazy"
)

// cloneAgain is the advice where no fetch would make the repository whole.
const cloneAgain = "scan a new clone that git clone --mirror has made"

// plainName matches the names of remotes that a shell and git take as they are.
var plainName = lazy.Regexp(`^\w[\w./-]*$`)

// Gaps returns why the repository has only a part of its history, if it has. Each reason has the
// commands that fetch all of it.
func (r *Repo) Gaps() (reasons []error) {
	// Git fails if no setting matches.
	if partial, _ := r.output("config", "--get-regexp", `^(extensions\.partialclone|remote\..*\.promisor)$`); partial != "" {
		return []error{errors.New("it is a partial clone, which lacks objects: " + cloneAgain)}
	}
	shallow, err := r.output("rev-parse", "--is-shallow-repository")
	if err != nil {
		return []error{err}
	}
	isShallow := shallow != "false"
	remotes := r.remotes()
	if isShallow {
		advice := cloneAgain
		if len(remotes) > 0 {
			advice = remotes[0].advice("--unshallow ")
			remotes = remotes[1:]
		}
		reasons = append(reasons, errors.New("it is a shallow clone, which lacks older commits: "+advice))
	}
	for _, remote := range remotes {
		if remote.isNarrow() || remote.excludes || remote.noTags {
			reasons = append(reasons, fmt.Errorf("it has only some branches or tags of %s: %s", remote.name, remote.advice("")))
		}
	}
	if _, err := r.output("rev-list", "--objects", "--all", "--quiet"); err != nil {
		reasons = append(reasons, fmt.Errorf("it lacks objects of its history, so run git fsck: %w", err))
	}
	return reasons
}

// remote says what git fetches from another repository.
type remote struct {
	name     string
	sources  []string // the left sides of its refspecs; a bare clone has none
	excludes bool     // it has a negative refspec
	noTags   bool
	hasURL   bool
}

// remotes returns the remotes, with origin as the first.
func (r *Repo) remotes() (all []remote) {
	byName := map[string]remote{}
	list, _ := r.output("config", "-z", "--get-regexp", `^remote\..*\.(url|fetch|tagopt)$`)
	for record := range strings.FieldsFuncSeq(list, func(c rune) bool { return c == 0 }) {
		key, value, _ := strings.Cut(record, "\n")
		name, setting, _ := strings.CutLast(strings.TrimPrefix(key, "remote."), ".")
		m := byName[name]
		m.name = name
		switch {
		case setting == "url":
			m.hasURL = true
		case setting == "tagopt":
			m.noTags = value == "--no-tags"
		case setting == "fetch" && strings.HasPrefix(value, "^"):
			m.excludes = true
		case setting == "fetch":
			source, _, _ := strings.Cut(strings.TrimPrefix(value, "+"), ":")
			m.sources = append(m.sources, source)
		}
		byName[name] = m
	}
	// The user's own configuration may have settings for a remote that this repository lacks.
	maps.DeleteFunc(byName, func(_ string, m remote) bool { return !m.hasURL })
	if origin, exists := byName["origin"]; exists {
		all = append(all, origin)
		delete(byName, "origin")
	}
	for _, name := range slices.Sorted(maps.Keys(byName)) {
		all = append(all, byName[name])
	}
	return all
}

func (m remote) hasAllBranches() bool {
	return slices.Contains(m.sources, "refs/heads/*") || slices.Contains(m.sources, "refs/*")
}

// isNarrow reports whether it names the branches to fetch, as after --single-branch or --depth.
func (m remote) isNarrow() bool { return len(m.sources) > 0 && !m.hasAllBranches() }

// advice says how to fetch all branches and tags of the remote, with further flags for git fetch.
func (m remote) advice(flags string) string {
	if m.excludes || !plainName().MatchString(m.name) {
		return cloneAgain
	}
	var steps []string
	if !m.hasAllBranches() {
		steps = append(steps, "git remote set-branches --add "+m.name+` "*"`)
	}
	if m.noTags {
		steps = append(steps, "git config remote."+m.name+".tagOpt --tags")
	}
	steps = append(steps, "git fetch "+flags+"--tags "+m.name)
	return "in it, run " + strings.Join(steps, " && ")
}
