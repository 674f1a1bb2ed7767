package proof

import (
	"crypto/sha256"
	"encoding/hex"
	"testing"
)

// Every leaf leads to the root, at its own index and by its own path only.
func TestTree(t *testing.T) {
	for size := 1; size <= 35; size++ {
		leaves := make([]hash, size)
		for i := range leaves {
			leaves[i] = sha256.Sum256([]byte{byte(i)})
		}
		root, paths := Tree(leaves)
		for i, leaf := range leaves {
			for at := range uint32(size + 1) {
				got, ok := RootOf(leaf, at, uint32(size), paths[i])
				if (ok && got == root) != (int(at) == i) {
					t.Fatalf("leaf %d of %d at %d: %v %x", i, size, at, ok, got)
				}
			}
			for name, path := range map[string][]byte{"longer": append(paths[i][:len(paths[i]):len(paths[i])], make([]byte, 32)...), "cut": paths[i][:max(len(paths[i])-1, 0)]} {
				if _, ok := RootOf(leaf, uint32(i), uint32(size), path); ok && len(path) != len(paths[i]) {
					t.Errorf("leaf %d of %d: a %s path counts", i, size, name)
				}
			}
			if got, ok := RootOf(root, uint32(i), uint32(size), paths[i]); ok && got == root {
				t.Error("the root is no leaf")
			}
		}
	}
	if _, ok := RootOf(hash{}, 0, MaxLeaves+1, make([]byte, 9*32)); ok {
		t.Error("a tree has no end")
	}
}

// The root of three leaves of zeros, as `sha256sum` gives it.
func TestTreeRoot(t *testing.T) {
	root, _ := Tree(make([]hash, 3))
	if got := hex.EncodeToString(root[:]); got != wantRoot {
		t.Errorf("%s", got)
	}
}

const wantRoot = "f6d1543b16c810e99a8ee38d619474a2c63bfd1a5a205688a3cc15c74350ddb5"
