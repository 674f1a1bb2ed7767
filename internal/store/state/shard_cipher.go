package state

import (
	"crypto/cipher"
	"crypto/hkdf"
	"crypto/rand"
	"crypto/sha256"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/base/crypt"
	"github.com/dsvault/dsv/internal/base/hook"
)

// ShardKeyLabel derives the key of a ShardCipher from a node's root key.
const ShardKeyLabel = "shard rows"

// ShardCipher encrypts shard rows with AES-256-GCM. Each row has its own key, HKDF-Expand(base, salt, share set, rank),
// which is used once, so the nonce is zero. A row is the version 1, the salt (16 bytes), the ciphertext and the tag. It
// decrypts only for the same node, share set, rank and path.
//
// The path matters for access: a caller's rights are checked for a path, and every node
// knows all share sets from the log. Without the path in the row, whoever may read one
// secret could ask for the shards of all others.
type ShardCipher struct {
	base []byte // derived from the node's root key
	node dsv.NodeID
}

// NewShardCipher returns the cipher of a node. It uses key without copying it.
func NewShardCipher(key dsv.Secret, node dsv.NodeID) *ShardCipher {
	return &ShardCipher{base: key.Reveal(), node: node}
}

const saltSize = 16

func (s *ShardCipher) aead(salt []byte, path dsv.Path, set dsv.ShareSet, rank int) (gcm cipher.AEAD, aad []byte) {
	info := make([]byte, 0, saltSize+dsv.ShareSetSize+1+len(path.NS.String())+len(path.Key.String())+2+len(s.node))
	info = append(info, salt...)
	info = set.AppendBinary(info)
	info = append(info, byte(rank))
	key := crypt.Must(hkdf.Expand(sha256.New, s.base, string(info), 32))
	defer clear(key)
	return crypt.GCM(key), append(AppendPath(info[saltSize:], path), s.node...)
}

var zeroNonce [12]byte

// Seal returns the row of a shard.
func (s *ShardCipher) Seal(path dsv.Path, set dsv.ShareSet, rank int, shard []byte) []byte {
	hook.ShardEncrypted(shard)
	row := make([]byte, 1+saltSize, 1+saltSize+len(shard)+16)
	row[0] = 1
	_, _ = rand.Read(row[1:])
	gcm, aad := s.aead(row[1:1+saltSize], path, set, rank)
	return gcm.Seal(row, zeroNonce[:], shard, aad)
}

// Open returns the shard in a row. It fails for a row that is damaged, was moved, or belongs to another path.
func (s *ShardCipher) Open(path dsv.Path, set dsv.ShareSet, rank int, row []byte) ([]byte, error) {
	if len(row) < 1+saltSize+16 || row[0] != 1 {
		return nil, ErrRow
	}
	gcm, aad := s.aead(row[1:1+saltSize], path, set, rank)
	return gcm.Open(nil, zeroNonce[:], row[1+saltSize:], aad)
}
