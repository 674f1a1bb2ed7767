package node

import (
	"cmp"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"sync/atomic"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/base/address"
	"github.com/dsvault/dsv/internal/base/disk"
	"github.com/dsvault/dsv/internal/base/metrics"
	"github.com/dsvault/dsv/internal/commitlog"
	"github.com/dsvault/dsv/internal/config"
	"github.com/dsvault/dsv/internal/keys/identity"
	"github.com/dsvault/dsv/internal/process"
)

// BrokerConfig is the configuration of the embedded broker. With a zero Identity, it speaks plain TCP.
type BrokerConfig struct {
	process.Config
	// Advertise is the address that the broker tells its clients to dial. The default is Listen.
	Advertise string
	// DataDir is the directory of the log. If it is missing, the broker creates it with mode 0700.
	DataDir string
}

// DefaultBrokerConfig returns a configuration that listens on loopback and lacks only DataDir.
func DefaultBrokerConfig() BrokerConfig {
	return BrokerConfig{Config: process.DefaultConfig(identity.RoleBroker, "127.0.0.1:9094")}
}

// Load fills in Advertise, checks c and returns the broker's identity, or nil for plain TCP. It refuses a data
// directory that lies in a directory of release 0.1.
func (c *BrokerConfig) Load() (*identity.Identity, error) {
	if err := c.Check(); err != nil {
		return nil, err
	}
	c.Advertise = cmp.Or(c.Advertise, c.Listen)
	if err := address.CheckDial(c.Advertise); err != nil {
		return nil, process.FlagFault("advertise", err)
	}
	if c.DataDir == "" {
		return nil, dsv.Invalid("--data-dir", "is missing")
	}
	c.DataDir = disk.Abs(c.DataDir)
	if err := config.RefuseOldDirectory(filepath.Dir(c.DataDir)); err != nil {
		return nil, err
	}
	if c.Identity != (identity.Files{}) {
		return c.LoadIdentity()
	}
	if !address.IsLoopback(c.Listen) {
		return nil, dsv.Invalid("", fmt.Sprintf("without certificates the broker listens on loopback only, not on %q", c.Listen))
	}
	return nil, nil
}

// RunBroker runs the embedded broker until ctx ends. It reloads its certificates at each SIGHUP.
func RunBroker(ctx context.Context, cfg BrokerConfig, hangups process.Hangups) error {
	log, _ := cfg.Log.Logger(os.Stderr)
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
	stopMetrics, err := cfg.ServeMetrics(id, func(add metrics.Add) { addBrokerMetrics(add, b, cfg.DataDir) }, log)
	if err != nil {
		return errors.Join(err, b.Close())
	}
	defer stopMetrics()
	if id != nil {
		go id.Watch(ctx, log)
	}
	log.Info("broker listening", "addrs", b.Addrs())
	process.OnHangup(ctx, hangups, log, func() error { return identity.ReloadAll(id) })
	return b.Close()
}

// StartBroker starts the embedded broker. With an identity it speaks TLS, to nodes and operators only.
func StartBroker(id *identity.Identity, bc commitlog.BrokerConfig) (*commitlog.Broker, error) {
	if !bc.Memory {
		bc.Room = brokerRoom(bc.DataDir, bc.Logger)
	}
	if id != nil {
		bc.TLS = id.ServerTLS(identity.OnlyRoles(identity.RoleNode, identity.RoleOperator))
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

func addBrokerMetrics(add metrics.Add, b *commitlog.Broker, dataDir string) {
	stats := b.Stats()
	add("dsv_broker_connections", "Open connections.", float64(stats.Connections), nil)
	for kind, n := range map[string]uint64{"produce": stats.Produces, "fetch": stats.Fetches, "other": stats.Others} {
		add("dsv_broker_requests_total", "Kafka requests, by kind.", float64(n), map[string]string{"kind": kind})
	}
	add("dsv_broker_requests_refused_total", "Malformed or forbidden requests.", float64(stats.Refused), nil)
	add("dsv_broker_produce_seconds_total", "Time from produce requests to their answers, with the sync.",
		stats.ProduceTime.Seconds(), nil)
	add("dsv_broker_disk_floor_bytes", "Free space below which the broker takes no records.", brokerFloor, nil)
	if free, err := disk.Free(dataDir); err == nil {
		add("dsv_broker_disk_free_bytes", "Free space where the log lies.", float64(free), nil)
	}
}
