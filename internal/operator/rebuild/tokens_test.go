package rebuild

import (
	"testing"

	"github.com/dsvault/dsv"
)

// A token is kept only if k backups have the same row for it.
func TestOneBackupKeepsNoToken(t *testing.T) {
	for name, others := range map[string]map[string]string{"same": {"a": "key"}, "forged": {"a": "true key"}, "revoked": {}} {
		rows := map[dsv.NodeID]map[string]string{"n1": {"a": "key"}, "n2": others, "n3": others}
		if err := sameTokens(rows, "n1", 3); (err == nil) != (name == "same") {
			t.Errorf("%s: %v", name, err)
		}
	}
}
