package auth

import (
	"crypto/ed25519"
	"runtime"
	"sync"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/base/crypt"
	"github.com/dsvault/dsv/internal/protocol/proof"
)

// Key returns the Ed25519 key that HKDF-SHA256 (RFC 5869) derives from the token's secret. The log has its public half.
func (t Token) Key() ed25519.PrivateKey {
	seed := crypt.Derive(t.Secret.Reveal(), "dsv token key/1")
	defer clear(seed)
	return ed25519.NewKeyFromSeed(seed)
}

// Public is the public half of Key.
func (t Token) Public() [ed25519.PublicKeySize]byte {
	k := t.Key()
	defer clear(k)
	return [ed25519.PublicKeySize]byte(k.Public().(ed25519.PublicKey))
}

// maxStatements is how many statements one Signer caches. One more clears the cache.
const maxStatements = 1024

// Signer proves a caller's identity to other nodes, which never see the caller's token. It signs one statement for each
// store, and no other store accepts that statement.
type Signer struct {
	ID    string // the token's, or the [Chain.RootID]
	Chain *Chain // nil for a static token

	cluster    string
	public     [ed25519.PublicKeySize]byte
	key        ed25519.PrivateKey
	mu         sync.Mutex
	statements map[dsv.StoreID][]byte
}

// NewSigner makes the signer of a token. It does not keep the secret, and its key is wiped when it is collected.
func NewSigner(cluster string, t Token) *Signer {
	s := &Signer{ID: t.ID, cluster: cluster, key: t.Key(), statements: map[dsv.StoreID][]byte{}}
	copy(s.public[:], s.key.Public().(ed25519.PublicKey))
	runtime.AddCleanup(s, func(key ed25519.PrivateKey) { clear(key) }, s.key)
	return s
}

// Statement returns the statement for one store. The caller must not change it.
func (s *Signer) Statement(store dsv.StoreID) []byte {
	s.mu.Lock()
	defer s.mu.Unlock()
	b := s.statements[store]
	if b == nil {
		if len(s.statements) >= maxStatements {
			clear(s.statements)
		}
		b = proof.Sign(s.key, proof.Caller, s.cluster, []byte(s.ID), store[:])
		s.statements[store] = b
	}
	return b
}
