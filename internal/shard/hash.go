package shard

import (
	"crypto/sha256"

	"github.com/klauspost/cpuid/v2"
	"lukechampine.com/blake3"

	"github.com/dsvault/dsv"
)

// Hash is the function that makes the digests of a share set. The first byte of each shard names it.
type Hash byte

// The hashes. Every machine reads both.
const (
	SHA256 Hash = 1
	BLAKE3 Hash = 2
)

var hashes = []Hash{SHA256, BLAKE3}

// blake3Above is the size of a shard up to which BLAKE3 is not chosen. The library copies such an input, and so the
// key share, into a buffer that it keeps. It reads the beginning of a longer one in place.
const blake3Above = 16 << 10

// blake3IsFaster is true where BLAKE3 has vector instructions, and SHA-256 has no instructions of its own.
var blake3IsFaster = cpuid.CPU.Has(cpuid.AVX2) && !cpuid.CPU.Has(cpuid.SHA)

// FastestHash returns the hash that suits this machine for a value of size bytes. The quorum must be valid.
func FastestHash(q dsv.Quorum, size int) Hash {
	if blake3IsFaster && EncodedSize(PaddedSize(size), q.K) > blake3Above {
		return BLAKE3
	}
	return SHA256
}

// Digest returns the 32 bytes that the metadata keeps of one encoded shard.
func Digest(encoded []byte) []byte {
	if len(encoded) > 0 && Hash(encoded[0]) == BLAKE3 {
		return new(blake3.Sum256(encoded))[:]
	}
	return new(sha256.Sum256(encoded))[:]
}
