// Package proof defines the signatures of DSV: who signs what, over which bytes.
//
// All are Ed25519 over "dsv/LABEL/1", a zero byte, and then the cluster id and each field, preceded by its length in 4
// bytes, big endian. So a signature is valid for one label, one cluster and one list of fields only. The cluster id is
// signed as the text that appears in configurations; numbers have 8 bytes, big endian, unless a label says otherwise.
//
// Each signature is verified alone, by the rules of the standard library. Batch verifiers disagree with those, and
// with each other, about crafted signatures. Nodes that apply one log must agree.
package proof

import (
	"crypto/ecdh"
	"crypto/ed25519"
	"crypto/sha256"
	"encoding/binary"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/base/crypt"
)

// Label says what a signature is for.
type Label string

// The labels, each with who signs and the fields after the cluster id.
const (
	Config  Label = "config"  // an operator's key: SHA-256 of the CONFIG before (empty for the first), this CONFIG
	Join    Label = "join"    // the member's key and the new store's: partition (2 bytes), node, number, store id, mask key
	Mark    Label = "mark"    // the member's key: partition (2 bytes), offset of the MARK before
	Confirm Label = "confirm" // the member's key: partition (2 bytes), offset of the MARK, checksum of the snapshot there
	Backup  Label = "backup"  // the member's key: SHA-256 of the backup
	Hello   Label = "hello"   // the store's key, before its JOIN the member's: 32 bytes of the TLS connection's exporter
	Prepare Label = "stage"   // the store's key: size and root of the tree of acknowledgements
	Setting Label = "setting" // the author's key: type, id, revision, author, SHA-256 of the value; see auth.Scope for the cluster id
	Caller  Label = "caller"  // the token's key: token id, store id of the receiver
	Command Label = "command" // an admin token's or operator's key: store id of the receiver, 32 bytes of the exporter, the command
	Answer  Label = "answer"  // the member's key: the fields of the operator's Command that it answers on this connection
	Pass    Label = "pass"    // the store's key: the public part of a pass
	Child   Label = "child"   // the parent token's key: the child's accessor
	Revoke  Label = "revoke"  // the key of a pass or child, or of a child's parent: its accessor
	Renew   Label = "renew"   // the key of a pass or child: its accessor and its new expiry, as one field
	Renewal Label = "renewal" // the store's key: the same

	// Challenge is hashed, not signed: the public part of a pass, the fingerprint of the issuer's key, the JWT's
	// header.payload, and the commitments of a proof.
	Challenge Label = "challenge"
	Audit     Label = "audit" // the member's key: node, chain id, run id, sequence number, hash, time
)

// Sign signs fields of a cluster.
func Sign(key ed25519.PrivateKey, l Label, cluster string, fields ...[]byte) []byte {
	return ed25519.Sign(key, message(l, cluster, fields))
}

// Verify reports whether signature is valid for these fields under a public key. A key or signature of the wrong length
// is simply invalid.
func Verify(key, signature []byte, l Label, cluster string, fields ...[]byte) bool {
	return len(key) == ed25519.PublicKeySize && ed25519.Verify(key, message(l, cluster, fields), signature)
}

// Hash returns the SHA-256 of what Sign would sign.
func Hash(l Label, cluster string, fields ...[]byte) [sha256.Size]byte {
	return sha256.Sum256(message(l, cluster, fields))
}

func message(l Label, cluster string, fields [][]byte) []byte {
	b := []byte("dsv/" + l + "/1\x00")
	b = append(binary.BigEndian.AppendUint32(b, uint32(len(cluster))), cluster...)
	for _, f := range fields {
		b = append(binary.BigEndian.AppendUint32(b, uint32(len(f))), f...)
	}
	return b
}

// SeedSize is the length of the random seed from which keys are derived.
const SeedSize = 32

// Store has the keys of a store for as long as it has one store id.
type Store struct {
	ID   dsv.StoreID // the public part of Sign
	Sign ed25519.PrivateKey
	Mask *ecdh.PrivateKey // X25519
}

// NewStore derives the keys from the store's seed: HKDF-SHA256 without a salt, and as info
// "dsv store sign" and "dsv store mask".
func NewStore(seed []byte) Store {
	sign, mask := crypt.Derive(seed, "dsv store sign"), crypt.Derive(seed, "dsv store mask")
	defer clear(sign)
	defer clear(mask)
	s := Store{Sign: ed25519.NewKeyFromSeed(sign)}
	copy(s.ID[:], s.Sign[ed25519.SeedSize:])
	s.Mask = crypt.Must(ecdh.X25519().NewPrivateKey(mask)) // it takes any 32 bytes
	return s
}

// String keeps the keys out of logs.
func (s Store) String() string { return s.ID.String() }
