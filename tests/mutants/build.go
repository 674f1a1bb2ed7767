package main

import (
	"cmp"
	"context"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/dsvault/dsv/tests/kit/overlay"
)

// build compiles the tests of a trial, with a variant or none, and returns the path of the program.
func (l *lab) build(ctx context.Context, t trial, v *overlay.Variant) (string, error) {
	dir, err := os.MkdirTemp(l.dir, "build-")
	if err != nil {
		return "", err
	}
	flags, err := l.flags(ctx, dir, t, cmp.Or(v, new(overlay.Variant)))
	if err != nil {
		return "", err
	}
	program := filepath.Join(dir, "test")
	if out, err := command(ctx, l.root, "go", slices.Concat([]string{"test", "-c", "-vet=off", "-ldflags=-s", "-o", program}, flags, []string{simulation})...).CombinedOutput(); err != nil {
		return "", fmt.Errorf("it does not compile: %w\n%s", err, out)
	}
	return program, nil
}

// flags writes the changed files into dir, and returns what the go command needs to take them.
func (l *lab) flags(ctx context.Context, dir string, t trial, v *overlay.Variant) ([]string, error) {
	if t.test != exact {
		changed, err := overlay.Write(l.root, dir, v.Edits)
		return []string{changed}, err
	}
	cmd := command(ctx, l.root, "go", append([]string{"run", "./tests/kit/overlay/runtime", dir}, strings.Fields(v.Name)...)...)
	cmd.Stderr = os.Stderr
	changed, err := cmd.Output()
	return []string{"-tags=hooks", strings.TrimSpace(string(changed))}, err
}
