package keeper

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"os"
	"sync"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/base/crypt"
	"github.com/dsvault/dsv/internal/keys/identity"
	"github.com/dsvault/dsv/internal/shard"
)

// Root is a node's root key in locked memory. It is safe for concurrent use; the zero Root has no key and cannot be used.
type Root struct {
	mu    sync.Mutex
	key   *buffer
	check Check
}

const deriveLabel = "dsv root 1 "

// Derive returns the 32-byte key for a label: HKDF-SHA256 of the root key, without salt. The caller wipes it. Derive
// panics on a zero or wiped Root, so that nothing is ever encrypted with an invalid key.
func (r *Root) Derive(label string) dsv.Secret {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.key == nil {
		panic("keeper: Derive without a root key")
	}
	return dsv.SecretOf(crypt.Derive(r.key.b, deriveLabel+label))
}

// Check returns the key's check value, which the node saves beside its store. It still works after Wipe.
func (r *Root) Check() Check { return r.check }

// Wipe overwrites the key. It may be called more than once.
func (r *Root) Wipe() {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.key.free()
	r.key = nil
}

// Format prints a mask.
func (r *Root) Format(w fmt.State, _ rune) { _, _ = io.WriteString(w, "[root key]") }

// Check is a key check value: it identifies a root key without revealing it. A node keeps it beside its store.
type Check struct {
	Generation uint64 // of the key, from 1
	Value      [32]byte
}

const checkFormat = "dsv-root-check-1 %d %x"

// line returns the only line of a check file: the check value and a checksum.
func (c Check) line() []byte {
	text := fmt.Appendf(nil, checkFormat, c.Generation, c.Value)
	return fmt.Appendf(text, " %x\n", crypt.Sum(text)[:4])
}

// WriteCheck atomically writes c to a file of mode 0600, and returns when it is on disk. For guard, see identity.WriteAtomicIf.
func WriteCheck(path string, c Check, guard func() error) error {
	return identity.WriteAtomicIf(path, c.line(), 0o600, guard)
}

// ReadCheck reads what WriteCheck wrote. It returns fs.ErrNotExist for a missing file, and another error for a damaged one.
func ReadCheck(path string) (Check, error) {
	b, err := os.ReadFile(path)
	if err != nil {
		return Check{}, fmt.Errorf("keeper: %w", err)
	}
	c, ok := parseCheck(b)
	if !ok {
		return Check{}, fmt.Errorf("keeper: %s is damaged: remove it and start again; a wrong root key shows when the store is opened", path)
	}
	return c, nil
}

func parseCheck(b []byte) (c Check, ok bool) {
	var value []byte
	if _, err := fmt.Sscanf(string(b), checkFormat, &c.Generation, &value); err != nil || copy(c.Value[:], value) != 32 {
		return Check{}, false
	}
	return c, c.Generation > 0 && bytes.Equal(c.line(), b)
}

// Split splits the root key into total shares for custodians, of 33 bytes each. Any threshold of them unseal the node
// through Client.Unseal, and fewer reveal nothing. It requires 2 <= threshold <= total <= 255. Every call makes
// different shares. The caller wipes them.
func (r *Root) Split(threshold, total int) ([][]byte, error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.key == nil {
		return nil, errors.New("keeper: the root key is wiped")
	}
	return shard.SplitKey(dsv.SecretOf(r.key.b), threshold, total)
}

// Unseal rebuilds the root key from a threshold of the shares that Root.Split made, and passes it to a waiting Obtain.
// The key must match check.Value. Its shares for the keepers get a generation well above check.Generation, since the
// node may have split the key again without saving that generation.
func (c *Client) Unseal(shares [][]byte, check Check) error {
	h := splitHeader{generation: check.Generation + maxSkip/8, threshold: c.cfg.Threshold, cluster: c.cfg.Cluster, node: c.cfg.Node}
	s, err := splitFromCustodians(shares, h, check)
	if err != nil {
		return err
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	c.custodianKey.wipe()
	c.custodianKey = s
	return nil
}

// CombineRoot returns the root key of a node from shares that Root.Split has made, without a keeper. The key must match
// check.Value. The caller wipes it.
func CombineRoot(cluster string, node dsv.NodeID, shares [][]byte, check Check) (*Root, error) {
	const anyThreshold = 2 // No keeper gets this split, and the key's check value does not depend on the threshold.
	s, err := splitFromCustodians(shares, splitHeader{generation: check.Generation, threshold: anyThreshold, cluster: cluster, node: node}, check)
	if err != nil {
		return nil, err
	}
	defer s.wipe()
	return s.root(), nil
}

// splitFromCustodians combines shares that Root.Split has made, verifies the key against check.Value, and splits it as h says.
func splitFromCustodians(shares [][]byte, h splitHeader, check Check) (*split, error) {
	key, err := shard.CombineKey(shares)
	if err != nil {
		return nil, err
	}
	defer key.Wipe()
	s := splitKey(key.Reveal(), h)
	if s.keyCheck != check.Value {
		s.wipe()
		return nil, errors.New("keeper: these shares make another root key than the one that the node's data is under")
	}
	return s, nil
}

// takeCustodianKey returns the key that Unseal has rebuilt, or nil. A keeper that never restarted may hold a later
// generation than the node remembers. In that case the key is split again, with a generation after that one.
func (c *Client) takeCustodianKey() (s *split) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if s, c.custodianKey = c.custodianKey, nil; s == nil || s.generation > c.newest {
		return s
	}
	defer s.wipe()
	return s.resplit(min(c.newest, s.generation+maxSkip)+1, s.threshold)
}
