package state

import (
	"bytes"
	"encoding/hex"
	"testing"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/base/crypt"
)

// The row is one that the code of release 0.3 has sealed.
func TestAStoredShardRowOpens(t *testing.T) {
	const stored = "0176ba95ec53e1ede9a88f60458cd80d41a31fa8e5d4ced52842e963a0661e6b4f3a811dc1f35b5d"
	c := NewShardCipher(dsv.SecretOf(bytes.Repeat([]byte{7}, 32)), "n1")
	path := crypt.Must(dsv.ParsePath("app/prod", "KEY"))
	set := dsv.ShareSet{Tx: dsv.TxID{Partition: 3, T0: 1 << 50, Nonce: [16]byte{1, 2, 3}}, Op: 5}
	row := crypt.Must(hex.DecodeString(stored))
	if got, err := c.Open(path, set, 2, row); err != nil || string(got) != "a shard" {
		t.Errorf("got %q, %v", got, err)
	}
	if _, err := c.Open(path, set, 1, row); err == nil {
		t.Error("the row opens for another rank")
	}
}
