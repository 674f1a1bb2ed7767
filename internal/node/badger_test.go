package node

import (
	"testing"

	"github.com/dsvault/dsv/internal/config"
)

func TestAnUnpatchedBadgerIsRefusedOnlyOnADisk(t *testing.T) {
	for driver, want := range map[string]error{"": errUnpatched, config.Badger: errUnpatched, config.SQLite: nil, config.Memory: nil} {
		store := config.StoreConfig{Driver: driver}
		if err := (BadgerBuild{}).CheckStore(store); err != want {
			t.Errorf("unpatched, with the driver %q: %v", driver, err)
		}
		if err := (BadgerBuild{Patched: true}).CheckStore(store); err != nil {
			t.Errorf("patched, with the driver %q: %v", driver, err)
		}
	}
}

func TestBadgerBuildString(t *testing.T) {
	for build, want := range map[BadgerBuild]string{
		{Version: "v4.9.0", Patched: true}: "badger v4.9.0, patched",
		{Version: "v4.9.0"}:                "badger v4.9.0, unpatched",
		{Patched: true}:                    "badger of an unknown version, patched",
	} {
		if build.String() != want {
			t.Errorf("got %q, want %q", build, want)
		}
	}
}
