package login

import (
	"cmp"
	"context"
	"errors"
	"log/slog"
	"sync/atomic"
	"time"

	lru "github.com/hashicorp/golang-lru/v2"

	"github.com/dsvault/dsv/internal/base/crypt"
	"github.com/dsvault/dsv/internal/base/dial"
	"github.com/dsvault/dsv/internal/base/limit"
	"github.com/dsvault/dsv/internal/base/sleep"
	"github.com/dsvault/dsv/internal/node/peer"
	"github.com/dsvault/dsv/internal/node/replica"
	"github.com/dsvault/dsv/internal/protocol/health"
)

// upkeepInterval is how often expired tokens and notes are dropped, and key sets that are due are fetched.
const upkeepInterval = 15 * time.Second

// Config configures a Service. Dial and Logger are optional.
type Config struct {
	// These are parts of the node's replica.
	Member     replica.Member
	Health     *health.Monitor
	Database   *replica.Database
	Partitions *replica.Partitions
	Identity   *replica.StoreIdentity
	Sync       *replica.SyncMonitor

	Peers  *peer.Peers
	Dial   dial.Func // reaches issuers
	Logger *slog.Logger
}

// Service is the part of a node that deals with logins. It is safe for concurrent use.
type Service struct {
	member     replica.Member
	health     *health.Monitor
	db         *replica.Database
	partitions *replica.Partitions
	identity   *replica.StoreIdentity
	sync       *replica.SyncMonitor

	peers  *peer.Peers
	logger *slog.Logger
	tasks  *replica.Tasks

	keys     *keyring
	notes    *notes
	exposed  exposures
	sources  noteSources
	verified *lru.Cache[string, *verifiedChain] // by the encoded chain
	settled  atomic.Pointer[settledStores]
	restore  atomic.Pointer[knownRestore]

	issuing   limit.Queue // by binding
	endorsing limit.Queue // by the member that asks
	proving   limit.Queue // by the address of an end-to-end client
	renewing  limit.Queue // by rootOf
	lookingUp limit.Queue // by rootOf
}

// New reads the key sets and the notes in the store. Call Close before the replica is closed.
func New(cfg Config) (*Service, error) {
	s := &Service{
		member:     cfg.Member,
		health:     cfg.Health,
		db:         cfg.Database,
		partitions: cfg.Partitions,
		identity:   cfg.Identity,
		sync:       cfg.Sync,

		peers:    cfg.Peers,
		logger:   cmp.Or(cfg.Logger, slog.New(slog.DiscardHandler)),
		tasks:    replica.NewTasks(),
		notes:    newNotes(cfg.Database),
		verified: crypt.Must(lru.New[string, *verifiedChain](maxVerified)),
	}
	s.keys = newKeyring(cfg, s.tasks, s.logger)
	if err := errors.Join(s.db.View(s.keys.load), s.db.View(s.notes.load), s.db.View(s.loadExposures)); err != nil {
		return nil, err
	}
	s.tasks.Go(func() { s.upkeep(s.tasks.Ctx) })
	return s, nil
}

// Close ends all background work, and waits for it.
func (s *Service) Close() { s.tasks.Close() }

func (s *Service) upkeep(ctx context.Context) {
	for sleep.For(ctx, upkeepInterval) {
		s.evictExpiredChains()
		err := errors.Join(s.notes.gc(ctx), s.keys.upkeep(ctx), s.gcExposures(ctx))
		if err != nil && ctx.Err() == nil {
			s.logger.Warn("cannot delete what expired logins have left in the store", "err", err)
		}
	}
}

// Stats says what a Service holds.
type Stats struct {
	Verified       int // passes and children whose verified signatures are cached
	Notes          int // revocation notes
	Renewed        int // tokens that have a renewal and are not revoked
	FailingIssuers int // issuers whose keys could not be fetched at the last attempt
}

// Stats returns what the service holds now.
func (s *Service) Stats() Stats {
	revoked, renewed := s.notes.count()
	return Stats{Verified: s.verified.Len(), Notes: revoked, Renewed: renewed, FailingIssuers: len(s.keys.failures())}
}
