package main

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"github.com/dsvault/dsv/tests/kit/overlay"
)

// The points of points.go follow a write. All other work gets a step before each durable action: see fail.Step.
// Package hook names those in the store, the log and the keepers. The calls that change a file are too many to name,
// and new ones must not be missed, so this file wraps them all, wherever they are.

var (
	osCall   = regexp.MustCompile(`\bos\.((?:Rename|Remove|RemoveAll|Mkdir|MkdirAll)\()`)
	fileCall = regexp.MustCompile(`([\w.]+\.(Sync|CloseAtomicallyReplace))\(\)`)
	failCall = regexp.MustCompile(`[^.]\bfail\.[A-Z]\w*\(`)
	clause   = regexp.MustCompile(`(?m)^package \w+$`)
)

// product returns the edits that wrap these calls, after some other edits. All lines keep their numbers.
// The wrappers import package fail, which then attaches itself to package hook.
func product(root string, first []overlay.Edit) (list []overlay.Edit, _ error) {
	changed, err := overlay.Apply(root, first)
	sources, err1 := goFiles(filepath.Join(root, "internal"))
	mains, err2 := goFiles(filepath.Join(root, "cmd"))
	if err := errors.Join(err, err1, err2); err != nil {
		return nil, err
	}
	for _, path := range slices.Concat(sources, mains) {
		old, err1 := os.ReadFile(path)
		file, err2 := filepath.Rel(root, path)
		if err := errors.Join(err1, err2); err != nil {
			return nil, err
		}
		text, ok := changed[path]
		if !ok {
			text = string(old)
		}
		if osCall.MatchString(text) {
			text = osCall.ReplaceAllString(text, "fail.$1") + "var _ os.File\n"
		}
		if text = fileCall.ReplaceAllString(text, `fail.Do("$2", $1)`); failCall.MatchString(text) {
			text = clause.ReplaceAllString(text, `$0; import "github.com/dsvault/dsv/tests/faults/failpoints/fail"`)
		}
		if text != string(old) && !strings.HasSuffix(path, "_test.go") {
			list = append(list, overlay.Edit{File: file, Old: string(old), New: text})
		}
	}
	return list, nil
}

// goFiles returns the Go files at any depth below a folder, apart from test data.
func goFiles(folder string) (paths []string, _ error) {
	err := filepath.WalkDir(folder, func(path string, entry fs.DirEntry, err error) error {
		switch {
		case err != nil:
			return err
		case entry.Name() == "testdata":
			return fs.SkipDir
		case strings.HasSuffix(path, ".go"):
			paths = append(paths, path)
		}
		return nil
	})
	return paths, err
}
