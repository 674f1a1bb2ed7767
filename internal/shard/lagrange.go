package shard

import (
	"encoding/binary"
	"errors"
)

var errShares = errors.New("shard: key shares that do not belong together")

// inverses has the inverse of each element but 0. The powers of 3 are all elements, and 0xf6 is the inverse of 3.
var inverses = func() (table [256]byte) {
	element, inverse := byte(1), byte(1)
	for range 255 {
		table[element] = inverse
		element = product(element, 3)
		inverse = product(inverse, 0xf6)
	}
	return table
}()

// lagrangeCoefficients returns the weight that the polynomial's value at each of xs has in its value at the coordinate
// at (Shamir, "How to share a secret", 1979). The coordinates are not secret, so this need not run in constant time. A
// duplicate in xs is an error.
func lagrangeCoefficients(xs []byte, at byte) ([]byte, error) {
	out := make([]byte, len(xs))
	for i, x := range xs {
		above, below := byte(1), byte(1)
		for j, other := range xs {
			if i != j {
				above, below = product(above, at^other), product(below, x^other)
			}
		}
		if below == 0 {
			return nil, errShares
		}
		out[i] = product(above, inverses[below])
	}
	return out, nil
}

// interpolate evaluates, at the coordinate at, the polynomials that have the values ys at xs. For 0 it returns what
// shamir.Combine does, in a fraction of the time, because the library recomputes the coefficients for each byte. Its
// running time does not depend on ys, which are secret.
func interpolate(xs []byte, ys [][]byte, at byte) ([]byte, error) {
	if len(xs) < 2 {
		return nil, errShares
	}
	f, err := lagrangeCoefficients(xs, at)
	if err != nil {
		return nil, err
	}
	out := make([]byte, len(ys[0]), len(ys[0])+1) // room for KeyShareAt to append x
	for i, y := range ys {
		addTimes(out, y, f[i])
	}
	return out, nil
}

// addTimes adds y times c to dst, byte by byte in the library's field: GF(2^8)
// modulo x^8 + x^4 + x^3 + x + 1.
func addTimes(dst, y []byte, c byte) {
	for len(y) >= 8 {
		w := binary.LittleEndian.Uint64(dst) ^ scale(binary.LittleEndian.Uint64(y), c)
		binary.LittleEndian.PutUint64(dst, w)
		dst, y = dst[8:], y[8:]
	}
	for i, b := range y {
		dst[i] ^= product(b, c)
	}
}

func product(a, b byte) byte { return byte(scale(uint64(a), b)) }

// scale multiplies each of eight bytes by c.
func scale(w uint64, c byte) (sum uint64) {
	const top, one = 0x8080808080808080, 0x0101010101010101
	for range 8 {
		sum ^= w & -uint64(c&1)
		c >>= 1
		w = (w&^top)<<1 ^ (w>>7&one)*0x1b
	}
	return sum
}
