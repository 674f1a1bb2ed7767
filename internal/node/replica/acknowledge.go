package replica

import (
	"sync"
	"time"

	lru "github.com/hashicorp/golang-lru/v2"

	"github.com/dsvault/dsv/internal/meta"
	"github.com/dsvault/dsv/internal/meta/metapb"
	"github.com/dsvault/dsv/internal/protocol/proof"
)

const (
	// maxSignBatch is how many PREPAREs one signature acknowledges. Every node verifies each signature, which costs
	// more than any other step of a write.
	maxSignBatch = 8
	// maxSignDelay is the longest that a durable PREPARE waits for others to share its signature.
	maxSignDelay = 25 * time.Millisecond
)

// ackSigner acknowledges several PREPAREs with one signature, over the root of their Merkle tree. The PREPAREs of a group
// already form such a batch. Those that arrive alone wait here for each other.
type ackSigner struct {
	keys  proof.Store
	roots *rootCache // learns the roots that are signed here, so that they need no verification

	mu       sync.Mutex
	inFlight int // calls of Stage under way, including those that wait for a signature
	leaves   [][32]byte
	waiters  []chan *metapb.Ack
	timer    *time.Timer // fires when the oldest waiter has waited for maxSignDelay
}

// begin notes that a call of Stage is under way. The caller must end it with acknowledge or cancel.
func (s *ackSigner) begin() {
	s.mu.Lock()
	s.inFlight++
	s.mu.Unlock()
}

// cancel ends a call of Stage that gets no acknowledgement.
func (s *ackSigner) cancel() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.inFlight--
	s.signIfReady()
}

// acknowledge returns the acknowledgement of a PREPARE whose rows are on the disk. A lone PREPARE is signed at once,
// and concurrent ones wait for each other.
func (s *ackSigner) acknowledge(prepare [32]byte) *metapb.Ack {
	c := make(chan *metapb.Ack, 1)
	s.mu.Lock()
	s.leaves = append(s.leaves, prepare)
	s.waiters = append(s.waiters, c)
	if len(s.waiters) == 1 {
		s.timer = time.AfterFunc(maxSignDelay, s.signOverdue)
	}
	s.signIfReady()
	s.mu.Unlock()
	return <-c
}

func (s *ackSigner) signOverdue() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.sign()
}

// signIfReady signs if a full batch is waiting, or all PREPAREs that are under way. The caller holds s.mu.
func (s *ackSigner) signIfReady() {
	if len(s.waiters) >= min(maxSignBatch, s.inFlight) {
		s.sign()
	}
}

// sign acknowledges all waiting PREPAREs. The caller holds s.mu.
func (s *ackSigner) sign() {
	if len(s.waiters) == 0 {
		return
	}
	s.timer.Stop()
	for i, a := range s.signTree(s.leaves) {
		s.waiters[i] <- a
	}
	s.inFlight -= len(s.waiters)
	s.leaves, s.waiters = nil, nil
}

// signTree acknowledges PREPAREs, of which there must be at least one, with one signature.
func (s *ackSigner) signTree(prepares [][32]byte) []*metapb.Ack {
	acks := meta.Acknowledge(s.roots.cluster, s.keys, prepares...)
	root, ok := meta.RootOf(acks[0], prepares[0])
	s.roots.valid.Add(root, ok)
	return acks
}

// rootCacheSize is how many checked signatures are remembered.
const rootCacheSize = 8192

// rootCache remembers which signatures of acknowledgements are valid. The gateway and the applier both need to know,
// and so each signature is verified only once.
type rootCache struct {
	cluster string
	valid   *lru.Cache[meta.Root, bool]
}

func newRootCache(cluster string) *rootCache {
	good, _ := lru.New[meta.Root, bool](rootCacheSize) // It refuses only a size below 1.
	return &rootCache{cluster: cluster, valid: good}
}

// verify reports whether a root is validly signed.
func (r *rootCache) verify(root meta.Root) bool {
	good, known := r.valid.Get(root)
	if !known {
		good = root.Signed(r.cluster)
		r.valid.Add(root, good)
	}
	return good
}

// VerifyAck reports whether an acknowledgement of the PREPARE with this digest is validly signed.
func (s *Shards) VerifyAck(a *metapb.Ack, prepare [32]byte) bool {
	root, ok := meta.RootOf(a, prepare)
	return ok && s.roots.verify(root)
}
