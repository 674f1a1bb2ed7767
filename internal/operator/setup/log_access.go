package setup

import (
	"cmp"
	"context"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/commitlog"
	"github.com/dsvault/dsv/internal/config"
	"github.com/dsvault/dsv/internal/keys/identity"
	"github.com/dsvault/dsv/internal/meta"
	"github.com/dsvault/dsv/internal/operator/failure"
	"github.com/dsvault/dsv/internal/operator/logio"
	"github.com/dsvault/dsv/internal/recovery"
)

// LogAccess has what it takes to reach the log as the operator.
type LogAccess struct {
	LogOptions
	// Known is the newest CONFIG that the directory knows: see Directory.KnownConfigs.
	Known meta.Config
}

// LogAccess reads from the directory what it takes to reach the log. The caller wipes Key.
func (d *Directory) LogAccess() (a *LogAccess, err error) {
	a = &LogAccess{LogOptions: LogOptions{Topology: d.Topology, Dial: d.Dial, Logger: d.Logger}}
	a.Topology.Log.Kafka = kafkaIn(d.Layout().Operator(), d.Topology.Log.Kafka)
	_, _, edited := d.Topology.firstConfig()
	if _, a.Known, err = d.KnownConfigs(); err != nil || edited != nil {
		return nil, cmp.Or(edited, err)
	}
	if d.Topology.Log.TLS {
		if a.Identity, err = identity.Load(Identity(d.Layout().Operator())); err != nil {
			return nil, err
		}
	}
	if err = d.recoverSharedFile(d.Layout().LogKey()); err == nil {
		a.Key, err = identity.ReadKeyFile(d.Layout().LogKey())
	}
	return a, err
}

// Config returns the client configuration for the newest log.
func (a *LogAccess) Config(ctx context.Context) (commitlog.Config, error) {
	t := &a.Topology
	c := config.Config{Cluster: t.Cluster, Log: t.Log}
	cfg, _, err := c.LogClient(a.Identity)
	cfg.Dial, cfg.Key, cfg.Incarnation, cfg.Logger = a.Dial, a.Key, dsv.NewIncarnation(), a.Logger
	if err != nil {
		return cfg, err
	}
	cfg.Generation = a.Known.Generation
	if g, err := recovery.NewestGeneration(ctx, cfg, a.Known); err == nil { // else the caller will find out why
		cfg.Generation = g
	}
	return cfg, nil
}

// Open opens the log and surveys the partitions ps, or all if there are none. The caller closes it.
func (a *LogAccess) Open(ctx context.Context, ps ...dsv.Partition) (*commitlog.Log, *logio.Survey, error) {
	cfg, err := a.Config(ctx)
	if err != nil {
		return nil, nil, err
	}
	first, _, err := a.Topology.firstConfig()
	if err != nil {
		return nil, nil, err
	}
	l, err := commitlog.Open(ctx, cfg)
	if err != nil {
		return nil, nil, failure.Log("topics", err)
	}
	if ps == nil {
		ps = l.Partitions()
	}
	found, err := logio.Read(ctx, l, first, ps)
	if err != nil {
		_ = l.Close()
	}
	return l, found, err
}

// NewestLog returns the client configuration for the newest log, and the newest CONFIG that the directory knows. The
// caller wipes the configuration's Key.
func (d *Directory) NewestLog(ctx context.Context) (commitlog.Config, meta.Config, error) {
	a, err := d.LogAccess()
	if err != nil {
		return commitlog.Config{}, meta.Config{}, err
	}
	cfg, err := a.Config(ctx)
	if err != nil {
		a.Key.Wipe()
	}
	return cfg, a.Known, err
}

// adminConfig returns what it takes to reach Kafka as the operator, without the key of the records.
func (d *Directory) adminConfig() (commitlog.Config, error) {
	return d.adminConfigWith(d.Layout().Operator())
}

// adminConfigWith is adminConfig with the certificate in a folder.
func (d *Directory) adminConfigWith(folder string) (commitlog.Config, error) {
	operator := d.OperatorConfig()
	id, err := identity.Load(Identity(folder))
	if err != nil {
		return commitlog.Config{}, err
	}
	cfg, _, err := operator.LogClient(id)
	cfg.Dial = d.Dial
	return cfg, err
}

// KafkaAdmin reaches Kafka as the operator. The caller closes the result.
func (d *Directory) KafkaAdmin() (*commitlog.Admin, error) {
	cfg, err := d.adminConfig()
	if err != nil {
		return nil, err
	}
	return commitlog.NewAdmin(cfg)
}
