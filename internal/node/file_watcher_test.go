package node

import (
	"errors"
	"slices"
	"testing"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/config"
	"github.com/dsvault/dsv/tests/kit/configtest"
)

// At a hangup a node looks at its configuration file: at the faults that its next start would
// meet, and at the keepers, which status compares with the active ones.
func TestReloadReadsTheConfiguration(t *testing.T) {
	cfg, err := config.Parse([]byte(configtest.Good()), t.TempDir(), nil)
	if err != nil {
		t.Fatal(err)
	}
	file, fault := cfg, error(nil)
	key := dsv.SecretOf(make([]byte, 32))
	n, err := New(cfg, Environment{Insecure: true, Memory: true, LogKey: key, GossipKey: key, MemberKey: key, Config: func() (config.Config, error) { return file, fault }})
	if err != nil {
		t.Fatal(err)
	}
	file.Keepers.Keepers = slices.Clone(cfg.Keepers.Keepers)
	file.Keepers.Keepers[0].Addr = "new.example.com:8410"
	if err := n.Reload(); err != nil || !n.key.fileDiffers() {
		t.Errorf("other keepers in the file: %v, stale %v", err, n.key.fileDiffers())
	}
	file = cfg
	if err := n.Reload(); err != nil || n.key.fileDiffers() {
		t.Errorf("the same keepers again: %v, stale %v", err, n.key.fileDiffers())
	}
	fault = errors.New("line 7: no such key")
	if err := n.Reload(); !errors.Is(err, fault) {
		t.Errorf("a fault in the file: %v", err)
	}
}
