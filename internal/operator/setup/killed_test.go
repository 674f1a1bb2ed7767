package setup_test

import (
	"bytes"
	"os"
	"path/filepath"
	"slices"
	"testing"

	"github.com/dsvault/dsv/internal/operator/setup"
	"github.com/dsvault/dsv/internal/operator/setup/setuptest"
)

// While a certificate is replaced, its key file has two keys. A run is killed then, before or after the new certificate
// is there.
func TestInitAfterAKillBetweenTwoKeys(t *testing.T) {
	l := setup.Layout{Dir: t.TempDir()}
	setuptest.Init(t, setup.Options{Dir: l.Dir, Topology: setuptest.Topology("127.0.0.1:1"), Offline: true})
	other, err := os.ReadFile(setup.Identity(l.Operator()).Key)
	setuptest.Must(t, err)
	for _, fitsFirst := range []bool{false, true} {
		own, err := os.ReadFile(setup.Identity(l.Broker()).Key)
		setuptest.Must(t, err)
		both := slices.Concat(other, own)
		if fitsFirst {
			both = slices.Concat(own, other)
		}
		setuptest.Must(t, os.WriteFile(setup.Identity(l.Broker()).Key, both, 0o600))
		setuptest.Init(t, setup.Options{Dir: l.Dir, Offline: true})
		store, err := os.ReadFile(filepath.Join(l.Broker(), setup.KeystoreFile))
		if n := bytes.Count(store, []byte("BEGIN PRIVATE KEY")); n != 1 {
			t.Errorf("Kafka gets %d keys: %v", n, err)
		}
	}
}
