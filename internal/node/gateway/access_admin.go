package gateway

import (
	"time"

	"golang.org/x/sync/singleflight"

	"github.com/dsvault/dsv/internal/node/peer"
	"github.com/dsvault/dsv/internal/node/replica"
	"github.com/dsvault/dsv/internal/protocol/health"
)

// AccessAdmin lists, explains and changes tokens, roles, issuers and bindings. It reads and writes no secret.
type AccessAdmin struct {
	member     replica.Member
	health     *health.Monitor
	db         *replica.Database
	partitions *replica.Partitions
	freshness  *replica.Freshness
	settings   *replica.Settings

	peers   *peer.Peers
	timeout time.Duration // of one request

	// polls lets all requests share one poll of each member for its revision of the settings.
	polls singleflight.Group
}

func newAccessAdmin(cfg Config) *AccessAdmin {
	return &AccessAdmin{
		member:     cfg.Member,
		health:     cfg.Health,
		db:         cfg.Database,
		partitions: cfg.Partitions,
		freshness:  cfg.Freshness,
		settings:   cfg.Settings,

		peers:   cfg.Peers,
		timeout: cfg.Timeout,
	}
}

// authorizeAndReserve checks that a caller may see everybody's access and that this node is not isolated, and reserves
// memory for the response.
func (a *AccessAdmin) authorizeAndReserve(s *Session, bytes int) error {
	if err := s.Authorize(OnCluster()); err != nil {
		return err
	}
	if err := a.freshness.CheckIsolation(); err != nil {
		return err
	}
	return s.Charge(bytes)
}
