package main

import (
	"fmt"

	"github.com/dsvault/dsv/tests/kit/overlay"
)

// machines lets each goroutine know its machine, which is that of the goroutine that has started it. A machine has a wall clock of its own.
// Times also get a monotonic reading, as they do outside of a bubble. So a step of a clock moves no timer and no deadline.
var machines = []overlay.Edit{
	after("runtime/runtime2.go", "\tbubble  *synctestBubble\n", "machine Machine\n"),
	after("runtime/proc.go", "\t\tnewg.bubble = callergp.bubble\n", "newg.machine = callergp.machine\n"),
	before("runtime/time.go", "//go:linkname time_runtimeNow time.runtimeNow\n", `
// Machine tells by how many nanoseconds its wall clock is ahead.
type Machine = interface{ Skew() int64 }

// Here returns the place where this goroutine has its machine, or nil.
func Here() *Machine { return &getg().machine }

`),
	before("runtime/time.go", "\t\tsec = bubble.now / (1000 * 1000 * 1000)\n", `
		wall := bubble.now
		if m := getg().machine; m != nil {
			wall += m.Skew()
		}
		if true {
			return wall / 1e9, int32(wall % 1e9), bubble.now
		}
		`),
	edit("time/time.go", "var startNano int64 = runtimeNano() - 1", "var startNano int64"),
	after("time/sleep.go", "import (\n", "\"runtime\"\n"),
	after("time/sleep.go", "func AfterFunc(d Duration, f func()) *Timer {\n", `
		if m, call := *runtime.Here(), f; m != nil {
			f = func() { *runtime.Here() = m; call() }
		}
		`),
}

// files lets the simulation see each call that changes a file or needs a descriptor, and refuse it.
var files = []overlay.Edit{
	before("os/file.go", "// Rename renames (moves) oldpath", "var Before = func(call string, flagOrFD int, paths ...string) error { return nil }\n\n"),
	after("os/file.go", "func OpenFile(name string, flag int, perm FileMode) (*File, error) {\n", ask("open", "flag", "name", "name", "nil,")),
	after("os/file.go", "func openDir(name string) (*File, error) {\n", ask("open", "0", "name", "name", "nil,")),
	after("os/file.go", "func Mkdir(name string, perm FileMode) error {\n", ask("mkdir", "0", "name", "name", "")),
	after("os/file.go", "func Rename(oldpath, newpath string) error {\n", ask("rename", "0", "oldpath", "oldpath, newpath", "")),
	after("os/file_unix.go", "func Remove(name string) error {\n", ask("remove", "0", "name", "name", "")),
	before("os/file.go", "\tn, e := f.write(b)\n", ask("write", "f.pfd.Sysfd", "f.name", "", "0,")),
	before("os/file_posix.go", "\tif e := f.pfd.Fsync(); e != nil {\n", ask("sync", "f.pfd.Sysfd", "f.name", "", "")),
}

// ask is code that returns the error of os.Before, after some other results.
func ask(call, number, name, paths, results string) string {
	return fmt.Sprintf("if e := Before(%[1]q, %s, %s); e != nil { return %s &PathError{Op: %[1]q, Path: %[5]s, Err: e} }\n", call, number, paths, results, name)
}

// badgerEdits change the patched Badger, whose version is pinned.
var badgerEdits = []overlay.Edit{
	// A start that fails leaves Badger running, and here no process ends to stop it.
	after(".build/badger/db.go", "func (db *DB) cleanup() {\n", "defer db.allocPool.Release()\nif c := db.closers.cacheHealth; c != nil { c.Signal() }\n"),
	edit(".build/badger/db.go", "if err != nil {\n\t\t\topt.Errorf(\"Received err", "if manifestFile != nil {\nopt.Errorf(\"Received err"),

	// A listing that fails would end the process.
	after(".build/badger/util.go", "\tfileInfos, err := os.ReadDir(dir)\n", "for ; err != nil; fileInfos, err = os.ReadDir(dir) { time.Sleep(time.Second) }\n"),

	// Badger can be made to write tables, and so to merge them, after a few rows.
	before(".build/badger/memtable.go", "func (mt *memTable) isFull() bool {\n", "var FlushAt = int64(1 << 40)\n\n"),
	edit(".build/badger/memtable.go", "mt.sl.MemSize() >= mt.opt.MemTableSize", "mt.sl.MemSize() >= min(mt.opt.MemTableSize, FlushAt)"),

	// It takes long to clear megabytes at each start of a node and for each table, and a run writes far less.
	after(".build/badger/skl/arena.go", "\t\"sync/atomic\"\n", "\"syscall\"\n"),
	edit(".build/badger/skl/arena.go", "out := &Arena{buf: make([]byte, n)}", `buf, err := syscall.Mmap(-1, 0, int(n), syscall.PROT_READ|syscall.PROT_WRITE, syscall.MAP_PRIVATE|syscall.MAP_ANON|syscall.MAP_NORESERVE)
	y.Check(err)
	out := &Arena{buf: buf}`),
}

// connectExact adds the file that connects package exact to what the edits above declare.
var connectExact = edit("tests/kit/overlay/exact/connect.go", "", `package exact

import (
	"os"
	"runtime"

	"github.com/dgraph-io/badger/v4"
)

func init() {
	Enabled = true
	Here = runtime.Here
	BeforeFileCall = &os.Before
	FlushAt = &badger.FlushAt
}
`)
