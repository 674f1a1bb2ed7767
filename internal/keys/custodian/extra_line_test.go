package custodian

import (
	"os"
	"testing"
)

// No backup can be made with such a file, and the error says that the node rewrites it.
func TestSharesWithAnExtraLineAreRewritten(t *testing.T) {
	s := newSite(t)
	root := s.root("n1")
	s.renew("n1", root)
	b, err := os.ReadFile(s.file("n1"))
	if err != nil || os.WriteFile(s.file("n1"), append(b, '\n'), 0o600) != nil {
		t.Fatal("the file was not changed")
	}
	s.renew("n1", root)
	if _, err := ReadShareFile(s.file("n1")); err != nil {
		t.Error(err)
	}
}
