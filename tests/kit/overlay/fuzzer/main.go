// Command fuzzer makes Go's fuzzer faster for one build, and changes none of its results. It writes the changed
// files into the directory that it is given, and prints the flag for the go command.
package main

import (
	"fmt"
	"log"
	"os"

	"github.com/dsvault/dsv/tests/kit/overlay"
)

// After each input the fuzzer walks all counters twice, byte by byte. Nearly all of them are zero.
var skipZeros = []overlay.Edit{
	{File: "internal/fuzz/coverage.go", Old: "// ResetCoverage sets all", New: `func nonzero(all []byte) func(func(int, byte) bool) {
		return func(yield func(int, byte) bool) {
			for i := 0; i < len(all); {
				if len(all)-i >= 512 && *(*[512]byte)(all[i:]) == zeros {
					i += 512
					continue
				}
				for end := min(i+512, len(all)); i < end; {
					if end-i >= 16 && [16]byte(all[i:]) == [16]byte{} {
						i += 16
						continue
					}
					for end := min(i+16, end); i < end; i++ {
						yield(i, all[i])
					}
				}
			}
		}
	}

	var zeros [512]byte

	// ResetCoverage sets all`},
	{File: "internal/fuzz/coverage.go", Old: "for i, b := range cov {", New: "clear(coverageSnapshot)\nfor i, b := range nonzero(cov) {"},
	{File: "internal/fuzz/coverage.go", Old: "n := 0\n\tfor i := range snapshot {", New: "n := 0\nfor i := range nonzero(snapshot) {"},
}

// Each input runs on a new goroutine, whose stack would have to grow.
var largeStacks = []overlay.Edit{
	{File: "runtime/stack.go", Old: "var startingStackSize uint32 = fixedStack", New: "var startingStackSize uint32 = 64 << 10"},
	{File: "runtime/stack.go", Old: "if debug.adaptivestackstart == 0 {", New: "if true {"},
}

func main() {
	if len(os.Args) != 3 {
		log.Fatal("name Go's directory src, and one for the changed files")
	}
	edits, err := overlay.WithSpeedups(os.Args[1], nil, os.Stderr,
		overlay.Speedup{Name: "coverage counters", Edits: skipZeros},
		overlay.Speedup{Name: "large stacks", Edits: largeStacks},
		overlay.Speedup{Name: "Ed25519", Edits: overlay.KeepAnswers})
	if err != nil {
		log.Fatal(err)
	}
	flag, err := overlay.Write(os.Args[1], os.Args[2], edits)
	if err != nil {
		log.Fatal(err)
	}
	fmt.Println(flag)
}
