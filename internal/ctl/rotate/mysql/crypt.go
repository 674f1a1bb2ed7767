package mysql

import (
	"bytes"
	"crypto/sha256"
)

// sha256Crypt returns the digest of SHA-256 crypt with 5,000 rounds, as caching_sha2_password stores it. That plugin
// has a salt of 20 bytes, which libraries for crypt(3) cut to 16.
func sha256Crypt(passwordText, saltText string) string {
	password := []byte(passwordText)
	salt := []byte(saltText)
	sum := func(parts ...[]byte) []byte {
		digest := sha256.Sum256(bytes.Join(parts, nil))
		return digest[:]
	}
	stretch := func(digest []byte, length int) []byte { return bytes.Repeat(digest, length/len(digest)+1)[:length] }

	alternate := sum(password, salt, password)
	parts := [][]byte{password, salt, stretch(alternate, len(password))}
	for bits := len(password); bits > 0; bits >>= 1 {
		parts = append(parts, [][]byte{password, alternate}[bits&1])
	}
	digest := sum(parts...)
	password = stretch(sum(bytes.Repeat(password, len(password))), len(password))
	salt = stretch(sum(bytes.Repeat(salt, 16+int(digest[0]))), len(salt))
	for round := range 5000 {
		ends := [][]byte{digest, password}
		parts = [][]byte{ends[round&1]}
		if round%3 != 0 {
			parts = append(parts, salt)
		}
		if round%7 != 0 {
			parts = append(parts, password)
		}
		digest = sum(append(parts, ends[1-round&1])...)
	}
	return encodeDigest(digest)
}

// encodeDigest writes groups of three bytes in the order and the alphabet of crypt(3), the low bits first.
func encodeDigest(digest []byte) string {
	const alphabet = "./0123456789ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz"
	var text []byte
	write := func(high, middle, low byte, characters int) {
		group := uint(high)<<16 | uint(middle)<<8 | uint(low)
		for range characters {
			text = append(text, alphabet[group&63])
			group >>= 6
		}
	}
	for i := range 10 {
		first := i * 21 % 30
		write(digest[first], digest[(first+10)%30], digest[(first+20)%30], 4)
	}
	write(0, digest[31], digest[30], 3)
	return string(text)
}
