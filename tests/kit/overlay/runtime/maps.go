package main

import (
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strings"

	"github.com/dsvault/dsv/tests/kit/overlay"
)

// hasher is added to package maps of the runtime. Each hash of a key passes through it.
const hasher = `
func simHash(typ *abi.MapType, m *Map, hash uintptr) uintptr {
	if typ.Key.Kind() != abi.Pointer || typ.Key.Elem().Kind() == abi.Uint8 { // x/sys keeps its many memory maps so, and never walks them
		return hash
	}
	if m.used > maxTableCapacity/2 { // a table with one hash cannot be split
		fatal("this runtime has no room for so many pointers as keys of one map")
	}
	return 0
}

`

// hashing matches a statement that hashes a key, whichever function it calls for that.
var hashing = regexp.MustCompile(`(?m)(hash :?= )(.*, m\.seed\))$`)

// hashEdits give all pointers the same hash. If one place were missed, maps would lose keys as they grow.
func hashEdits(src string) (list []overlay.Edit, _ error) {
	for _, name := range []string{"map.go", "table.go", "runtime.go", "runtime_fast64.go"} {
		file := "internal/runtime/maps/" + name
		content, err := os.ReadFile(filepath.Join(src, file))
		if err != nil {
			return nil, err
		}
		text := string(content)
		found := len(hashing.FindAllString(text, -1))
		if found == 0 || found != strings.Count(text, ", m.seed") {
			return nil, fmt.Errorf("%s hashes keys in a new way: bring the edit up to date", filepath.Join(src, file))
		}
		list = append(list, edit(file, text, hashing.ReplaceAllString(text, "${1}simHash(typ, m, $2)")))
	}
	return append(list, before("internal/runtime/maps/runtime.go", "// Functions below pushed from runtime.", hasher)), nil
}
