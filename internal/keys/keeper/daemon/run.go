package daemon

import (
	"context"
	"crypto/tls"
	"fmt"
	"log/slog"
	"net"
	"os"

	"github.com/dsvault/dsv/internal/base/metrics"
	"github.com/dsvault/dsv/internal/keys/identity"
	"github.com/dsvault/dsv/internal/keys/keeper"
	"github.com/dsvault/dsv/internal/process"
)

// run runs a keeper until ctx ends. It reloads its certificates at each SIGHUP.
func run(ctx context.Context, cfg process.Config, insecureShares string, hangups process.Hangups) error {
	if err := cfg.Check(); err != nil {
		return err
	}
	log, _ := cfg.Log.Logger(os.Stderr)
	id, err := loadIdentity(ctx, cfg, log)
	if err != nil {
		return err
	}
	k, err := Listen(id, cfg.Listen, insecureShares, log)
	if err != nil {
		return err
	}
	stopMetrics, err := cfg.ServeMetrics(id, func(add metrics.Add) { addMetrics(add, k.Stats()) }, log)
	if err != nil {
		return err
	}
	defer stopMetrics()
	go id.Watch(ctx, log)
	go process.OnHangup(ctx, hangups, log, func() error { return identity.ReloadAll(id) })
	log.Info("keeper listening", "addr", cfg.Listen)
	return k.Run(ctx)
}

func loadIdentity(ctx context.Context, cfg process.Config, log *slog.Logger) (*identity.Identity, error) {
	if cfg.Identity == identity.WorkloadAPI {
		return identity.FromWorkloadAPI(ctx, cfg.Role, log)
	}
	return cfg.LoadIdentity()
}

// Listen returns a keeper that listens with TLS. It has no list of members, and accepts every node.
func Listen(id *identity.Identity, address, insecureShares string, log *slog.Logger) (*keeper.Server, error) {
	l, err := net.Listen("tcp", address)
	if err != nil {
		return nil, fmt.Errorf("listen: %w", err)
	}
	tc := id.ForRootKeys().ServerTLS(identity.OnlyRoles(identity.RoleNode))
	caller := func(cs *tls.ConnectionState) (string, error) {
		if err := tc.VerifyConnection(*cs); err != nil { // The CA may have been dropped since the handshake.
			return "", err
		}
		who, err := identity.PeerID(cs)
		return who.String(), err // This is the whole SPIFFE ID, since other clusters use the same node names.
	}
	return keeper.NewServer(keeper.ServerConfig{
		Listener:           l,
		TLS:                tc,
		Caller:             caller,
		Identity:           id,
		Logger:             log,
		InsecurePersistDir: insecureShares,
	})
}

func addMetrics(add metrics.Add, stats keeper.Stats) {
	add("dsv_keeper_shares", "Nodes whose share this keeper holds.", float64(stats.Shares), nil)
	add("dsv_keeper_capacity", "Nodes that this keeper has room for.", float64(stats.Capacity), nil)
	add("dsv_keeper_memory_locked", "1 if the shares cannot be swapped out.", metrics.OneIf(stats.Locked), nil)
	add("dsv_keeper_requests_total", "Requests of nodes.", float64(stats.Requests), nil)
	add("dsv_keeper_requests_refused_total", "Requests that were answered with an error.", float64(stats.Refused), nil)
	add("dsv_keeper_shares_stored_total", "Shares that this keeper has taken.", float64(stats.Stored), nil)
	add("dsv_keeper_shares_given_total", "Shares that this keeper has handed out.", float64(stats.Served), nil)
}
