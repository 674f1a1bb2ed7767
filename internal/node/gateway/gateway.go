package gateway

import (
	"cmp"
	"context"
	"log/slog"
	"time"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/commitlog"
	"github.com/dsvault/dsv/internal/node/holder"
	"github.com/dsvault/dsv/internal/node/login"
	"github.com/dsvault/dsv/internal/node/peer"
	"github.com/dsvault/dsv/internal/node/replica"
	"github.com/dsvault/dsv/internal/node/status"
	"github.com/dsvault/dsv/internal/node/txn"
	"github.com/dsvault/dsv/internal/protocol/health"
	"github.com/dsvault/dsv/internal/repair"
)

// Config configures a Gateway.
type Config struct {
	// These are parts of the node's replica.
	Member     replica.Member
	Log        *commitlog.Log
	Health     *health.Monitor
	Database   *replica.Database
	Partitions *replica.Partitions
	Appender   *replica.Appender
	Notifier   *replica.Notifier
	Shards     *replica.Shards
	Identity   *replica.StoreIdentity
	Sync       *replica.SyncMonitor
	Freshness  *replica.Freshness
	Clock      *replica.LogClock
	Settings   *replica.Settings

	Peers   *peer.Peers
	Holder  *holder.Holder
	Runner  *txn.Runner
	Repair  *repair.Repairer
	Logins  *login.Service
	Status  *status.Reporter
	Reshare func(context.Context, dsv.KeeperSet) error // changes the keepers of this node
	Rotate  func(mustRun func() []string) error        // gives this node a new root key
	Timeout time.Duration                              // of one request; 0 = DefaultTimeout
	Logger  *slog.Logger

	AuditRetention time.Duration // how long every node must keep its audit records
}

// DefaultTimeout is how long one request may take if Config.Timeout is 0.
const DefaultTimeout = 4 * time.Second

// Gateway has the parts that serve the requests which reach one node. Each part is safe for concurrent use.
type Gateway struct {
	Auth     *Authenticator
	Secrets  *Secrets
	Watches  *Watcher
	History  *HistoryReader
	Mounts   *MountTable
	Logins   *Logins
	Access   *AccessAdmin
	Audit    *AuditReader
	Cluster  *Cluster
	EndToEnd *EndToEnd
}

// New assembles a gateway.
func New(cfg Config) *Gateway {
	cfg.Logger = cmp.Or(cfg.Logger, slog.New(slog.DiscardHandler))
	cfg.Timeout = cmp.Or(cfg.Timeout, DefaultTimeout)
	authn := newAuthenticator(cfg)
	secrets := newSecrets(cfg, authn)
	logins := newLogins(cfg, authn)
	return &Gateway{
		Auth:     authn,
		Secrets:  secrets,
		Watches:  newWatcher(cfg, authn, secrets),
		History:  newHistoryReader(cfg, secrets),
		Mounts:   newMountTable(cfg, secrets),
		Logins:   logins,
		Access:   newAccessAdmin(cfg),
		Audit:    newAuditReader(cfg, secrets),
		Cluster:  newCluster(cfg),
		EndToEnd: newEndToEnd(cfg, authn, secrets, logins),
	}
}
