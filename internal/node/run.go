package node

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"os"
	"runtime/debug"
	"sync/atomic"

	"github.com/dsvault/dsv/internal/commitlog"
	"github.com/dsvault/dsv/internal/disk"
	"github.com/dsvault/dsv/internal/identity"
	"github.com/dsvault/dsv/internal/keeper"
)

// gcPercent lets the heap grow to four times the live data before it is collected. The heap
// of a node is small, and this saves processor time. GOGC overrides it.
const gcPercent = 300

// Serve runs a node until ctx ends or the node cannot go on.
func Serve(ctx context.Context, cfg Config, world World) error {
	if os.Getenv("GOGC") == "" {
		debug.SetGCPercent(gcPercent)
	}
	err := serve(ctx, cfg, world, false)
	for errors.Is(err, errNewLog) || errors.Is(err, errNewKey) {
		if world.Config != nil { // the new log may be on another Kafka
			if file, bad := world.Config(); bad == nil {
				cfg = file
			}
		}
		err = serve(ctx, cfg, world, errors.Is(err, errNewLog))
	}
	return err
}

func serve(ctx context.Context, cfg Config, world World, newLog bool) error {
	n, err := newWithIdentity(ctx, cfg, world)
	if err != nil {
		return err
	}
	n.restarts, n.newLogThere = true, newLog
	if err := n.retire(); err != nil {
		return fmt.Errorf("node.data_dir: %w", err)
	}
	if err := n.Start(ctx); err != nil {
		return err
	}
	n.log.Info("listening", "api", n.cfg.API.Listen, "peer", n.cfg.Peer.Listen, "gossip", n.cfg.Gossip.Listen, "data_dir", n.cfg.Node.DataDir)
	select {
	case <-ctx.Done():
		n.log.Info("stopping", "drain", n.cfg.API.Drain)
		n.Drain()
	case <-n.Failed():
	}
	if err := n.Close(); err != nil && n.Err() == nil {
		return err
	}
	return n.Err()
}

// newWithIdentity is New with an identity of the SPIFFE Workload API, if that is where it comes
// from.
func newWithIdentity(ctx context.Context, cfg Config, world World) (*Node, error) {
	if cfg.Identity == workloadAPI {
		var err error
		if world.Identity, err = identity.FromWorkloadAPI(ctx, identity.RoleNode, world.withDefaults(cfg).Logger); err != nil {
			return nil, err
		}
	}
	return New(cfg, world)
}

// NewKeeper returns a keeper that listens with TLS.
func NewKeeper(cfg KeeperConfig, log *slog.Logger) (*keeper.Server, error) {
	if err := cfg.Check(); err != nil {
		return nil, err
	}
	id, err := given(cfg.Given, cfg.Identity)
	if err != nil {
		return nil, err
	}
	l, err := net.Listen("tcp", cfg.Listen)
	if err != nil {
		return nil, fmt.Errorf("listen: %w", err)
	}
	tc := id.ForRootKeys().ServerTLS(onlyNodes)
	caller := func(cs *tls.ConnectionState) (string, error) {
		if err := tc.VerifyConnection(*cs); err != nil { // its authority may be gone since the handshake
			return "", err
		}
		return wholeID(cs)
	}
	return keeper.NewServer(keeper.ServerConfig{Listener: l, TLS: tc, Caller: caller, Identity: id, Logger: log, InsecurePersistDir: cfg.InsecureShares})
}

// given returns id, or reads it from the files if it is nil.
func given(id *identity.Identity, f identity.Files) (*identity.Identity, error) {
	if id != nil {
		return id, nil
	}
	return identity.Load(f)
}

// RunKeeper runs a keeper until ctx ends. It reloads its certificates at each hangup.
func RunKeeper(ctx context.Context, cfg KeeperConfig, hangups <-chan os.Signal) error {
	log := NewLogger(cfg.Telemetry, os.Stderr)
	err := cfg.Check()
	if err == nil && cfg.Identity == workloadAPI {
		cfg.Given, err = identity.FromWorkloadAPI(ctx, identity.RoleKeeper, log)
	} else if err == nil {
		cfg.Given, err = given(cfg.Given, cfg.Identity)
	}
	if err != nil {
		return err
	}
	k, err := NewKeeper(cfg, log)
	if err != nil {
		return err
	}
	go cfg.Given.Watch(ctx, log)
	go OnHangup(ctx, hangups, log, func() error { return reload(cfg.Given) })
	log.Info("keeper listening", "addr", cfg.Listen)
	return k.Run(ctx)
}

// StartBroker starts the embedded broker, with TLS if it has a certificate.
func StartBroker(cfg BrokerConfig, log *slog.Logger) (*commitlog.Broker, error) {
	if err := cfg.Check(); err != nil {
		return nil, err
	}
	bc := commitlog.BrokerConfig{Listen: cfg.Listen, Advertise: cfg.Advertise, DataDir: cfg.DataDir, Memory: cfg.Memory, Logger: log}
	if !cfg.Memory {
		bc.Room = brokerRoom(cfg.DataDir, log)
	}
	if cfg.Given != nil || cfg.TLS != (identity.Files{}) {
		id, err := given(cfg.Given, cfg.TLS)
		if err != nil {
			return nil, err
		}
		bc.TLS = id.ServerTLS(func(who identity.ID) error {
			if who.Role != identity.RoleNode && who.Role != identity.RoleOperator {
				return fmt.Errorf("%s may not use the log", who)
			}
			return nil
		})
		bc.Manages = func(cs *tls.ConnectionState) bool {
			who, err := identity.PeerID(cs)
			return err == nil && who.Role == identity.RoleOperator
		}
	}
	return commitlog.StartBroker(bc)
}

// brokerFloor is the free space below which the embedded broker takes no records.
const brokerFloor = 16 << 20

// brokerRoom tells whether dir has room for records, and logs when that changes.
func brokerRoom(dir string, log *slog.Logger) func() bool {
	var full atomic.Bool
	return func() bool {
		free, err := disk.Free(dir)
		now := err == nil && free < brokerFloor
		switch was := full.Swap(now); {
		case now && !was:
			log.Error("the disk is full: no records are taken until there is room", "dir", dir, "free", free, "floor", brokerFloor)
		case was && !now:
			log.Info("there is room again: records are taken", "dir", dir)
		}
		return !now
	}
}

// RunBroker runs the embedded broker until ctx ends. It reloads its certificates at each
// hangup.
func RunBroker(ctx context.Context, cfg BrokerConfig, hangups <-chan os.Signal) error {
	log := NewLogger(cfg.Telemetry, os.Stderr)
	err := cfg.Check()
	if err == nil && cfg.TLS != (identity.Files{}) {
		if cfg.Given, err = given(cfg.Given, cfg.TLS); err == nil {
			go cfg.Given.Watch(ctx, log)
		}
	}
	if err != nil {
		return err
	}
	b, err := StartBroker(cfg, log)
	if err != nil {
		return err
	}
	log.Info("broker listening", "addrs", b.Addrs())
	OnHangup(ctx, hangups, log, func() error { return reload(cfg.Given) })
	return b.Close()
}
