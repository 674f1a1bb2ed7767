package replica

import (
	"sync"
	"time"

	lru "github.com/hashicorp/golang-lru/v2"

	"github.com/dsvault/dsv/internal/meta"
	"github.com/dsvault/dsv/internal/meta/metapb"
	"github.com/dsvault/dsv/internal/proof"
)

const (
	// signAtOnce is how many stages one signature acknowledges. Every node verifies each signature, which costs
	// more than any other step of a write.
	signAtOnce = 8
	// signWait is how long a stage that is on the disk waits for others at most.
	signWait = 25 * time.Millisecond
)

// signer acknowledges several stages with one signature, over the root of a Merkle tree of their PREPAREs.
// A group brings its tree along. Stages that come alone, since no group may have them, wait here for each other.
type signer struct {
	keys  proof.Store
	roots *roots // is told what is signed here, so that it need not verify it

	mu     sync.Mutex
	stages int // under way, including those that wait for a signature
	leaves [][32]byte
	waits  []chan *metapb.Ack
	timer  *time.Timer // of the oldest stage that waits
}

// begin notes that a stage is under way. The caller must end it with acknowledge or giveUp.
func (s *signer) begin() {
	s.mu.Lock()
	s.stages++
	s.mu.Unlock()
}

// giveUp ends a stage that is not acknowledged.
func (s *signer) giveUp() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.stages--
	s.signIfReady()
}

// acknowledge ends a stage whose rows are on the disk. A lone stage is signed at once, and concurrent
// ones wait for each other.
func (s *signer) acknowledge(prepare [32]byte) *metapb.Ack {
	c := make(chan *metapb.Ack, 1)
	s.mu.Lock()
	s.leaves = append(s.leaves, prepare)
	s.waits = append(s.waits, c)
	if len(s.waits) == 1 {
		s.timer = time.AfterFunc(signWait, s.signOverdue)
	}
	s.signIfReady()
	s.mu.Unlock()
	return <-c
}

func (s *signer) signOverdue() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.sign()
}

// signIfReady signs if enough stages wait, or all that are under way. The caller holds s.mu.
func (s *signer) signIfReady() {
	if len(s.waits) >= min(signAtOnce, s.stages) {
		s.sign()
	}
}

// sign acknowledges all stages that wait. The caller holds s.mu.
func (s *signer) sign() {
	if len(s.waits) == 0 {
		return
	}
	s.timer.Stop()
	for i, a := range s.signTree(s.leaves) {
		s.waits[i] <- a
	}
	s.stages -= len(s.waits)
	s.leaves, s.waits = nil, nil
}

// signTree acknowledges PREPAREs, of which there must be at least one, with one signature.
func (s *signer) signTree(prepares [][32]byte) []*metapb.Ack {
	acks := meta.Acknowledge(s.roots.cluster, s.keys, prepares...)
	root, ok := meta.RootOf(acks[0], prepares[0])
	s.roots.good.Add(root, ok)
	return acks
}

// rememberedRoots is how many checked signatures are remembered.
const rememberedRoots = 8192

// roots remembers which signatures of acknowledgements are valid. The coordinator and the applier both need to know,
// and so each signature is verified only once.
type roots struct {
	cluster string
	good    *lru.Cache[meta.Root, bool]
}

func newRoots(cluster string) *roots {
	good, _ := lru.New[meta.Root, bool](rememberedRoots) // It refuses only a size below 1.
	return &roots{cluster: cluster, good: good}
}

// signed reports whether a root is validly signed.
func (r *roots) signed(root meta.Root) bool {
	good, known := r.good.Get(root)
	if !known {
		good = root.Signed(r.cluster)
		r.good.Add(root, good)
	}
	return good
}
