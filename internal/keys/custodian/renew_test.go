package custodian

import (
	"bytes"
	"errors"
	"os"
	"testing"
)

// TestWriteShares: the file is written when the root key or the custodians change, and otherwise stays.
func TestWriteShares(t *testing.T) {
	s := newSite(t)
	root := s.root("n1")
	renewed := func(want bool) {
		t.Helper()
		if got, err := WriteShares(s.file("n1"), clusterID, "n1", root, s.group, nil); err != nil || got != want {
			t.Errorf("renewed %v, %v", got, err)
		}
	}
	renewed(true)
	renewed(false)
	s.group.Custodians[1] = s.newCustodian("d").Custodian()
	renewed(true)
	s.group.Threshold = 3
	renewed(true)
	renewed(false)
	root = s.root("n1")
	renewed(true)
	first, err := os.ReadFile(s.file("n1"))
	err = errors.Join(err, os.Remove(s.file("n1")))
	renewed(true)
	second, err2 := os.ReadFile(s.file("n1"))
	mixed := append(first[:bytes.IndexByte(first, '\n')], second[bytes.IndexByte(second, '\n'):]...) // each line is good, and together they open nothing
	if err := errors.Join(err, err2, os.WriteFile(s.file("n1"), mixed, 0o600)); err != nil {
		t.Fatal(err)
	}
	renewed(true)
	if err := os.Truncate(s.file("n1"), 1000); err != nil {
		t.Fatal(err)
	}
	renewed(true)
}
