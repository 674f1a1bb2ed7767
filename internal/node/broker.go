package node

import (
	"context"
	"crypto/tls"
	"errors"
	"log/slog"
	"os"
	"sync/atomic"

	"github.com/dsvault/dsv/internal/base/disk"
	"github.com/dsvault/dsv/internal/commitlog"
	"github.com/dsvault/dsv/internal/config"
	"github.com/dsvault/dsv/internal/keys/identity"
)

// RunBroker runs the embedded broker until ctx ends. It reloads its certificates at each SIGHUP.
func RunBroker(ctx context.Context, cfg config.BrokerConfig, hangups <-chan os.Signal) error {
	log, _ := NewLogger(cfg.Telemetry, os.Stderr)
	id, err := cfg.Load()
	if err != nil {
		return err
	}
	b, err := StartBroker(id, commitlog.BrokerConfig{
		Listen:    cfg.Listen,
		Advertise: cfg.Advertise,
		DataDir:   cfg.DataDir,
		Logger:    log,
	})
	if err != nil {
		return err
	}
	stopMetrics, err := brokerMetrics(b, id, cfg.DataDir).serve(cfg.MetricsListen, log)
	if err != nil {
		return errors.Join(err, b.Close())
	}
	defer stopMetrics()
	if id != nil {
		go id.Watch(ctx, log)
	}
	log.Info("broker listening", "addrs", b.Addrs())
	OnHangup(ctx, hangups, log, func() error { return reloadIdentities(id) })
	return b.Close()
}

// StartBroker starts the embedded broker. With an identity it speaks TLS, to nodes and operators only.
func StartBroker(id *identity.Identity, bc commitlog.BrokerConfig) (*commitlog.Broker, error) {
	if !bc.Memory {
		bc.Room = brokerRoom(bc.DataDir, bc.Logger)
	}
	if id != nil {
		bc.TLS = id.ServerTLS(onlyRoles(identity.RoleNode, identity.RoleOperator))
		bc.Manages = func(cs *tls.ConnectionState) bool {
			who, err := identity.PeerID(cs)
			return err == nil && who.Role == identity.RoleOperator
		}
	}
	return commitlog.StartBroker(bc)
}

// brokerFloor is the free space below which the embedded broker accepts no log records.
const brokerFloor = 16 << 20

// brokerRoom returns a function that reports whether dir has room for log records, and logs when that changes.
func brokerRoom(dir string, log *slog.Logger) func() bool {
	var full atomic.Bool
	return func() bool {
		free, err := disk.Free(dir)
		isFull := err == nil && free < brokerFloor
		wasFull := full.Swap(isFull)
		switch {
		case isFull && !wasFull:
			log.Error("the disk is full: no records are taken until there is room",
				"dir", dir, "free", free, "floor", brokerFloor)
		case wasFull && !isFull:
			log.Info("there is room again: records are taken", "dir", dir)
		}
		return !isFull
	}
}
