package proof

import (
	"crypto/sha256"
	"math/bits"
)

// The trees here are Merkle trees as in RFC 6962, 2.1, so one signature of the size and the root covers all leaves. The
// proof of a leaf is its index and its path: the sibling hashes from the leaf up to the root, 32 bytes each.

// MaxLeaves is the largest number of leaves in a tree.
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

// RootOf computes the root of a tree of size leaves from the leaf at index and its path. It returns false if the index
// is out of range, or the path has the wrong length.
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
