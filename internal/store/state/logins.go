package state

import "encoding/binary"

// The prefixes of the rows that a node keeps for logins. The package comment describes them.
const (
	ExposureRows   = "rje"
	IssuerKeyRows  = "rjk"
	RenewalRows    = "rjn"
	RevocationRows = "rjr"
)

// ExposureKey records that a gateway has seen an end-to-end credential, which a hash identifies.
func ExposureKey(id [32]byte) []byte { return append([]byte(ExposureRows), id[:]...) }

// IssuerKeysKey holds the key set that this node last fetched from a source, which a hash identifies.
func IssuerKeysKey(source [32]byte) []byte { return append([]byte(IssuerKeyRows), source[:]...) }

// RevocationKey holds the note that revokes the pass or child with an accessor.
func RevocationKey(accessor [32]byte) []byte { return append([]byte(RevocationRows), accessor[:]...) }

// RenewalKey holds the note that gives the pass or child with an accessor a later expiry.
func RenewalKey(accessor [32]byte, expiresMicros int64) []byte {
	return binary.BigEndian.AppendUint64(append([]byte(RenewalRows), accessor[:]...), uint64(expiresMicros))
}
