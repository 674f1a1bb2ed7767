package sealed

import (
	"bytes"
	"crypto/rand"
	"encoding/json"
	"errors"
	"fmt"

	"github.com/dsvault/dsv/internal/base/crypt"
	"github.com/dsvault/dsv/internal/store"
)

// Errors of this package, for errors.Is.
var (
	// ErrOtherOwner means that the namespace has the store of another node or cluster.
	ErrOtherOwner = errors.New("store: the namespace belongs to another node")
	// ErrFenced means that another process has opened the store since this one did.
	ErrFenced = errors.New("store: another process has claimed the namespace")
	// ErrRolledBack means that the database lacks commits that it had acknowledged.
	ErrRolledBack = errors.New("store: the database has gone back in time")
)

// format increases when older versions can no longer read a namespace.
const format = 1

// head is the value of driver.HeadKey. It does not change once it is made.
type head struct {
	Format  int    `json:"format"`
	Owner   string `json:"owner"`
	Claims  uint64 `json:"claims"`  // how often the store was opened
	Process string `json:"process"` // random for each claim
	Commit  uint64 `json:"commit"`
	Write   string `json:"write"` // random, since a write that failed may have had the same Commit

	raw []byte // nil if the namespace has no head
}

// parseHead reads the head of a namespace that must be new or belong to owner.
func parseHead(raw []byte, owner string) (*head, error) {
	if raw == nil {
		return &head{Format: format, Owner: owner}, nil
	}
	h := &head{raw: raw}
	err := json.Unmarshal(raw, h)
	switch {
	case h.Format > format:
		return nil, fmt.Errorf("%w: the namespace has format %d, and this version reads %d", store.ErrVersion, h.Format, format)
	case err != nil || h.Format != format:
		return nil, fmt.Errorf("%w: the head row in the database is malformed", store.ErrCorrupt)
	case h.Owner != owner:
		return nil, fmt.Errorf("%w, %.200q. Give this node its own store.namespace", ErrOtherOwner, h.Owner)
	}
	return h, nil
}

// claimed returns the head with which a new process takes over.
func (h head) claimed() *head {
	h.Claims++
	h.Process = rand.Text()
	return h.at(h.Commit)
}

// at returns the head for a write that ends with the given commit.
func (h head) at(commit uint64) *head {
	h.Commit = commit
	h.Write = rand.Text()
	h.raw = crypt.Must(json.Marshal(h))
	return &h
}

// check parses a head that the database has returned after it acknowledged h. It fails unless that is h or a later head
// of the same process.
func (h *head) check(raw []byte) (*head, error) {
	if bytes.Equal(raw, h.raw) {
		return h, nil
	}
	found, err := parseHead(raw, h.Owner)
	switch {
	case err != nil:
		return nil, err
	case found.Process == h.Process && found.Commit > h.Commit:
		return found, nil
	case found.Process != h.Process && found.Claims >= h.Claims:
		return nil, ErrFenced
	}
	return nil, fmt.Errorf("%w: it is at commit %d, and had acknowledged %d", ErrRolledBack, found.Commit, h.Commit)
}
