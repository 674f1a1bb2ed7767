package rebuild

import (
	"bytes"
	"io"
	"os"
	"testing"

	"github.com/dsvault/dsv/internal/meta"
	"github.com/dsvault/dsv/internal/operator/rekey"
	"github.com/dsvault/dsv/internal/operator/setup"
	"github.com/dsvault/dsv/internal/operator/setup/setuptest"
	"github.com/dsvault/dsv/internal/recovery"
	"github.com/dsvault/dsv/tests/kit/long"
)

// Keys that were replaced are not those of a restore: one lying node could else have them signed into a new log.
func TestOnlyARestoreHasNewKeys(t *testing.T) {
	long.Only(t)
	l := setuptest.Begin(t)
	setuptest.Init(t, setup.Options{Dir: l.Dir})
	r := setuptest.View(t, l, io.Discard)
	key, err := setup.OperatorKey(l.OperatorKey(1))
	setuptest.Must(t, err)
	first, _, err := r.KnownConfigs()
	setuptest.Must(t, err)
	setuptest.Must(t, r.NoteRestore(nil, false)) // the directory once came from a restore
	for _, id := range r.Topology.Members() {
		setuptest.Must(t, rekey.Replace(t.Context(), r, key, id))
	}
	if rebuildIn(r).restoredKeys(first) != nil {
		t.Error("a node that leaves CONFIGs out makes it a restore")
	}
	setuptest.Must(t, r.NoteRestore(nil, false))
	if rebuildIn(r).restoredKeys(first) == nil {
		t.Error("the keys of a restore do not count")
	}
	for _, id := range r.Topology.Members() { // as in an older copy
		old, err := os.ReadFile(l.MemberKey(id))
		setuptest.Must(t, err)
		setuptest.Must(t, rekey.Replace(t.Context(), r, key, id))
		setuptest.Must(t, os.WriteFile(l.MemberKey(id), old, 0o600))
	}
	if all, _, err := r.KnownConfigs(); err != nil || rebuildIn(r).restoredKeys(all) != nil {
		t.Errorf("keys that were replaced count as new: %v", err)
	}
}

// A node adds a field to a signed CONFIG. With it, no node would read the new log, and the directory would keep it.
func TestNothingUnsignedStaysInAConfig(t *testing.T) {
	l := setuptest.Begin(t)
	setuptest.Init(t, setup.Options{Dir: l.Dir})
	r := setuptest.View(t, l, io.Discard)
	all, _, err := r.KnownConfigs()
	setuptest.Must(t, err)
	want := meta.WriteChain(all)
	padded := func(with ...byte) []*reported {
		return []*reported{{Report: recovery.Report{Configs: [][]byte{append(bytes.Clone(want[0]), with...)}}}}
	}
	all, _, err = newestChain(padded(0x78, 1), r.Topology.Cluster.ID) // field 15 = 1
	setuptest.Must(t, err)
	if got := meta.WriteChain(all); !bytes.Equal(got[0], want[0]) {
		t.Error("the field stays")
	}
	if _, _, err = newestChain(padded(bytes.Repeat([]byte{0x78, 1}, meta.MaxRecord)...), r.Topology.Cluster.ID); err == nil {
		t.Error("a CONFIG that is longer than a record is unpacked")
	}
}
