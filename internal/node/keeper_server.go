package node

import (
	"context"
	"crypto/tls"
	"fmt"
	"log/slog"
	"net"
	"os"
	"slices"

	"github.com/dsvault/dsv/internal/config"
	"github.com/dsvault/dsv/internal/keys/identity"
	"github.com/dsvault/dsv/internal/keys/keeper"
)

// RunKeeper runs a keeper until ctx ends. It reloads its certificates at each SIGHUP.
func RunKeeper(ctx context.Context, cfg config.KeeperConfig, hangups <-chan os.Signal) error {
	log, _ := NewLogger(cfg.Telemetry, os.Stderr)
	id, err := cfg.Load()
	if err == nil && cfg.Identity == config.WorkloadAPI {
		id, err = identity.FromWorkloadAPI(ctx, identity.RoleKeeper, log)
	}
	if err != nil {
		return err
	}
	k, err := NewKeeper(id, cfg.Listen, cfg.InsecureShares, log)
	if err != nil {
		return err
	}
	stopMetrics, err := keeperMetrics(k, id).serve(cfg.MetricsListen, log)
	if err != nil {
		return err
	}
	defer stopMetrics()
	go id.Watch(ctx, log)
	go OnHangup(ctx, hangups, log, func() error { return reloadIdentities(id) })
	log.Info("keeper listening", "addr", cfg.Listen)
	return k.Run(ctx)
}

// NewKeeper returns a keeper that listens with TLS. It has no list of members, and accepts every node.
func NewKeeper(id *identity.Identity, listen, insecureShares string, log *slog.Logger) (*keeper.Server, error) {
	l, err := net.Listen("tcp", listen)
	if err != nil {
		return nil, fmt.Errorf("listen: %w", err)
	}
	tc := id.ForRootKeys().ServerTLS(onlyRoles(identity.RoleNode))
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

// onlyRoles refuses callers of all other roles.
func onlyRoles(roles ...identity.Role) func(identity.ID) error {
	return func(who identity.ID) error {
		if !slices.Contains(roles, who.Role) {
			return fmt.Errorf("%s is refused: this port is for the roles %v", who, roles)
		}
		return nil
	}
}
