package main

import "github.com/dsvault/dsv/tests/overlay"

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

// disks are edits of the product. They let the simulation take part in each sync of a store, and say that a disk is full.
var disks = []overlay.Edit{
	before("internal/disk/disk.go", "// ErrInUse says", "var Sync, Full = func(*os.File) error { return nil }, func() bool { return false }\n\n"),
	edit("internal/disk/disk.go", "\tif LacksInodes(dir) {\n", "if LacksInodes(dir) || Full() {\n"),
	edit("internal/store/badger.go", "1)); full != nil {", "1)); false {"), // Close leaves Badger running on a full disk, and here no process ends
	edit("internal/store/store.go", "o.fsync = fdatasync", "o.fsync = disk.Sync"),
}
