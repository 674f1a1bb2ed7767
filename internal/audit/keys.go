package audit

// The key of the audit log is derived from the node's root key. A rotation forgets the old root key before it makes the
// new one, so the log's keys pass through a file that the member key seals:
//
//  1. Handover writes all keys into the file "handover".
//  2. The next Open seals them under its new key in the file "keys", and erases the handover.
//
// New records are sealed only under the new key, which an attacker who has the old one lacks.

import (
	"bytes"
	"errors"
	"io/fs"
	"slices"
	"sync"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/audit/chain"
	"github.com/dsvault/dsv/internal/base/crypt"
)

const (
	keysFile     = "keys"
	handoverFile = "handover"
	keySize      = 32
)

// keyring has the current key, and after it the earlier ones.
type keyring struct {
	mu     sync.Mutex
	keys   [][]byte
	loaded bool
}

func (k *keyring) set(current dsv.Secret) { k.add(current.Reveal()) }

// add adds copies of the keys that are concatenated in joined.
func (k *keyring) add(joined []byte) {
	k.mu.Lock()
	defer k.mu.Unlock()
	for key := range slices.Chunk(joined, keySize) {
		if !slices.ContainsFunc(k.keys, func(have []byte) bool { return bytes.Equal(have, key) }) {
			k.keys = append(k.keys, bytes.Clone(key))
		}
	}
}

func (k *keyring) all() [][]byte {
	k.mu.Lock()
	defer k.mu.Unlock()
	return slices.Clone(k.keys)
}

func (k *keyring) wipe() { crypt.Wipe(k.all()) }

// loadKeys adds the earlier keys, and completes a handover. It does so only once, because a later handover is meant for
// the next process. It must be called with the writer's lock.
func (l *Log) loadKeys() error {
	if l.keys.loaded {
		return nil
	}
	current := l.keys.all()[0]
	kept, keptErr := l.loadSealed(keysFile, current)
	defer clear(kept)
	handed, handedErr := l.loadSealed(handoverFile, l.cfg.MemberKey.Reveal())
	defer clear(handed)
	if err := errors.Join(keptErr, handedErr); err != nil {
		return err
	}
	l.keys.add(kept)
	l.keys.add(handed)
	if handed != nil {
		if err := l.storeKeys(keysFile, current); err != nil {
			return err
		}
		if err := l.CancelHandover(); err != nil {
			return err
		}
	}
	l.keys.loaded = true
	return nil
}

// Handover lets the next Open read the records under another key. Until then, the member key opens them too.
func (l *Log) Handover() error {
	if err := l.writer.err(); err != nil {
		return err
	}
	return l.storeKeys(handoverFile, l.cfg.MemberKey.Reveal())
}

// CancelHandover overwrites and deletes what Handover has written.
func (l *Log) CancelHandover() error {
	content, err := l.cfg.Volume.Load(handoverFile)
	if err != nil {
		return err
	}
	f, err := l.cfg.Volume.Open(handoverFile)
	if err != nil {
		return err
	}
	clear(content)
	_, err = f.WriteAt(content, 0)
	return errors.Join(err, f.Sync(), f.Close(), l.cfg.Volume.Remove(handoverFile))
}

func (l *Log) storeKeys(name string, under []byte) error {
	joined := slices.Concat(l.keys.all()...)
	defer clear(joined)
	return l.storeSealed(name, under, joined)
}

func (l *Log) storeSealed(name string, key, content []byte) error {
	return l.cfg.Volume.Store(name, chain.Cipher(key, name).Seal(nil, nil, content, nil))
}

// loadSealed returns nil for a file that is missing, or that none of the keys opens. The log goes on without it, and
// verification shows what that has cost.
func (l *Log) loadSealed(name string, keys ...[]byte) ([]byte, error) {
	sealed, err := l.cfg.Volume.Load(name)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	if err != nil {
		return nil, err
	}
	for _, key := range keys {
		if content, err := chain.Cipher(key, name).Open(nil, nil, sealed, nil); err == nil {
			return content, nil
		}
	}
	l.cfg.Logger.Warn("a file of the audit log is damaged, or belongs to another key", "file", name)
	return nil, nil
}
