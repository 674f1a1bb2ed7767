package setup

import (
	"bytes"
	"os"
	"path/filepath"
	"slices"
	"testing"
)

// While a certificate is replaced, its key file has two keys. A run is killed then, before or after the new certificate is there.
func TestInitAfterAKillBetweenTwoKeys(t *testing.T) {
	l := Layout{t.TempDir()}
	do(t, Options{Dir: l.Dir, Topology: topology("127.0.0.1:1"), Offline: true})
	other, err := os.ReadFile(Identity(l.Operator()).Key)
	noFault(t, err)
	for _, fitsFirst := range []bool{false, true} {
		own, err := os.ReadFile(Identity(l.Broker()).Key)
		noFault(t, err)
		both := slices.Concat(other, own)
		if fitsFirst {
			both = slices.Concat(own, other)
		}
		noFault(t, os.WriteFile(Identity(l.Broker()).Key, both, 0o600))
		do(t, Options{Dir: l.Dir, Offline: true})
		store, err := os.ReadFile(filepath.Join(l.Broker(), keystoreFile))
		if n := bytes.Count(store, []byte("BEGIN PRIVATE KEY")); n != 1 {
			t.Errorf("Kafka gets %d keys: %v", n, err)
		}
	}
}
