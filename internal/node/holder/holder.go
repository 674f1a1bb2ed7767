// Package holder decides who may get a shard from this node, and who may stage one here. A holder trusts no gateway:
// it authenticates the caller of each request by a proof, checks the caller's rights by its own copy of the settings,
// and records each shard in its audit log before the shard leaves.
//
// Package peer brings the requests of other nodes, and package gateway those of end-to-end clients. For these and
// for its own reads, this node's gateway has checked the caller already: see FetchOwn and FetchEndToEnd. The rows of the
// shards are in package replica, which stores and reads what this package has allowed.
//
//	authenticate.go  who the caller is
//	fetch.go         who gets a shard to read a value
//	repair.go        who gets a part of a shard to repair its own
//	rights.go        who may write
//	prepare.go       whether a write is staged, with limits.go and protected.go
package holder

import (
	"github.com/dsvault/dsv/internal/audit"
	"github.com/dsvault/dsv/internal/base/limit"
	"github.com/dsvault/dsv/internal/commitlog"
	"github.com/dsvault/dsv/internal/node/replica"
	"github.com/dsvault/dsv/internal/protocol/health"
)

// Config configures a Holder.
type Config struct {
	// These are parts of the node's replica.
	Member     replica.Member
	Log        *commitlog.Log
	Health     *health.Monitor
	Database   *replica.Database
	Partitions *replica.Partitions
	Identity   *replica.StoreIdentity
	Shards     *replica.Shards
	Stager     *replica.Stager
	Repairs    *replica.Repairs

	Logins Logins
	// Audit records each shard that this node hands out. If it is nil, nothing is recorded.
	Audit *audit.Log
}

// Holder serves the requests for this node's shards. It is safe for concurrent use.
type Holder struct {
	member     replica.Member
	log        *commitlog.Log
	health     *health.Monitor
	db         *replica.Database
	partitions *replica.Partitions
	identity   *replica.StoreIdentity
	shards     *replica.Shards
	stager     *replica.Stager
	repairs    *replica.Repairs
	logins     Logins
	audit      *audit.Log

	// These have a queue for each member, so that no member crowds out the requests of the others.
	batchQueue, repairQueue limit.Queue
}

// New returns a Holder.
func New(cfg Config) *Holder {
	return &Holder{
		member:     cfg.Member,
		log:        cfg.Log,
		health:     cfg.Health,
		db:         cfg.Database,
		partitions: cfg.Partitions,
		identity:   cfg.Identity,
		shards:     cfg.Shards,
		stager:     cfg.Stager,
		repairs:    cfg.Repairs,
		logins:     cfg.Logins,
		audit:      cfg.Audit,
	}
}
