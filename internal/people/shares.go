package people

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
	"github.com/dsvault/dsv/internal/identity"
	"github.com/dsvault/dsv/internal/keeper"
)

// Share is one person's share of a node's root key, sealed to that person.
type Share struct {
	Generation uint64 `json:"generation"` // of the root key when it was split
	Check      []byte `json:"check"`      // of the root key, as keeper.Check has it
	Need       int    `json:"need"`
	Of         int    `json:"of"`
	Place      int    `json:"place"`  // among the people, from 1
	Name       string `json:"name"`   // of the person
	Person     []byte `json:"person"` // ID of the public key
	Digest     []byte `json:"digest"` // SHA-256 of the share
	Sealed     []byte `json:"sealed"`
	Tag        []byte `json:"tag"` // by which the node knows a file that it has written itself
}

// info binds the share to what it is for.
func (s Share) info(cluster string, node dsv.NodeID) []byte {
	return fmt.Appendf(nil, "dsv people share 1 %q %q %d %x %d %d %d", cluster, string(node), s.Generation, s.Check, s.Need, s.Of, s.Place)
}

// open gives the share itself, which the caller wipes.
func (s Share) open(k *Key, cluster string, node dsv.NodeID) ([]byte, error) {
	share, err := hpke.Open(k.key, kdf, aead, s.info(cluster, node), s.Sealed)
	if err != nil || !s.fits(share) {
		clear(share)
		return nil, errors.New("the share is damaged, or was sealed for another node or cluster: is the disk of another node attached there?")
	}
	return share, nil
}

func (s Share) fits(share []byte) bool {
	return bytes.Equal(crypt.Sum(share), s.Digest)
}

// Renew splits root for the people of g and writes the shares to a file of mode 0600,
// whole or not at all. A file that has them already is left as it is, so that its
// backups stay good; then it returns false. For may, see identity.WriteIf.
func Renew(path, cluster string, node dsv.NodeID, root *keeper.Root, g Group, may func() error) (bool, error) {
	check := root.Check()
	if old, err := readShares(path); err == nil && current(old, root, g) {
		return false, nil
	}
	parts, err := root.Split(g.Need, len(g.People))
	if err != nil {
		return false, err
	}
	defer crypt.Wipe(parts)
	var list []Share
	for i, p := range g.People {
		s := Share{Generation: check.Generation, Check: check.Value[:], Need: g.Need, Of: len(g.People), Place: i + 1, Name: p.Name, Person: p.id(), Digest: crypt.Sum(parts[i])}
		to, err := kem.NewPublicKey(p.Public)
		if err != nil {
			return false, err
		}
		if s.Sealed, err = hpke.Seal(to, kdf, aead, s.info(cluster, node), parts[i]); err != nil {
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
	return true, identity.WriteIf(path, text, 0o600, may)
}

// current reports whether these are all shares of that root key for the people of g.
func current(list []Share, root *keeper.Root, g Group) bool {
	want := tag(root, list)
	return slices.EqualFunc(list, g.People, func(s Share, p Person) bool {
		return hmac.Equal(s.Tag, want) && s.Need == g.Need && bytes.Equal(s.Person, p.id())
	})
}

// tag authenticates all shares together: those of two splits would each pass a person's check, and open nothing.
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

// ReadFile returns the bytes of a file of shares, or an error if one of them is damaged.
func ReadFile(path string) ([]byte, error) {
	if _, err := readShares(path); err != nil {
		return nil, err
	}
	return os.ReadFile(path)
}

// InForce tells who can open root with the shares in a file, as Group.String does, or returns dsv.Nobody.
func InForce(path string, root *keeper.Root) string {
	list, _ := readShares(path)
	check := root.Check()
	ids := lists.Pick(list, func(s Share) ([]byte, bool) { return s.Person, bytes.Equal(s.Check, check.Value[:]) })
	if len(ids) == 0 || len(ids) < list[0].Need {
		return dsv.Nobody
	}
	return summary(list[0].Need, ids)
}

var errUnreadable = errors.New("this node cannot read its file")

// RootCheck returns the check of the root key that the shares in a file are of, nil if there is
// none. It has no generation: the key may have got a newer one. It fails if the file is there and cannot be read.
func RootCheck(path string) (*keeper.Check, error) {
	list, err := readShares(path)
	if len(list) > 0 {
		return &keeper.Check{Value: [32]byte(list[0].Check)}, nil
	} else if errors.Is(err, errUnreadable) {
		return nil, err
	}
	return nil, nil
}

// readShares reads the lines of a file that are not damaged. An error says why some or
// all are missing; anybody may read it.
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

// parseShares returns the shares of the lines that are not damaged, and whether there are other lines.
func parseShares(text []byte) (list []Share, damaged bool) {
	for line := range bytes.Lines(text) {
		want, line, _ := bytes.Cut(bytes.TrimSuffix(line, []byte("\n")), []byte(" "))
		var s Share
		if hex.EncodeToString(crypt.Sum(line)[:4]) != string(want) || json.Unmarshal(line, &s) != nil || len(s.Check) != sha256.Size || s.Need < 2 {
			damaged = true
			continue
		}
		list = append(list, s)
	}
	return list, damaged
}
