package fail

import (
	"crypto/sha256"
	"fmt"
	"io/fs"
	"net/http"
	"os"
	"path"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"sync"
	"syscall"

	"github.com/dsvault/dsv/internal/base/hook"
)

// Env names the folder that arms the steps of one cluster. It has a link for each process that is armed: "dsvctl",
// "n1" and so on. The link leads to a folder that is named after the action, and has a file for each step that was hit.
const Env = "FAIL_STEPS"

var (
	mu     sync.Mutex
	passed = map[string]int{} // how often this process has come to each step while it was armed
)

// Writes is set if the steps of a write are hit too. One procedure is enough for these.
const Writes = "FAIL_WRITES"

// WritePaths are the folders and files below internal/node whose steps belong to a write.
var WritePaths = []string{"txn/", "replica/prepare.go", "replica/prepare_group.go", "replica/decide.go"}

func isOfAWrite(calls string) bool {
	return slices.ContainsFunc(WritePaths, func(path string) bool { return strings.Contains(calls, " "+path) })
}

// Step stands before a durable action, and reports whether that is to fail. A step is known by the calls that
// lead to it and by what it writes. The first two times count as two steps, so that loops are cut as well.
// Each is hit once, by the first process that comes there.
func Step(writes ...string) bool {
	who := filepath.Base(os.Args[0])
	if who != "dsvctl" {
		who = filepath.Base(filepath.Dir(os.Args[len(os.Args)-1]))
	}
	hits, err := os.Readlink(filepath.Join(os.Getenv(Env), who))
	if err != nil {
		return false
	}
	var fresh []string
	calls := callers()
	if os.Getenv(Writes) == "" && isOfAWrite(calls) {
		return false
	}
	for _, what := range writes {
		mu.Lock()
		passed[what+calls]++
		name := fmt.Sprintf("%s #%d", what, min(passed[what+calls], 2))
		mu.Unlock()
		if os.Symlink(name+calls, filepath.Join(hits, fmt.Sprintf("%.12x", sha256.Sum256([]byte(name+calls))))) == nil {
			fresh = append(fresh, name)
		}
	}
	return len(fresh) > 0 && act(strings.Join(fresh, ", ")+calls+" /"+filepath.Base(hits))
}

// callers are the lines of the product on the stack.
func callers() (list string) {
	pcs := make([]uintptr, 64)
	for frames, more := runtime.CallersFrames(pcs[:runtime.Callers(3, pcs)]), true; more; {
		var f runtime.Frame
		f, more = frames.Next()
		ofCommand := strings.Contains(f.Function, "/dsv/cmd/") || strings.HasPrefix(f.Function, "main.")
		ofProduct := ofCommand || strings.Contains(f.Function, "/dsv/internal/")
		if ofProduct && !strings.Contains(f.Function, "/base/hook.") {
			list += fmt.Sprintf(" %s/%s:%d", path.Base(path.Dir(f.File)), path.Base(f.File), f.Line)
		}
	}
	return list
}

// Steps has the fail points that are steps of procedures. Each function names what its step writes, if anything.
var Steps = map[hook.Point]func(details []any) []string{
	hook.StoreCommit:   rowKinds,
	hook.KeeperRequest: keeperWrite,
	hook.LogAppend:     always("append"),
	hook.LogTrim:       always("trim"),
	hook.TopicChange:   always("topic"),
	hook.FileWrite:     always("write"),
}

func always(what string) func([]any) []string {
	return func([]any) []string { return []string{what} }
}

func keeperWrite(details []any) []string {
	method, keeper, size := details[0], details[1], details[2]
	if method == http.MethodGet || method == http.MethodHead {
		return nil
	}
	return []string{fmt.Sprint("keeper ", keeper, " gets ", size, " bytes")}
}

// rowKinds makes each kind of row in a transaction of the store a step.
func rowKinds(details []any) (kinds []string) {
	seen := map[string]bool{}
	for key := range details[0].(map[string][]byte) {
		kind := key[:min(2, len(key))]
		if key[0] == 'm' && len(key) > 3 { // the partition comes before the kind
			kind = "m" + key[3:4]
		}
		if !seen[kind] {
			seen[kind], kinds = true, append(kinds, fmt.Sprintf("rows %q", kind))
		}
	}
	return kinds
}

func wrapFsync(fsync func(*os.File) error) func(*os.File) error {
	return func(f *os.File) error {
		return Do("fdatasync", func() error { return fsync(f) })
	}
}

// Do is a step that changes a file. If it is dropped, it fails as on a bad disk.
func Do(op string, f func() error) error {
	if Step(op) {
		return &fs.PathError{Op: op, Path: "(a fail point)", Err: syscall.EIO}
	}
	return f()
}

// These stand for the functions of package os.

func Rename(from, to string) error { return Do("rename", func() error { return os.Rename(from, to) }) }
func Remove(name string) error     { return Do("remove", func() error { return os.Remove(name) }) }
func RemoveAll(name string) error  { return Do("remove", func() error { return os.RemoveAll(name) }) }

func Mkdir(name string, mode fs.FileMode) error {
	return Do("mkdir", func() error { return os.Mkdir(name, mode) })
}

func MkdirAll(name string, mode fs.FileMode) error {
	if _, err := os.Stat(name); err == nil { // it changes nothing
		return os.MkdirAll(name, mode)
	}
	return Do("mkdir", func() error { return os.MkdirAll(name, mode) })
}
