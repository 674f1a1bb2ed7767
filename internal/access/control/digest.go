package control

import (
	"bytes"
	"crypto/sha256"
	"crypto/subtle"
	"encoding/binary"
	"errors"

	"github.com/dsvault/dsv/internal/access/auth"
	"github.com/dsvault/dsv/internal/commitlog"
	"github.com/dsvault/dsv/internal/meta"
	"github.com/dsvault/dsv/internal/store"
)

// digest is the XOR of the SHA-256 of each part of the settings, so it can be updated without reading the other parts.
// It reveals a damaged disk, and records that Kafka has altered. Anybody who may sign settings could forge it.
type digest [sha256.Size]byte

// The kinds of parts in a digest.
const (
	configPart   = 'c'
	revisionPart = 'r'
	activePart   = 't'
	revokedPart  = 'x'
)

// toggle adds a part, or takes it out if it is in.
func (d *digest) toggle(kind byte, part []byte) {
	h := sha256.Sum256(append([]byte{kind}, part...))
	subtle.XORBytes(d[:], d[:], h[:])
}

func (d *digest) toggleRevision(revision uint64) {
	d.toggle(revisionPart, binary.BigEndian.AppendUint64(nil, revision))
}

// emptyDigest returns the digest of a store without a CONFIG and without settings.
func emptyDigest() []byte {
	var d digest
	d.toggle(configPart, make([]byte, sha256.Size))
	d.toggleRevision(0)
	return d[:]
}

// addToStored toggles all parts of d in the stored digest.
func (d *digest) addToStored(tx store.Txn) error {
	stored, err := store.Value(tx, []byte(digestKey))
	if err != nil {
		return err
	}
	if stored == nil {
		stored = emptyDigest()
	}
	sum := make([]byte, len(d))
	subtle.XORBytes(sum, stored, d[:])
	return tx.Put([]byte(digestKey), sum)
}

// ErrDigest means that the rows of the settings are unreadable, or differ from what was applied.
var ErrDigest = errors.New("the settings do not match their digest")

// VerifyDigest reads all settings, and returns ErrDigest unless they match the stored digest. A store without a
// digest does not match.
func VerifyDigest(tx store.Txn) error { return verifyDigest(tx, nil, nil) }

// verifyDigest compares with ifAbsent where the store has no digest. visit is that of computeDigest.
func verifyDigest(tx store.Txn, ifAbsent []byte, visit func(auth.Change)) error {
	stored, err := store.Value(tx, []byte(digestKey))
	if err != nil {
		return err
	}
	if stored == nil {
		stored = ifAbsent
	}
	computed, err := computeDigest(tx, visit)
	if err == nil && !bytes.Equal(computed[:], stored) {
		return ErrDigest
	}
	return asDamage(err)
}

// asDamage turns the error of an unreadable row into ErrDigest. Other errors, such as that of an unreachable store,
// stay as they are.
func asDamage(err error) error {
	for _, unreadable := range []error{errRow, meta.ErrCorrupt, meta.ErrTooOld, store.ErrCorrupt} {
		if errors.Is(err, unreadable) {
			return ErrDigest
		}
	}
	return err
}

// Unconfigured reports whether the store certainly has no digest. It gets one with the first CONFIG.
func Unconfigured(tx store.Txn) bool {
	_, err := tx.Get([]byte(digestKey))
	return errors.Is(err, store.ErrNotFound)
}

// computeDigest reads all settings. It calls visit, unless that is nil, with those that are kept in memory.
func computeDigest(tx store.Txn, visit func(auth.Change)) (digest, error) {
	var d digest
	_, revision, err := ReadOffset(tx)
	if err != nil {
		return d, err
	}
	conf, _, err := meta.ReadConfig(tx, commitlog.Control)
	if err != nil {
		return d, err
	}
	d.toggle(configPart, conf.Sum[:])
	d.toggleRevision(revision)
	err = store.Scan(tx, []byte(settingsPrefix), func(row store.Row) error {
		k, id := kindOf(row.Key)
		if k == nil {
			return nil
		}
		return k.readRow(id, row.Value, &d, visit)
	})
	return d, err
}
