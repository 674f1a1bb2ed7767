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

// The points of points.go follow a write. All other work gets a point before each durable action, which
// no list has to name: see fail.Step.

// durable are the actions that are no plain call of package os.
var durable = []overlay.Edit{
	{File: "internal/store/badger/txn.go", Old: "\tat := t.at + 1\n", New: "\tat := t.at + 1; if fail.Commit(t.wrote) { return 0, t.s.fail(fail.Err) }\n"},
	{File: "internal/commitlog/append.go", Old: "case l.Silent(p):", New: `case l.Silent(p), fail.Step("append"):`},
	{File: "internal/store/badger/badger.go", Old: "fsync: opt.fsync,", New: `fsync: func(f *os.File) error { return fail.Do("fdatasync", func() error { return opt.fsync(f) }) },`},
	stepBefore("commitlog/init.go", "resp, err := adm.CreateTopic(", "topic"),
	stepBefore("commitlog/init.go", "resps, err := adm.AlterTopicConfigs(", "topic", "false"),
	stepBefore("commitlog/verify.go", "answers, err := l.adm.DeleteRecords(", "trim"),
	{File: "internal/keeper/link.go", Old: "req, err := http.", New: `if method != "GET" && method != "HEAD" && fail.Step(fmt.Sprint("keeper ", l.Keeper, " gets ", len(share), " bytes")) { return answer{}, fail.Err }; req, err := http.`},
	{File: "internal/identity/files.go", Old: "\t_, err = f.Write(data)\n", New: "\terr = fail.Do(\"write\", func() error { _, err := f.Write(data); return err })\n"},
}

// stepBefore puts a point before an anchor. results are what its function returns before the error.
func stepBefore(file, anchor, what string, results ...string) overlay.Edit {
	failure := strings.Join(append(results, "fail.Err"), ", ")
	return overlay.Edit{File: "internal/" + file, Old: anchor, New: `if fail.Step("` + what + `") { return ` + failure + ` }; ` + anchor}
}

var (
	osCall   = regexp.MustCompile(`\bos\.((?:Rename|Remove|RemoveAll|Mkdir|MkdirAll)\()`)
	fileCall = regexp.MustCompile(`([\w.]+\.(Sync|CloseAtomicallyReplace))\(\)([^.])`) // A dot follows the getter Replica.Sync.
	failCall = regexp.MustCompile(`[^.]\bfail\.[A-Z]\w*\(`)
	clause   = regexp.MustCompile(`(?m)^package \w+$`)
)

// product returns the edits that put all points into the product, after some others. All lines keep their numbers.
func product(root string, first []overlay.Edit) (list []overlay.Edit, _ error) {
	changed, err := overlay.Apply(root, append(append(edits(), durable...), first...))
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
		if text = fileCall.ReplaceAllString(text, `fail.Do("$2", $1)$3`); failCall.MatchString(text) {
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
