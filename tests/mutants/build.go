package main

import (
	"context"
	"fmt"
	"os"
	"path/filepath"

	"github.com/dsvault/dsv/tests/overlay"
)

// build compiles the tests of a package with some edits, and returns the path of the program.
func (l *lab) build(ctx context.Context, pkg string, edits []overlay.Edit) (string, error) {
	dir, err := os.MkdirTemp(l.dir, "build-")
	if err != nil {
		return "", err
	}
	changed, err := overlay.Write(l.root, dir, edits)
	if err != nil {
		return "", err
	}
	program := filepath.Join(dir, "test")
	if out, err := command(ctx, l.root, "go", "test", "-c", "-vet=off", "-ldflags=-s", changed, "-o", program, pkg).CombinedOutput(); err != nil {
		return "", fmt.Errorf("it does not compile: %w\n%s", err, out)
	}
	return program, nil
}
