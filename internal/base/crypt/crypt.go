// Package crypt has the steps that all packages take with a key: derive one, make a cipher of it, and wipe
// it. They fail only for arguments that callers have checked, like a key of a wrong length, so they panic then.
package crypt

import (
	"crypto/aes"
	"crypto/cipher"
	"crypto/hkdf"
	"crypto/sha256"
)

// Derive returns the 32-byte key of a label: HKDF-SHA256 of secret without salt. The caller wipes it.
func Derive(secret []byte, label string) []byte {
	return Must(hkdf.Key(sha256.New, secret, nil, label, 32))
}

// GCM returns AES-GCM under a key. The caller may wipe the key then.
func GCM(key []byte) cipher.AEAD { return Must(cipher.NewGCM(Must(aes.NewCipher(key)))) }

// Sum returns the SHA-256 of b as a slice.
func Sum(b []byte) []byte {
	sum := sha256.Sum256(b)
	return sum[:]
}

// Wipe overwrites shares or shards, since enough of them give the secret.
func Wipe(list [][]byte) {
	for _, b := range list {
		clear(b)
	}
}

// Must is for calls that fail only on arguments which the caller never passes.
func Must[T any](v T, err error) T {
	if err != nil {
		panic(err)
	}
	return v
}
