package core

import (
	"crypto/sha256"
	"crypto/subtle"

	"github.com/dsvault/dsv/internal/store"
)

// ForgeSettingsDigest does what an attacker must do who alters rows of tokens, since each start checks their digest.
// It adds each row to the digest, or takes it out if it is in. kind is 't' for an active token, and 'x' for a removed one.
func ForgeSettingsDigest(tx store.Txn, kind byte, rows ...[]byte) error {
	key := []byte("rq")
	sum, err := tx.Get(key)
	if err != nil {
		return err
	}
	for _, row := range rows {
		part := sha256.Sum256(append([]byte{kind}, row...))
		subtle.XORBytes(sum, sum, part[:])
	}
	return tx.Put(key, sum)
}
