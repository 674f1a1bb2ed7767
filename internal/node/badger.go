package node

import (
	"cmp"
	"errors"
	"fmt"

	"github.com/dsvault/dsv/internal/base/version"
	"github.com/dsvault/dsv/internal/config"
	"github.com/dsvault/dsv/internal/store/badger"
)

const badgerModule = "github.com/dgraph-io/badger/v4"

// BadgerBuild describes the storage engine in a program.
type BadgerBuild struct {
	Version string // of the release; empty if the program has no build information
	Patched bool   // with third_party/badger.patch, which the Makefile applies and a plain go build does not
}

// Badger returns the Badger with which this program was built.
func Badger() BadgerBuild {
	return BadgerBuild{Version: version.Dependency(badgerModule), Patched: badger.Patched()}
}

// String returns a line for `dsvnode version`.
func (b BadgerBuild) String() string {
	patch := "patched"
	if !b.Patched {
		patch = "unpatched"
	}
	return fmt.Sprintf("badger %s, %s", cmp.Or(b.Version, "of an unknown version"), patch)
}

var errUnpatched = errors.New("this dsvnode was built without DSV's patch of the storage engine Badger, " +
	"and could silently lose data when its disk fails or fills up. Take it from a release, or build it with make build")

// CheckStore refuses a store that this build could lose data in. The patch concerns only Badger on a disk.
func (b BadgerBuild) CheckStore(store config.StoreConfig) error {
	if !b.Patched && store.Name() == config.Badger {
		return errUnpatched
	}
	return nil
}
