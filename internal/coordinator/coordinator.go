package coordinator

import (
	"cmp"
	"context"
	"crypto/sha256"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"

	lru "github.com/hashicorp/golang-lru/v2"
	"golang.org/x/sync/semaphore"
	"golang.org/x/sync/singleflight"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/auth"
	"github.com/dsvault/dsv/internal/limit"
	"github.com/dsvault/dsv/internal/peer"
	"github.com/dsvault/dsv/internal/repair"
	"github.com/dsvault/dsv/internal/replica"
	"github.com/dsvault/dsv/internal/status"
	"github.com/dsvault/dsv/internal/store"
	"github.com/dsvault/dsv/internal/txn"
)

// Config of a coordinator.
type Config struct {
	Replica *replica.Replica
	Peers   *peer.Peers
	Runner  *txn.Runner
	Repair  *repair.Repairer
	Probe   status.Probe                               // what Status asks of the rest of the node
	Reshare func(context.Context, dsv.KeeperSet) error // changes the keepers of this node
	Rotate  func(mustRun func() []string) error        // gives this node a new root key
	Timeout time.Duration                              // of one request; 0 = 4 s
	Logger  *slog.Logger

	// Hint returns a key's live version as other nodes tell of it, and the offset of its newest change; -1 if
	// they tell of none. It is used for local existence queries, never for anything else. It may be nil.
	Hint func(dsv.Path) (f dsv.Found, offset int64)
}

// Coordinator serves the requests that reach one node.
type Coordinator struct {
	cfg           Config
	rep           *replica.Replica
	peers         *peer.Peers
	turns         sync.Map // as reads and writes; a Turn takes a whole share
	reads, writes sync.Map // caller -> *semaphore.Weighted, see takeShare. They fill opposite directions of a link
	polling       singleflight.Group
	status        *status.Reporter
	lines         limit.Lines

	signers    *lru.Cache[[sha256.Size]byte, *auth.Signer] // by SHA-256 of the token's text
	forgetting atomic.Bool                                 // a timer will empty signers
}

// New makes a coordinator.
func New(cfg Config) *Coordinator {
	cfg.Logger = cmp.Or(cfg.Logger, slog.New(slog.DiscardHandler))
	cfg.Timeout = cmp.Or(cfg.Timeout, 4*time.Second)
	signers, _ := lru.New[[sha256.Size]byte, *auth.Signer](maxSigners) // fails only without a size
	reporter := status.New(status.Config{Replica: cfg.Replica, Peers: cfg.Peers, Probe: cfg.Probe, Timeout: cfg.Timeout})
	return &Coordinator{cfg: cfg, rep: cfg.Replica, peers: cfg.Peers, status: reporter, signers: signers}
}

// Turn waits until a caller may do work that keeps a processor busy. The next turn of that token comes after a rest
// as long as this one in whole milliseconds, 2 s at most. So it gets about half a processor, and never more than one.
func (c *Coordinator) Turn(ctx context.Context, s *Session) (end func(), _ error) {
	return c.turn(ctx, s.Caller.ID)
}

func (c *Coordinator) turn(ctx context.Context, queue string) (end func(), _ error) {
	release, err := takeShare(ctx, &c.turns, queue, maxShare)
	if err != nil {
		return func() {}, err
	}
	began := time.Now()
	return func() { time.AfterFunc(min(time.Since(began).Truncate(time.Millisecond), 2*time.Second), release) }, nil
}

// ErrLate ends a request whose time is over, and which has had no effect.
var ErrLate = &dsv.Error{Kind: dsv.KindUnavailable, Code: dsv.CodeNotReady, Detail: "no answer in time", RetryAfter: time.Second}

// view gives f a snapshot. After so many free scans f goes on in a Turn of this queue, and ends with the request.
func (c *Coordinator) view(ctx context.Context, queue string, free int, f func(store.Txn) error) error {
	end := func() {}
	defer func() { end() }()
	return c.rep.View(func(tx store.Txn) error {
		return f(paced{tx, func() (err error) {
			if free--; free < 0 && ctx.Err() != nil {
				err = ErrLate
			} else if free == -1 {
				end, err = c.turn(ctx, queue)
			}
			return err
		}})
	})
}

// paced is a transaction that asks before each scan.
type paced struct {
	store.Txn
	may func() error
}

func (t paced) Scan(prefix []byte, page store.Page) ([]store.Row, bool, error) {
	if err := t.may(); err != nil {
		return nil, false, err
	}
	return t.Txn.Scan(prefix, page)
}

const maxShare = 8 << 20 // bytes that one caller may have under way to and from each holder: half of what the queue of a connection takes

// takeShare waits until a caller's share has room for so many bytes. release gives them back.
func takeShare(ctx context.Context, shares *sync.Map, caller string, bytes int64) (release func(), _ error) {
	own, _ := shares.LoadOrStore(caller, semaphore.NewWeighted(maxShare))
	if s := own.(*semaphore.Weighted); !s.TryAcquire(bytes) && s.Acquire(ctx, bytes) != nil { // with room, a late request is not too many
		return nil, &dsv.Error{Kind: dsv.KindTooMany, Code: dsv.CodeTooMany, Detail: "this token has too much under way at this node: send the same request again", RetryAfter: time.Second}
	}
	return func() { own.(*semaphore.Weighted).Release(bytes) }, nil
}

func (c *Coordinator) deadline(ctx context.Context) (context.Context, context.CancelFunc) {
	return context.WithTimeout(ctx, c.cfg.Timeout)
}

// withOp adds to an error what was being done to what.
func withOp(err error, op string, path string) error {
	if err == nil {
		return nil
	}
	e := *dsv.AsError(err)
	e.Op, e.Path = cmp.Or(e.Op, op), cmp.Or(e.Path, path)
	return &e
}
