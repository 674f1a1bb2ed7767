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
	// signAtOnce is how many stages one signature acknowledges. Every node checks each
	// signature, which costs more than anything else of a write.
	signAtOnce = 8
	// signWait is how long a stage on the disk waits for others at most.
	signWait = 25 * time.Millisecond
)

// signer signs acknowledgements, many at once: the root of a tree of them.
type signer struct {
	keys  proof.Store
	roots *roots // need not check what is signed here

	mu     sync.Mutex
	stages int // under way, those that wait for a signature too
	leaves [][32]byte
	waits  []chan *metapb.Ack
	timer  *time.Timer // of the oldest that waits
}

// begin notes that a stage is under way. Every one ends with acknowledge or giveUp.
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

// acknowledge ends a stage whose rows are on the disk. A lone one is signed at once; others wait
// for each other.
func (s *signer) acknowledge(prepare [32]byte) *metapb.Ack {
	c := make(chan *metapb.Ack, 1)
	s.mu.Lock()
	s.leaves, s.waits = append(s.leaves, prepare), append(s.waits, c)
	if len(s.waits) == 1 {
		s.timer = time.AfterFunc(signWait, s.late)
	}
	s.signIfReady()
	s.mu.Unlock()
	return <-c
}

func (s *signer) late() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.sign()
}

// signIfReady signs if enough wait, or all that are under way. Called locked.
func (s *signer) signIfReady() {
	if len(s.waits) >= min(signAtOnce, s.stages) {
		s.sign()
	}
}

// sign acknowledges all that wait. Called locked.
func (s *signer) sign() {
	if len(s.waits) == 0 {
		return
	}
	s.timer.Stop()
	acks := meta.Acknowledge(s.roots.cluster, s.keys, s.leaves...)
	root, ok := meta.RootOf(acks[0], s.leaves[0])
	s.roots.good.Add(root, ok)
	for i, a := range acks {
		s.waits[i] <- a
	}
	s.stages -= len(s.waits)
	s.leaves, s.waits = nil, nil
}

// rememberedRoots is how many checked signatures are remembered.
const rememberedRoots = 8192

// roots remembers which signatures of acknowledgements are good, so that each is checked once:
// by the coordinator as it comes, and by the apply loop before its store transaction begins.
type roots struct {
	cluster string
	good    *lru.Cache[meta.Root, bool]
}

func (r *roots) signed(root meta.Root) bool {
	good, known := r.good.Get(root)
	if !known {
		good = root.Signed(r.cluster)
		r.good.Add(root, good)
	}
	return good
}

// Acknowledged reports whether an acknowledgement is well signed.
func (r *Replica) Acknowledged(a *metapb.Ack, prepare [32]byte) bool {
	root, ok := meta.RootOf(a, prepare)
	return ok && r.roots.signed(root)
}
