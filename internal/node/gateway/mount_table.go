package gateway

import (
	"context"

	lru "github.com/hashicorp/golang-lru/v2"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/commitlog"
	"github.com/dsvault/dsv/internal/node/peer"
	"github.com/dsvault/dsv/internal/node/replica"
	"github.com/dsvault/dsv/internal/node/txn"
	"github.com/dsvault/dsv/internal/protocol/health"
	"github.com/dsvault/dsv/internal/store"
)

// MountTable finds, enables, tunes and disables the mounts of Vault's clients.
type MountTable struct {
	member     replica.Member
	log        *commitlog.Log
	health     *health.Monitor
	db         *replica.Database
	partitions *replica.Partitions
	freshness  *replica.Freshness
	notifier   *replica.Notifier

	peers   *peer.Peers
	rows    mountRows
	secrets mountContents
	cache   *lru.Cache[dsv.Namespace, cachedMount]

	// withoutMounts has first segments below which no mount is enabled, each with the LastMountChange for which that holds.
	withoutMounts *lru.Cache[dsv.Namespace, int64]
}

// mountRows is the part of Secrets that reads and writes the rows of mounts, by the same protocol as secrets.
type mountRows interface {
	withTimeout(context.Context) (context.Context, context.CancelFunc)
	read(context.Context, *query) (result, error)
	throttledView(ctx context.Context, queue string, freeScans int, f func(store.Txn) error) error
	waitLogEnd(context.Context, dsv.Partition, map[dsv.Partition]int64) error
	waitApplied(context.Context, dsv.Position) error
	newRequest(*Session, dsv.Namespace, []dsv.Op, Meta) *txn.Request
	transact(context.Context, *Session, *txn.Request) (dsv.BatchResult, error)
}

// mountContents is the part of Secrets that finds and removes what lies in a mount, with the caller's rights.
type mountContents interface {
	Namespaces(context.Context, *Session, dsv.ListOptions) (dsv.Namespaces, error)
	eraserFor(*Session, Meta) eraser
	Limits(context.Context, *Session, dsv.Namespace, dsv.ReadOptions) (dsv.NamespaceLimits, error)
	SetLimits(context.Context, *Session, dsv.Namespace, dsv.LimitsChange, Meta) (dsv.NamespaceLimits, error)
}

func newMountTable(cfg Config, secrets *Secrets) *MountTable {
	cache, _ := lru.New[dsv.Namespace, cachedMount](maxCachedMounts) // It fails only without a size.
	withoutMounts, _ := lru.New[dsv.Namespace, int64](maxCachedMounts)
	return &MountTable{
		member:     cfg.Member,
		log:        cfg.Log,
		health:     cfg.Health,
		db:         cfg.Database,
		partitions: cfg.Partitions,
		freshness:  cfg.Freshness,
		notifier:   cfg.Notifier,

		peers:   cfg.Peers,
		rows:    secrets,
		secrets: secrets,
		cache:   cache,

		withoutMounts: withoutMounts,
	}
}
