package setup

import (
	"context"
	"io"

	"github.com/dsvault/dsv/internal/commitlog"
	"github.com/dsvault/dsv/internal/identity"
)

// nodePrincipal is what the brokers' settings make of every node's certificate.
const nodePrincipal = "User:node"

// bundlesBrokers reports whether the brokers use the cluster's certificates, and so get their settings in bundles.
func (t *Topology) bundlesBrokers() bool { return t.Log.TLS && t.Log.Kafka.CA == "" }

// OwnKafka is the Kafka that runs with the settings of the bundles.
type OwnKafka struct {
	r *Runner
}

// OwnKafka returns the Kafka of the bundles, which writes to out what it does.
func (r *Runner) OwnKafka(out io.Writer) OwnKafka {
	return OwnKafka{&Runner{Options: r.Options, lay: r.lay, t: r.t, out: out}}
}

// Stage says how far the directory has come with its log.
type Stage int

// The stages.
const (
	InService  Stage = iota // The log was complete once.
	Restoring               // `dsvctl log rebuild` will create the log.
	NoLog                   // Nothing is known to be in Kafka.
	PartialLog              // The log lacks its first tokens.
)

// Stage reads the stage from the directory.
func (k OwnKafka) Stage() (Stage, error) {
	p, err := k.r.progress()
	switch {
	case err != nil:
		return InService, err
	case k.r.restoring(): // A restore also marks the log as complete, so that nobody writes first records.
		return Restoring, nil
	case p == complete:
		return InService, nil
	case p == configured:
		return PartialLog, nil
	}
	return NoLog, nil
}

// ID returns the id with which the brokers are formatted.
func (k OwnKafka) ID() string { return k.r.t.kafkaID() }

// AwaitInSync is commitlog.Admin.AwaitInSync.
func (k OwnKafka) AwaitInSync(ctx context.Context, absent ...int32) error {
	cfg, err := k.config()
	if err != nil {
		return err
	}
	admin, err := commitlog.NewAdmin(cfg)
	if err != nil {
		return err
	}
	defer admin.Close()
	return admin.AwaitInSync(ctx, absent...)
}

// AllowNodes creates the nodes' ACLs, unless they have some.
func (k OwnKafka) AllowNodes(ctx context.Context) error {
	cfg, err := k.config()
	if err != nil {
		return err
	}
	return k.r.t.allowNodes(ctx, cfg, k.r.say)
}

// CreateLog creates the topics and the first tokens as Run does, and lifts the hold of the bundles.
func (k OwnKafka) CreateLog(ctx context.Context) error {
	if err := k.r.lockDir(); err != nil {
		return err
	}
	defer k.r.unlock()
	if err := k.r.log(ctx); err != nil {
		return err
	}
	return k.r.RefreshBundles()
}

func (k OwnKafka) config() (commitlog.Config, error) {
	operator := k.r.OperatorConfig()
	id, err := identity.Load(operator.Identity)
	if err != nil {
		return commitlog.Config{}, err
	}
	cfg, _, err := operator.LogClient(id)
	return cfg, err
}

// allowNodes creates the nodes' ACLs in a Kafka that was formatted for this cluster. It leaves any other Kafka alone.
func (t *Topology) allowNodes(ctx context.Context, cfg commitlog.Config, say func(string, ...any)) error {
	if !t.bundlesBrokers() {
		return nil
	}
	admin, err := commitlog.NewAdmin(cfg)
	if err != nil {
		return err
	}
	defer admin.Close()
	id, err := admin.KafkaID(ctx)
	if err != nil || id != t.kafkaID() {
		return logError("ACLs", err)
	}
	created, err := admin.Allow(ctx, nodePrincipal, t.topics()+".")
	if created {
		say("log   ACLs let the nodes read and write the topics %s.*, and delete old records", t.topics())
	}
	return logError("ACLs", err)
}
