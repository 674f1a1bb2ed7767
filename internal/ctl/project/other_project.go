package project

import (
	"os"
	"path/filepath"
	"slices"
)

// OtherProject returns the project file of a template that lies in a project below or beside dir, or else "". The
// projects of dir and its parents do not count, nor does a forgotten one. For a link, both its own location and its
// target are checked. The template need not exist yet. dir is the result of [WorkingDir].
func (t Trust) OtherProject(dir, template string) string {
	parent, _ := filepath.Split(template) // Dir would drop a ".." that follows a link.
	for _, place := range []string{parent + ".", template} {
		if resolved, err := filepath.EvalSymlinks(place); err == nil {
			place = resolved
		}
		if !filepath.IsAbs(place) {
			place = filepath.Join(dir, place)
		}
		owners := slices.DeleteFunc(FindFiles(place), t.IsForgotten)
		if len(owners) > 0 && !governs(owners[0], dir) {
			return owners[0]
		}
	}
	return ""
}

// governs reports whether a project file is in dir or above it, however the file system lets its path be spelt.
func governs(path, dir string) bool {
	home, _ := os.Stat(filepath.Dir(path)) // After an error, SameFile finds no match.
	return slices.ContainsFunc(FindFiles(dir), func(own string) bool {
		ownHome, _ := os.Stat(filepath.Dir(own))
		return os.SameFile(home, ownHome)
	})
}
