package shard

import (
	"fmt"

	"github.com/hashicorp/vault/shamir"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/base/crypt"
)

// KeyShareSize is the length of a share of a 32-byte key: 32 bytes of y, then
// its own x (never 0).
const KeyShareSize = keySize + 1

// SplitKey makes n shares of a 32-byte key, at x = 1 to n, where 2 <= k <= n <= 255. Any k of them give the key back,
// and k-1 reveal nothing. The split is random, so shares of two calls cannot be combined. The key is only read, and the
// caller wipes the shares.
func SplitKey(key dsv.Secret, k, n int) ([][]byte, error) {
	if key.Len() != keySize {
		return nil, fmt.Errorf("shard: a key of %d bytes, not %d", key.Len(), keySize)
	}
	return splitKey(shamir.Split, key.Reveal(), k, n)
}

// splitFunc is shamir.Split, or what tests put in its place.
type splitFunc func(secret []byte, parts, threshold int) ([][]byte, error)

// splitKey has the library make k shares, at x coordinates that the library chooses. Those shares determine the
// polynomials, from which it computes the shares at 1 to n.
func splitKey(split splitFunc, key []byte, k, n int) ([][]byte, error) {
	if k > n || n > 255 {
		return nil, fmt.Errorf("shard: split a key %d of %d", k, n)
	}
	drawn, err := split(key, k, k)
	if err != nil {
		return nil, fmt.Errorf("shard: split a key: %w", err)
	}
	defer crypt.Wipe(drawn)
	shares := make([][]byte, n)
	for i := range shares {
		if shares[i], err = KeyShareAt(drawn, xOfRank(i)); err != nil {
			return nil, err
		}
	}
	return shares, nil
}

// CombineKey returns the key that SplitKey split, from k or more of its shares in any order. It verifies nothing:
// shares that are too few, damaged or from different splits give 32 wrong bytes and no error, so the caller must
// compare the result with a check value. An error means that the shares are malformed or cannot belong together. The
// shares are only read, and the caller wipes the key.
func CombineKey(shares [][]byte) (dsv.Secret, error) {
	key, err := keyAt(shares, 0)
	return dsv.SecretOf(key), err
}

// KeyShareAt returns the share at x of the split to which exactly k shares belong. The bytes are those that SplitKey
// made for that x, so a lost share can be repaired. Like CombineKey, it verifies nothing. x must not be 0, which would
// give the key.
func KeyShareAt(shares [][]byte, x byte) ([]byte, error) {
	if x == 0 {
		return nil, fmt.Errorf("shard: no share lies at 0")
	}
	share, err := keyAt(shares, x)
	if err != nil {
		return nil, err
	}
	return append(share, x), nil
}

// keyAt gives the 32 bytes at x.
func keyAt(shares [][]byte, x byte) ([]byte, error) {
	xs, ys := make([]byte, len(shares)), make([][]byte, len(shares))
	for i, s := range shares {
		if len(s) != KeyShareSize || s[keySize] == 0 {
			return nil, errShares
		}
		xs[i], ys[i] = s[keySize], s[:keySize]
	}
	return interpolate(xs, ys, x)
}
