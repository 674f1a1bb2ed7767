package keeper

import (
	"crypto/sha256"
	"encoding/binary"
	"errors"

	"golang.org/x/crypto/cryptobyte"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/base/crypt"
)

const (
	shareFormat     = 1
	keySize         = 32
	shareHeaderSize = 1 + 8 + 1 + 32 + 32 // format, generation, threshold, key check, split check
	maxClusterIDLen = 255

	// MaxKeepers is the most keepers a node can have.
	MaxKeepers = 9
	// MaxShareSize is the most bytes that a keeper accepts as a share.
	MaxShareSize = 1024
)

// errDamaged reports a share that fails its checksum or is malformed.
var errDamaged = errors.New("keeper: a damaged share")

// splitHeader is what all shares of one split have in common. Shares are combined only if their headers are equal.
type splitHeader struct {
	generation uint64   // from 1
	threshold  int      // at least 2
	keyCheck   [32]byte // identifies the root key
	splitCheck [32]byte // identifies the split
	cluster    string
	node       dsv.NodeID
}

// share is one share of a root key: the value at x, never 0, of the
// polynomials whose value at 0 is the key.
type share struct {
	splitHeader
	x byte
	y []byte // 32 bytes, secret
}

// encode writes the share as the package comment says.
func (s share) encode() []byte {
	b := make([]byte, 0, MaxShareSize)
	b = append(b, shareFormat)
	b = binary.BigEndian.AppendUint64(b, s.generation)
	b = append(append(append(b, byte(s.threshold)), s.keyCheck[:]...), s.splitCheck[:]...)
	b = append(append(b, byte(len(s.cluster))), s.cluster...)
	b = append(append(b, byte(len(s.node))), s.node...)
	b = append(append(b, s.x), s.y...)
	return append(b, crypt.Sum(b)...)
}

// decodeShare accepts exactly what encode writes. The share's y aliases b.
func decodeShare(b []byte) (s share, err error) {
	body := b[:max(0, len(b)-sha256.Size)]
	if len(body) < shareHeaderSize || string(crypt.Sum(body)) != string(b[len(body):]) || b[0] != shareFormat {
		return s, errDamaged
	}
	in := cryptobyte.String(body[1:])
	var threshold uint8
	var cluster, node cryptobyte.String
	ok := in.ReadUint64(&s.generation) && in.ReadUint8(&threshold) && in.CopyBytes(s.keyCheck[:]) && in.CopyBytes(s.splitCheck[:]) &&
		in.ReadUint8LengthPrefixed(&cluster) && in.ReadUint8LengthPrefixed(&node) && in.ReadUint8(&s.x)
	s.threshold, s.cluster, s.y = int(threshold), string(cluster), in
	if s.node, err = dsv.ParseNodeID(string(node)); !ok || err != nil || s.cluster == "" || len(s.y) != keySize || s.x == 0 || s.generation == 0 || s.threshold < 2 {
		return share{}, errDamaged
	}
	return s, nil
}

// decodeShares decodes what a keeper holds: one share, or two during a reshare. Two shares have the same length, and
// never belong to the same split.
func decodeShares(b []byte) ([]share, error) {
	if s, err := decodeShare(b); err == nil {
		return []share{s}, nil
	}
	first, err1 := decodeShare(b[:len(b)/2])
	second, err2 := decodeShare(b[len(b)/2:])
	if err1 != nil || err2 != nil || first.splitCheck == second.splitCheck {
		return nil, errDamaged
	}
	return []share{first, second}, nil
}

// ShareIndex returns the x of every share that a keeper is given. It depends only on the id, so a keeper that moves, or
// claims to have lost its share, gets the same share again. With two different shares it could unseal the node. Two
// keepers with the same index cannot serve the same node. Ids of equal length that differ in one character have
// different indexes.
func ShareIndex(keeper dsv.NodeID) byte {
	x := 0
	for _, c := range []byte(keeper) {
		x = (16*x + int(c)) % 251
	}
	return byte(x + 1) // never 0, since the value at 0 is the key
}
