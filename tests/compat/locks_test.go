package compat

import (
	"testing"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/tests/compat/release"
)

// lockedSecrets lie in a sample's locked namespace and below it.
var lockedSecrets = []string{"NS/locked:KEPT", "NS/locked/below:KEPT"}

// writeLock adds a locked namespace, whose secrets have more versions than its limit would leave without the lock.
func (written *sample) writeLock(t *testing.T, s site, bin string) {
	t.Helper()
	ctl := written.commands(t, s, bin)
	ctl("", "ns limits NS/locked --no-destroy --max-versions 1 --yes")
	values := []string{"one", "two"}
	for _, name := range lockedSecrets {
		for _, value := range values {
			ctl(value, "secret put "+name+" -")
		}
		written.values[written.path(t, name).String()] = values
	}
}

// checkLock fails the test unless each node refuses to destroy or purge what lies under the lock.
func (written sample) checkLock(t *testing.T, s site) {
	t.Helper()
	for _, endpoint := range s.endpoints {
		c := s.client(t, s.lay.Token(), endpoint)
		for _, name := range lockedSecrets {
			path := written.path(t, name)
			if _, err := c.Destroy(t.Context(), path, []uint64{1}, nil); dsv.CodeOf(err) != dsv.CodeLocked {
				t.Errorf("%s is asked to destroy a version of %s, and says: %v", endpoint, path, err)
			}
			if _, err := c.Purge(t.Context(), path, nil); dsv.CodeOf(err) != dsv.CodeLocked {
				t.Errorf("%s is asked to purge %s, and says: %v", endpoint, path, err)
			}
		}
	}
}

// writeUnderLock checks that a write trims no version while the lock holds, and that the tree's dsvctl can lift it.
func (written sample) writeUnderLock(t *testing.T, s site) {
	ctl := written.commands(t, s, release.Tree.Bin(t))
	c := s.client(t, s.lay.Token(), s.endpoints...)
	name := lockedSecrets[0]
	readFirst := func() error {
		_, err := c.Get(t.Context(), written.path(t, name), &dsv.ReadOptions{Version: 1})
		return err
	}
	ctl("three", "secret put "+name+" -")
	if err := readFirst(); err != nil {
		t.Errorf("after a write under the lock, the first version gives: %v", err)
	}
	ctl("", "ns limits NS/locked --no-destroy=false --yes")
	ctl("four", "secret put "+name+" -")
	if err := readFirst(); dsv.CodeOf(err) != dsv.CodeDestroyed {
		t.Errorf("after a write without the lock, the first version gives: %v", err)
	}
}
