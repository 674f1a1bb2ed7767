package meta

import (
	"bytes"

	"github.com/dsvault/dsv"
)

// IsHeadRow reports whether key is that of the row which ReadHead and ReadOffset read.
func IsHeadRow(key []byte) bool {
	return len(key) == prefixLen && key[0] == 'm' && key[prefixLen-1] == kindHead
}

// SecretOfRow returns the secret that the row with this key belongs to. These rows are all that History, LookupLabels
// and the other lookups of one secret read. It returns false for any other row.
func SecretOfRow(key []byte) (dsv.Path, bool) {
	if len(key) <= prefixLen || key[0] != 'm' {
		return dsv.Path{}, false
	}
	switch key[prefixLen-1] {
	case kindSecret, kindLabels, kindVersion, kindInterval:
	default:
		return dsv.Path{}, false
	}
	ns, rest, _ := bytes.Cut(key[prefixLen:], []byte{0})
	name, _, _ := bytes.Cut(rest, []byte{0})
	path, err := dsv.ParsePath(string(ns), string(name))
	return path, err == nil
}
