package recovery

// A backup is a series of frames:
//
//   - The Header, as JSON.
//   - The chunks of the store. A chunk is a nonce, and rows under AES-256-GCM. The nonce is an HMAC of the rows, so
//     rows that have not changed give the same bytes in the next backup.
//   - From format level 9 on, the chunks of the audit log: see backup_audit.go.
//   - The seal: an HMAC of the SHA-256 of everything before it. So nobody without the key can drop chunks, or mix those
//     of two backups.
//   - The trailer: the SHA-256 of everything before it, and the member's signature of that. Otherwise anybody who can
//     write where backups are kept could put one there that was made under a root key of their own.
//
// In an incremental backup, a chunk that a full backup has too is replaced by its number there. That full backup is
// its base. No other frame is as short as such a number.

import (
	"crypto/cipher"
	"crypto/ed25519"
	"crypto/hmac"
	"crypto/sha256"
	"fmt"
	"slices"
	"time"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/base/crypt"
	"github.com/dsvault/dsv/internal/meta"
	"github.com/dsvault/dsv/internal/protocol/placement"
)

const (
	backupFormat = "dsv-backup/3"
	nonceSize    = 12
	numberSize   = 4
	trailerSize  = sha256.Size + ed25519.SignatureSize

	// batchBytes is how many bytes are read or written at once. Only a chunk of a single row is larger.
	batchBytes = 64 << 10

	// Once a chunk has minChunkBytes, one key in cutOneIn ends it. Since the keys decide where chunks end, a new row
	// does not shift the ends of all later chunks.
	minChunkBytes = 512
	cutOneIn      = 4
)

// KeyLabel derives the key of a node's backups from its root key.
const KeyLabel = "backup"

// Header is the part of a backup that is not encrypted.
type Header struct {
	Format     string     `json:"format"`
	Cluster    string     `json:"cluster"` // name
	ClusterID  string     `json:"cluster_id"`
	Node       dsv.NodeID `json:"node"`
	Time       time.Time  `json:"time"`
	Generation int        `json:"generation"` // of the log that the store followed
	Missing    int        `json:"lacks"`      // shards that the node knew to be missing
	// Unsure means that more shards may have been missing: the node had not finished its check, or could not trust the
	// log.
	Unsure  bool     `json:"unsure,omitempty"`
	Behind  bool     `json:"behind,omitempty"` // the node could not read the log to its end
	Configs [][]byte `json:"configs"`          // see Report.Configs
	Shares  []byte   `json:"shares"`           // of the node's root key, encrypted to the key custodians
	// Coverage has a state.Coverage for each partition. Backups of earlier releases have none.
	Coverage []byte `json:"coverage,omitempty"`
	// Zones are those of the node's configuration. They are nil in backups up to release 0.4, and else empty at least.
	Zones placement.Zones `json:"zones,omitzero"`
	// Audit has the ids of the closed segments of the audit log, one after the other. See Segments.
	Audit []byte `json:"audit,omitempty"`
}

// Shortfall describes what the backup may lack, as a phrase that follows the node's name. It is empty for a complete
// backup.
func (h Header) Shortfall() string {
	switch {
	case h.Missing > 0:
		return fmt.Sprintf("lacked %d shards or more", h.Missing)
	case h.Behind:
		return "could not read the log to its end, and so may have missed the last writes"
	case h.Unsure:
		return "could not tell yet which shards it lacked"
	}
	return ""
}

// HeldPartitions returns how many partitions the node held, how many there are, and a sentence that says so.
func (h Header) HeldPartitions() (held, of int, text string) {
	conf, _ := h.Config() // Without a CONFIG the node held none.
	held, _ = conf.PartitionCounts(h.Node)
	text = fmt.Sprintf("%s owned %d of %d partitions, and a restore needs backups of %d nodes of each",
		h.Node, held, conf.Partitions, conf.Q.K)
	return held, conf.Partitions, text
}

// Config returns the newest CONFIG of the backup, or an error if its CONFIGs are not those of its cluster.
func (h Header) Config() (meta.Config, error) {
	_, newest, err := meta.ReadChain(h.Configs, h.ClusterID)
	return newest, err
}

// MatchesFingerprint reports whether the backup begins with the CONFIGs of a fingerprint. If so, no key that had been
// replaced by then can have signed it.
func (h Header) MatchesFingerprint(fingerprint string) bool {
	all, _, _ := meta.ReadChain(h.Configs, h.ClusterID)
	return slices.Contains(meta.Fingerprints(all), fingerprint)
}

// mac returns the HMAC of b under the backup key. purpose separates the uses of that key.
func mac(key dsv.Secret, purpose string, b []byte) []byte {
	h := hmac.New(sha256.New, key.Reveal())
	h.Write([]byte(backupFormat + " " + purpose + "\x00"))
	h.Write(b)
	return h.Sum(nil)
}

// backupCipher returns the cipher of the chunks.
func backupCipher(key dsv.Secret) cipher.AEAD {
	derived := mac(key, "key", nil)
	defer clear(derived)
	return crypt.GCM(derived)
}
