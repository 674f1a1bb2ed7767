// Package overlay changes the product for one build, and no file of it: the compiler gets the changed
// text by -overlay. It also has the variants of the product that are known to be wrong.
package overlay

import (
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
)

// Edit replaces a text that stands exactly once in a file. The file is named from the root of the module.
// If Old is empty, the edit adds a file.
type Edit struct{ File, Old, New string }

// Apply returns the changed files by their paths. It writes nothing.
func Apply(root string, edits []Edit) (map[string]string, error) {
	files := map[string]string{}
	for _, e := range edits {
		path := filepath.Join(root, e.File)
		if _, ok := files[path]; !ok && e.Old != "" {
			b, err := os.ReadFile(path)
			if err != nil {
				return nil, err
			}
			files[path] = string(b)
		}
		if n := strings.Count(files[path], e.Old); n != 1 {
			return nil, fmt.Errorf("%s has %q %d times, not once: bring the edit up to date", e.File, e.Old, n)
		}
		files[path] = strings.Replace(files[path], e.Old, e.New, 1)
	}
	return files, nil
}

// Write puts the changed files into dir, and returns the flag that gives them to the go command.
func Write(root, dir string, edits []Edit) (string, error) {
	files, err := Apply(root, edits)
	if err != nil {
		return "", err
	}
	replace := map[string]string{}
	for path, text := range files {
		replace[path] = filepath.Join(dir, fmt.Sprint(len(replace), ".go"))
		if err := os.WriteFile(replace[path], []byte(text), 0o600); err != nil {
			return "", err
		}
	}
	list := filepath.Join(dir, "overlay.json")
	b, _ := json.Marshal(map[string]any{"Replace": replace})
	return "-overlay=" + list, os.WriteFile(list, b, 0o600)
}

// Choose returns the variants with these names.
func Choose(names []string) (chosen []Variant, err error) {
	for _, name := range names {
		i := slices.IndexFunc(Variants, func(v Variant) bool { return v.Name == name })
		if i < 0 {
			return nil, fmt.Errorf("tests/kit/overlay/variants.go has no variant %q", name)
		}
		chosen = append(chosen, Variants[i])
	}
	return chosen, nil
}
