package leaks

import (
	"path"
	"path/filepath"
	"slices"
	"strings"

	"github.com/dsvault/dsv"
)

// ExceptPaths has patterns for the files and folders that a scan leaves out. As in .gitignore, a pattern without an
// inner or leading slash is for a name in any folder, and ** stands for any number of folders.
type ExceptPaths []string

// Check refuses a malformed pattern.
func (e ExceptPaths) Check() error {
	for _, pattern := range e {
		_, err := path.Match(filepath.ToSlash(pattern), "")
		if err != nil || len(elements(pattern)) == 0 || strings.HasPrefix(pattern, "!") {
			return dsv.Invalid("", "--except-path takes patterns like *.xz, node_modules or testdata/**/*.bin")
		}
	}
	return nil
}

// has reports whether a pattern is for a path, or for a folder in it.
func (e ExceptPaths) has(name string) bool {
	return slices.ContainsFunc(e, func(pattern string) bool {
		wanted, names := elements(pattern), elements(name)
		switch {
		case strings.Contains(strings.TrimRight(filepath.ToSlash(pattern), "/"), "/"):
		case filepath.IsAbs(name): // The folders that lead to an input are not what the pattern means.
			names = elements(filepath.Base(name))
		default:
			wanted = append([]string{"**"}, wanted...)
		}
		return beginsWith(names, wanted)
	})
}

func elements(name string) []string {
	return slices.DeleteFunc(strings.Split(filepath.ToSlash(name), "/"), func(s string) bool { return s == "" || s == "." || s == ".." })
}

func beginsWith(names, patterns []string) bool {
	switch {
	case len(patterns) == 0:
		return true
	case len(names) == 0:
		return false
	case patterns[0] == "**":
		return beginsWith(names, patterns[1:]) || beginsWith(names[1:], patterns)
	}
	matches, _ := path.Match(patterns[0], names[0])
	return matches && beginsWith(names[1:], patterns[1:])
}

// leavesOut reports whether a pattern is for one of the spellings of a path, and counts it.
func (s *Scan) leavesOut(spellings ...string) bool {
	if !slices.ContainsFunc(spellings, s.ExceptPaths.has) {
		return false
	}
	s.LeftOut++
	return true
}
