package proof

import (
	"crypto/sha256"
	"math/bits"
)

// A tree is a Merkle tree as in RFC 6962, 2.1: one signature of its size and root signs all its
// leaves. What proves a leaf is its place and its path: the hashes beside the way to the root,
// from the leaf up, 32 bytes each.

// MaxLeaves is the most leaves of a tree.
const MaxLeaves = 256

type hash = [sha256.Size]byte

func hashLeaf(leaf hash) hash { return sha256.Sum256(append([]byte{0}, leaf[:]...)) }

func hashNode(left, right hash) hash {
	return sha256.Sum256(append(append(append(make([]byte, 0, 65), 1), left[:]...), right[:]...))
}

// Tree returns the root of a tree and the path of each leaf. There must be a leaf.
func Tree(leaves []hash) (root hash, paths [][]byte) {
	if len(leaves) == 1 {
		return hashLeaf(leaves[0]), [][]byte{nil}
	}
	half := 1 << (bits.Len(uint(len(leaves)-1)) - 1) // the largest power of two below their number
	left, paths := Tree(leaves[:half])
	right, others := Tree(leaves[half:])
	for i := range paths {
		paths[i] = append(paths[i], right[:]...)
	}
	for i := range others {
		others[i] = append(others[i], left[:]...)
	}
	return hashNode(left, right), append(paths, others...)
}

// RootOf returns the root of a tree of size leaves that has a leaf at index, false if the path
// is of another length.
func RootOf(leaf hash, index, size uint32, path []byte) (root hash, ok bool) {
	if index >= size || size > MaxLeaves {
		return root, false
	}
	root = hashLeaf(leaf)
	for last := size - 1; last > 0; index, last = index/2, last/2 {
		if index == last && index%2 == 0 {
			continue // it has no sibling on this level
		}
		if len(path) < len(root) {
			return root, false
		}
		if sibling := hash(path[:len(root)]); index%2 == 0 {
			root = hashNode(root, sibling)
		} else {
			root = hashNode(sibling, root)
		}
		path = path[len(root):]
	}
	return root, len(path) == 0
}
