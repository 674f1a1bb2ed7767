package keeper

import (
	"bytes"
	"cmp"
	"crypto/subtle"
	"encoding/binary"
	"errors"
	"fmt"
	"net/url"
	"os"
	"path/filepath"
	"strings"
	"sync"

	"github.com/dsvault/dsv/internal/keys/identity"
)

// table is a keeper's memory. It has one row for each node that has written to it, keyed by the full SPIFFE ID, and
// treats shares as opaque bytes.
type table struct {
	mu      sync.Mutex
	mem     *buffer // nil once closed
	rows    map[string]*row
	persist func(node string, generation uint64, share []byte) error // nil: memory only
}

type row struct {
	generation uint64
	share      []byte // a slice of mem with a capacity of MaxShareSize
	claimed    uint64
	claim      string
}

func newTable(nodes int) *table {
	return &table{mem: newBuffer(nodes * MaxShareSize), rows: make(map[string]*row)}
}

// get returns what the table holds for the node, with a copy of the share.
func (t *table) get(node string) (response, error) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.mem == nil {
		return response{}, errClosed
	}
	return cmp.Or(t.rows[node], new(row)).response(), nil
}

func (r *row) response() response {
	a := response{generation: r.generation, claimed: r.claimed, claim: r.claim}
	if r.generation > 0 {
		a.digest, a.body = digestOf(r.share), bytes.Clone(r.share)
	}
	return a
}

// put stores a share. If claim is set, it must match the current claim; without a claim the sender vouches that the
// generation is in use. put returns errConflict and changes nothing if it holds a higher generation, or other bytes of
// the same generation. The response omits the share. Only an attacker with the node's identity reaches maxGeneration,
// so any other generation may replace a share at or above it. Otherwise the node could not put its own share back.
func (t *table) put(node string, generation uint64, claim string, share []byte) (response, error) {
	t.mu.Lock()
	defer t.mu.Unlock()
	r, err := t.row(node)
	if err != nil {
		return response{}, err
	}
	a := response{generation: generation, digest: digestOf(share), claimed: r.claimed, claim: r.claim}
	switch {
	case claim != "" && (r.claimed != generation || r.claim != claim), generation < r.generation && r.generation < maxGeneration:
		return response{}, errConflict
	case generation == r.generation:
		if subtle.ConstantTimeCompare(r.share, share) != 1 {
			return response{}, errConflict
		}
		return a, nil
	}
	if t.persist != nil {
		if err := t.persist(node, generation, share); err != nil {
			return response{}, err
		}
	}
	clear(r.share)
	r.generation, r.share = generation, append(r.share[:0], share...)
	a.stored = true
	return a, nil
}

// claim reserves a generation that is higher than any held or claimed, and returns what is held. Afterwards, a put
// under a lower claim fails.
func (t *table) claim(node string, generation uint64, claim string) (response, error) {
	t.mu.Lock()
	defer t.mu.Unlock()
	r, err := t.row(node)
	if err != nil {
		return response{}, err
	}
	again := r.claimed == generation && r.claim == claim
	if !again && generation <= max(r.generation, r.claimed) {
		return response{}, errConflict
	}
	r.claimed, r.claim = generation, claim
	return r.response(), nil
}

// row finds or makes the row of a node.
func (t *table) row(node string) (*row, error) {
	if t.mem == nil {
		return nil, errClosed
	}
	if r := t.rows[node]; r != nil {
		return r, nil
	}
	n := len(t.rows)
	if n*MaxShareSize >= len(t.mem.b) {
		return nil, errFull
	}
	r := &row{share: t.mem.b[n*MaxShareSize : n*MaxShareSize : (n+1)*MaxShareSize]}
	t.rows[node] = r
	return r, nil
}

// close forgets everything.
func (t *table) close() {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.mem.free()
	t.mem, t.rows = nil, nil
}

const persistSuffix = ".share"

// persistTo loads the shares in dir, and makes t write every later share there. A file is named after the node's
// escaped ID, and contains the generation in eight bytes and then the share. See ServerConfig.InsecurePersistDir.
func (t *table) persistTo(dir string) error {
	err1 := os.MkdirAll(dir, 0o700)
	entries, err2 := os.ReadDir(dir)
	if err := cmp.Or(err1, err2); err != nil {
		return fmt.Errorf("keeper: %w", err)
	}
	for _, e := range entries {
		if err := t.load(dir, e.Name()); err != nil {
			return fmt.Errorf("keeper: %s: %w", filepath.Join(dir, e.Name()), err)
		}
	}
	t.persist = func(node string, generation uint64, share []byte) error {
		b := append(binary.BigEndian.AppendUint64(make([]byte, 0, 8+MaxShareSize), generation), share...)
		defer clear(b)
		return identity.WriteAtomic(filepath.Join(dir, url.PathEscape(node)+persistSuffix), b, 0o600)
	}
	return nil
}

// load reads a file, if it is one that persistTo writes.
func (t *table) load(dir, name string) error {
	escaped, ok := strings.CutSuffix(name, persistSuffix)
	if !ok {
		return nil
	}
	node, err1 := url.PathUnescape(escaped)
	b, err2 := os.ReadFile(filepath.Join(dir, name))
	defer clear(b)
	if err := cmp.Or(err1, err2); err != nil {
		return err
	}
	if len(b) <= 8 || len(b) > 8+MaxShareSize || binary.BigEndian.Uint64(b) == 0 {
		return errors.New("it is damaged")
	}
	_, err := t.put(node, binary.BigEndian.Uint64(b), "", b[8:])
	return err
}
