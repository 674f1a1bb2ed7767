package main

import (
	"context"
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"strings"
)

// apply returns the changed files by their paths. It writes nothing.
func apply(root string, edits []edit) (map[string]string, error) {
	files := map[string]string{}
	for _, e := range edits {
		path := filepath.Join(root, e.file)
		if _, ok := files[path]; !ok {
			b, err := os.ReadFile(path)
			if err != nil {
				return nil, err
			}
			files[path] = string(b)
		}
		if n := strings.Count(files[path], e.old); n != 1 {
			return nil, fmt.Errorf("%s has %q %d times, not once: bring tests/mutants/variants.go up to date", e.file, e.old, n)
		}
		files[path] = strings.Replace(files[path], e.old, e.new, 1)
	}
	return files, nil
}

// build compiles the tests of a package with some edits, and returns the path of the program.
func (l *lab) build(ctx context.Context, pkg string, edits []edit) (string, error) {
	files, err := apply(l.root, edits)
	if err != nil {
		return "", err
	}
	dir, err := os.MkdirTemp(l.dir, "build-")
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
	overlay, program := filepath.Join(dir, "overlay.json"), filepath.Join(dir, "test")
	b, _ := json.Marshal(map[string]any{"Replace": replace})
	if err := os.WriteFile(overlay, b, 0o600); err != nil {
		return "", err
	}
	if out, err := command(ctx, l.root, "go", "test", "-c", "-vet=off", "-ldflags=-s", "-overlay", overlay, "-o", program, pkg).CombinedOutput(); err != nil {
		return "", fmt.Errorf("it does not compile: %w\n%s", err, out)
	}
	return program, nil
}
