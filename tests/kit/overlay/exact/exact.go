// Package exact reaches what only the build of `make sim` has: the additions that command runtime makes to Go's
// library and to Badger. That command also adds a file to this package, which sets the variables below. In any other
// build they lead nowhere, so the simulation compiles without the overlay.
package exact

// Enabled reports whether this program was built with the edits of command runtime.
var Enabled bool

// Machine is the machine on which a goroutine runs. Skew returns by how many nanoseconds its wall clock is ahead.
type Machine = interface{ Skew() int64 }

// Here returns where this goroutine keeps its machine, which may be nil.
var Here = func() *Machine { return new(Machine) }

// BeforeFileCall points to the function that package os calls before it changes a file or takes a descriptor.
// If that function returns an error, the call fails with it.
var BeforeFileCall = new(func(call string, flagOrFD int, paths ...string) error)

// FlushAt points to the size in bytes at which Badger writes its memtable to disk, unless that is full before.
var FlushAt = new(int64)
