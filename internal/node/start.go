package node

import (
	"cmp"
	"errors"
	"sync"
	"sync/atomic"
	"time"

	"github.com/dsvault/dsv/internal/protocol/health"
)

// stallTimeout is how long a start may make no progress before the node gives advice.
const stallTimeout = time.Minute

// startProgress distinguishes a slow start from one that is stuck. It is safe for concurrent use.
type startProgress struct {
	assessment health.Assessment
	kind       atomic.Pointer[health.Kind] // of the finding that last explained the seal

	mu       sync.Mutex
	steps    map[string]bool // that the node has reached; going back and forth between them is no progress
	offset   int64
	advanced time.Time
}

// waiting returns the id of the finding that explained the seal at the last assessment. Gossip calls it under a lock.
func (s *startProgress) waiting() string {
	return cmp.Or(s.kind.Load(), health.Starting).ID()
}

// maxSteps bounds the steps that count as progress, since the text of a failure may differ with each attempt.
const maxSteps = 1024

// evaluate returns the finding for a start that is at the given step. A new step or a change of offset, which moves
// while the node catches up with the log, counts as progress.
func (s *startProgress) evaluate(step string, offset int64) *health.Finding {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.steps == nil {
		s.steps = map[string]bool{}
	}
	if !s.steps[step] && len(s.steps) < maxSteps {
		s.steps[step] = true
		s.advanced = time.Now()
	}
	if offset != s.offset {
		s.offset = offset
		s.advanced = time.Now()
	}
	if idle := time.Since(s.advanced); idle >= stallTimeout {
		return health.StartStalled.Newf("the start has shown no progress for %v: %s", idle.Round(time.Second), step)
	}
	return health.Starting.Newf("starting: %s", step)
}

// sealFinding returns why the node is sealed, or nil if it serves.
func (n *Node) sealFinding() *health.Finding {
	cause := n.seal.cause()
	if cause == nil {
		return nil
	}
	if reason := n.key.keepers.Reason(); reason != "" {
		return rootKeyMissing(reason, n.custodians.gate.SharesNeeded())
	}
	if f, ok := errors.AsType[*health.Finding](cause); ok {
		if !isStartStep(f.Kind) {
			return f.Kind.Because(cause)
		}
		if cause == error(f) {
			cause = f.Cause
		}
	}
	var offset int64
	if rep := n.Replica(); rep != nil {
		offset = rep.Partitions.StartupProgress()
	}
	return n.start.evaluate(cause.Error(), offset)
}

// isStartStep reports whether a normal start passes through findings of a kind.
func isStartStep(k *health.Kind) bool {
	return k == health.Unconfigured || k == health.NoTokens || k == health.CatchingUp
}

// rootKeyMissing returns the finding of a node without its root key. sharesNeeded is 0 until a custodian has submitted
// a share.
func rootKeyMissing(reason string, sharesNeeded int) *health.Finding {
	const unseal = "Let the next key custodian run dsvctl unseal."
	switch sharesNeeded {
	case 0:
		return health.RootKeyMissing.Newf("%s", reason)
	case 1:
		return health.RootKeyMissing.Newf("needs 1 more key custodian to run dsvctl unseal").WithNext(unseal)
	}
	return health.RootKeyMissing.Newf("needs %d more key custodians to run dsvctl unseal", sharesNeeded).WithNext(unseal)
}
