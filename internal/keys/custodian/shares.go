package custodian

import (
	"bytes"
	"crypto/hmac"
	"crypto/hpke"
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/base/crypt"
	"github.com/dsvault/dsv/internal/base/lists"
	"github.com/dsvault/dsv/internal/keys/identity"
	"github.com/dsvault/dsv/internal/keys/keeper"
)

// Share is one custodian's share of a node's root key, encrypted to that custodian.
type Share struct {
	Generation uint64 `json:"generation"` // of the root key when it was split
	Check      []byte `json:"check"`      // the root key's check value: see keeper.Check
	Threshold  int    `json:"need"`
	Total      int    `json:"of"`
	Index      int    `json:"place"`  // among the custodians, from 1
	Name       string `json:"name"`   // of the custodian
	KeyID      []byte `json:"person"` // identifies the custodian's public key
	Digest     []byte `json:"digest"` // SHA-256 of the share
	Ciphertext []byte `json:"sealed"`
	Tag        []byte `json:"tag"` // a MAC by which the node recognizes a file that it wrote itself
}

// info returns the HPKE info, which binds the share to its cluster, node, root key and index.
func (s Share) info(cluster string, node dsv.NodeID) []byte {
	return fmt.Appendf(nil, "dsv people share 1 %q %q %d %x %d %d %d", cluster, string(node), s.Generation, s.Check, s.Threshold, s.Total, s.Index)
}

// decrypt returns the plaintext share, which the caller wipes.
func (s Share) decrypt(k *Key, cluster string, node dsv.NodeID) ([]byte, error) {
	share, err := hpke.Open(k.key, kdf, aead, s.info(cluster, node), s.Ciphertext)
	if err != nil || !s.matchesDigest(share) {
		clear(share)
		return nil, errors.New("the share is damaged, or was sealed for another node or cluster: is the disk of another node attached there?")
	}
	return share, nil
}

func (s Share) matchesDigest(share []byte) bool {
	return bytes.Equal(crypt.Sum(share), s.Digest)
}

// WriteShares splits root among the custodians of g, and atomically writes the shares to a file of mode 0600. If the
// file already has such shares, WriteShares leaves it alone and returns false, so that backups of the file stay valid.
// For guard, see identity.WriteAtomicIf.
func WriteShares(path, cluster string, node dsv.NodeID, root *keeper.Root, g Group, guard func() error) (bool, error) {
	check := root.Check()
	if old, err := readShares(path); err == nil && upToDate(old, root, g) {
		return false, nil
	}
	parts, err := root.Split(g.Threshold, len(g.Custodians))
	if err != nil {
		return false, err
	}
	defer crypt.Wipe(parts)
	var list []Share
	for i, p := range g.Custodians {
		s := Share{Generation: check.Generation, Check: check.Value[:], Threshold: g.Threshold, Total: len(g.Custodians), Index: i + 1, Name: p.Name, KeyID: p.id(), Digest: crypt.Sum(parts[i])}
		to, err := kem.NewPublicKey(p.Public)
		if err != nil {
			return false, err
		}
		if s.Ciphertext, err = hpke.Seal(to, kdf, aead, s.info(cluster, node), parts[i]); err != nil {
			return false, err
		}
		list = append(list, s)
	}
	var text []byte
	all := tag(root, list)
	for _, s := range list {
		s.Tag = all
		line, _ := json.Marshal(s) // plain fields always encode
		text = fmt.Appendf(text, "%x %s\n", crypt.Sum(line)[:4], line)
	}
	return true, identity.WriteAtomicIf(path, text, 0o600, guard)
}

// upToDate reports whether list is a complete set of shares of root for the custodians of g.
func upToDate(list []Share, root *keeper.Root, g Group) bool {
	want := tag(root, list)
	return slices.EqualFunc(list, g.Custodians, func(s Share, p Custodian) bool {
		return hmac.Equal(s.Tag, want) && s.Threshold == g.Threshold && bytes.Equal(s.KeyID, p.id())
	})
}

// tag returns a MAC over all shares together. Shares from two different splits would each pass a custodian's check, yet
// not rebuild the key.
func tag(root *keeper.Root, list []Share) []byte {
	key := root.Derive("people shares")
	defer key.Wipe()
	mac := hmac.New(sha256.New, key.Reveal())
	for _, s := range list {
		s.Tag = nil
		_ = json.NewEncoder(mac).Encode(s) // plain fields always encode
	}
	return mac.Sum(nil)
}

// ReadShareFile returns the content of a share file, or an error if one of its shares is damaged.
func ReadShareFile(path string) ([]byte, error) {
	if _, err := readShares(path); err != nil {
		return nil, err
	}
	return os.ReadFile(path)
}

// ActiveGroup returns the custodians who can rebuild root from a share file, in the form of Group.String, or dsv.Nobody.
func ActiveGroup(path string, root *keeper.Root) string {
	list, _ := readShares(path)
	check := root.Check()
	ids := lists.FilterMap(list, func(s Share) ([]byte, bool) { return s.KeyID, bytes.Equal(s.Check, check.Value[:]) })
	if len(ids) == 0 || len(ids) < list[0].Threshold {
		return dsv.Nobody
	}
	return summary(list[0].Threshold, ids)
}

var errUnreadable = errors.New("this node cannot read its file")

// RootCheck returns the check value of the root key that a share file belongs to, or nil if there are no shares. The
// result has no generation, because the key may have a newer one by now. RootCheck fails if the file exists but cannot
// be read.
func RootCheck(path string) (*keeper.Check, error) {
	list, err := readShares(path)
	if len(list) > 0 {
		return &keeper.Check{Value: [32]byte(list[0].Check)}, nil
	} else if errors.Is(err, errUnreadable) {
		return nil, err
	}
	return nil, nil
}

// readShares returns the undamaged shares of a file. The error says why some or all are missing, and is safe to show to
// unauthenticated clients.
func readShares(path string) (list []Share, err error) {
	text, err := os.ReadFile(path)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, errors.New("this node has no shares for key custodians: if it ran before, its disk is not mounted, or it is getting a new root key")
	}
	if err != nil {
		return nil, fmt.Errorf("%w %s: %w", errUnreadable, filepath.Base(path), errors.Unwrap(err))
	}
	list, damaged := parseShares(text)
	if damaged {
		err = fmt.Errorf("this node's file %s is damaged: an unsealed node rewrites it within seconds. If it is sealed, take the file from a backup, or let other key custodians unseal the node", filepath.Base(path))
	}
	return list, err
}

// parseShares returns the shares of the undamaged lines, and whether any line is damaged.
func parseShares(text []byte) (list []Share, damaged bool) {
	for line := range bytes.Lines(text) {
		want, line, _ := bytes.Cut(bytes.TrimSuffix(line, []byte("\n")), []byte(" "))
		var s Share
		if hex.EncodeToString(crypt.Sum(line)[:4]) != string(want) || json.Unmarshal(line, &s) != nil || len(s.Check) != sha256.Size || s.Threshold < 2 {
			damaged = true
			continue
		}
		list = append(list, s)
	}
	return list, damaged
}
