package meta

import (
	"bytes"
	"crypto/sha256"
	"encoding/binary"

	"github.com/dsvault/dsv"
)

// Kinds of rows; doc.go describes each.
const (
	kindHead     = 'h'
	kindConfig   = 'c'
	kindStores   = 'j'
	kindTx       = 't'
	kindIdem     = 'i'
	kindSecret   = 's'
	kindVersion  = 'v'
	kindInterval = 'n'
	kindLabels   = 'l'
	kindLimits   = 'a'
	kindCaller   = 'u'
	kindExpiry   = 'x'
	kindDue      = 'd'
	kindMount    = 'o'

	kindCheckpoint = 'k'
)

const (
	prefixLen     = 4 // 'm', partition, kind
	maxPartitions = 65535
)

// Prefix is the common prefix of all rows of a partition.
func Prefix(p dsv.Partition) []byte { return []byte{'m', byte(p >> 8), byte(p)} }

// rowKey returns the common beginning of the keys of one kind, with capacity for extra more bytes.
func rowKey(p dsv.Partition, kind byte, extra int) []byte {
	return append(make([]byte, 0, prefixLen+extra), 'm', byte(p>>8), byte(p), kind)
}

func headKey(p dsv.Partition) []byte   { return rowKey(p, kindHead, 0) }
func configKey(p dsv.Partition) []byte { return rowKey(p, kindConfig, 0) }
func storesKey(p dsv.Partition) []byte { return rowKey(p, kindStores, 0) }

func checkpointKey(p dsv.Partition) []byte { return rowKey(p, kindCheckpoint, 0) }

// signBit is flipped in the T0 of a key, so that negative times sort first.
const signBit = 1 << 63

func txKey(id dsv.TxID) []byte {
	b := binary.BigEndian.AppendUint64(rowKey(id.Partition, kindTx, 24), uint64(id.T0)^signBit)
	return append(b, id.Nonce[:]...)
}

// txOfKey is the inverse of txKey.
func txOfKey(key []byte) (dsv.TxID, bool) {
	if len(key) != prefixLen+24 {
		return dsv.TxID{}, false
	}
	id := dsv.TxID{Partition: dsv.Partition(binary.BigEndian.Uint16(key[1:])), T0: int64(binary.BigEndian.Uint64(key[prefixLen:]) ^ signBit)}
	copy(id.Nonce[:], key[prefixLen+8:])
	return id, true
}

func idemKey(p dsv.Partition, ns, caller, key string) []byte {
	b := make([]byte, 0, 12+len(ns)+len(caller)+len(key))
	for _, s := range [...]string{ns, caller, key} {
		b = binary.BigEndian.AppendUint32(b, uint32(len(s)))
		b = append(b, s...)
	}
	sum := sha256.Sum256(b)
	return append(rowKey(p, kindIdem, len(sum)), sum[:]...)
}

// secretPrefix is the prefix of all secrets of a namespace.
func secretPrefix(p dsv.Partition, ns dsv.Namespace, extra int) []byte {
	s := ns.String()
	return append(append(rowKey(p, kindSecret, len(s)+1+extra), s...), 0)
}

func secretKey(p dsv.Partition, path dsv.Path) []byte {
	k := path.Key.String()
	return append(secretPrefix(p, path.NS, len(k)), k...)
}

// versionPrefix is the prefix of all versions of a secret.
func versionPrefix(p dsv.Partition, path dsv.Path) []byte {
	ns, k := path.NS.String(), path.Key.String()
	b := append(rowKey(p, kindVersion, len(ns)+len(k)+10), ns...)
	b = append(append(b, 0), k...)
	return append(b, 0)
}

func versionKey(p dsv.Partition, path dsv.Path, n uint64) []byte {
	return binary.BigEndian.AppendUint64(versionPrefix(p, path), n)
}

// intervalPrefix is the prefix of the earlier intervals of a version.
func intervalPrefix(p dsv.Partition, path dsv.Path, n uint64) []byte {
	return withKind(versionKey(p, path, n), kindInterval)
}

func intervalKey(p dsv.Partition, path dsv.Path, n uint64, i uint32) []byte {
	return binary.BigEndian.AppendUint32(intervalPrefix(p, path, n), i)
}

func labelsKey(p dsv.Partition, path dsv.Path) []byte {
	return withKind(secretKey(p, path), kindLabels)
}

func limitsKey(p dsv.Partition, ns dsv.Namespace) []byte {
	return withKind(secretPrefix(p, ns, 0), kindLimits)
}

// expiryPrefix is the prefix of a namespace in the index of expiries.
func expiryPrefix(p dsv.Partition, ns dsv.Namespace) []byte {
	return withKind(secretPrefix(p, ns, 0), kindExpiry)
}

func expiryKey(p dsv.Partition, path dsv.Path, expires int64) []byte {
	b := binary.BigEndian.AppendUint64(expiryPrefix(p, path.NS), uint64(expires)^signBit)
	return append(b, path.Key.String()...)
}

// dueKey is the key of a row in the index of due dates, whose value is name. It is short whatever the name, so that
// the largest batch of puts, which removes such a row for each, still fits one transaction.
func dueKey(p dsv.Partition, name []byte, due int64) []byte {
	const hashed = 20
	sum := sha256.Sum256(name)
	return append(binary.BigEndian.AppendUint64(rowKey(p, kindDue, 8+hashed), uint64(due)^signBit), sum[:hashed]...)
}

// withKind changes the kind of a key, in place.
func withKind(key []byte, kind byte) []byte {
	key[prefixLen-1] = kind
	return key
}

// versionOfKey is the inverse of versionKey.
func versionOfKey(key []byte) (path dsv.Path, n uint64, ok bool) {
	if len(key) < prefixLen+9 || key[len(key)-9] != 0 {
		return path, 0, false
	}
	path, ok = pathOf(key[prefixLen : len(key)-9])
	return path, binary.BigEndian.Uint64(key[len(key)-8:]), ok
}

// pathOf reads "ns 00 key".
func pathOf(b []byte) (dsv.Path, bool) {
	ns, key, ok := bytes.Cut(b, []byte{0})
	path, err := dsv.ParsePath(string(ns), string(key))
	return path, ok && err == nil
}
