package setup

import (
	"context"
	"errors"
	"io"

	"github.com/dsvault/dsv/internal/commitlog"
)

// The brokers' settings make one principal of all nodes' certificates, and one of all keepers'.
const (
	nodePrincipal   = "User:node"
	keeperPrincipal = "User:keeper"
	anyPrincipal    = "User:*"
)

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
	admin, err := k.r.kafkaAdmin()
	if err != nil {
		return err
	}
	defer admin.Close()
	return admin.AwaitInSync(ctx, absent...)
}

// AllowNodes gives the nodes their ACLs, and takes away those that they and the keepers must not have.
func (k OwnKafka) AllowNodes(ctx context.Context) error {
	cfg, err := k.r.adminConfig()
	if err != nil {
		return err
	}
	return k.r.t.allowNodes(ctx, cfg, k.r.say)
}

// CorrectTopics corrects the settings of the newest log's topics. It creates none, since that would be an empty log.
func (k OwnKafka) CorrectTopics(ctx context.Context) error {
	cfg, _, err := k.r.newestLog(ctx)
	if err != nil {
		return err
	}
	defer cfg.Key.Wipe()
	admin, err := commitlog.NewAdmin(cfg)
	if err != nil {
		return err
	}
	defer admin.Close()
	corrected, err := admin.CorrectTopics(ctx)
	if wrong, ok := errors.AsType[*commitlog.SettingsError](err); ok && wrong.Missing() != "" {
		k.r.say("log   the topic %s is missing: see docs/runbooks/log-lost.md", wrong.Missing())
		return nil
	}
	if err != nil {
		return logError("topics", err)
	}
	for _, s := range corrected {
		k.r.say("log   corrected %s of the topic %s from %s to %s", s.Name, s.Topic, s.Found, s.Wanted)
	}
	return nil
}

// Upgrade raises Kafka's metadata.version as far as all brokers support it. It refuses a Kafka that others may use.
func (k OwnKafka) Upgrade(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, DefaultTimeout)
	defer cancel()
	admin, err := k.r.kafkaAdmin()
	if err != nil {
		return err
	}
	defer admin.Close()
	id, err := admin.KafkaID(ctx)
	if err != nil {
		return logError("Kafka", err)
	}
	if id != k.ID() {
		return conflict("Kafka", "was not set up from this cluster's bundles, so nothing was changed: upgrade it with its own tools")
	}
	if err := admin.AwaitInSync(ctx); err != nil {
		return logError("Kafka", err)
	}
	from, to, err := admin.RaiseMetadataVersion(ctx)
	switch {
	case err != nil:
		return logError("Kafka", err)
	case from == to:
		k.r.say("log   Kafka's metadata.version is %d, the highest that all brokers support", to)
	default:
		k.r.say("log   raised Kafka's metadata.version from %d to %d", from, to)
	}
	return nil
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

// allowNodes repairs the ACLs of a Kafka that was formatted for this cluster. It leaves any other Kafka alone.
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
	created, deleted, err := admin.RepairACLs(ctx, nodePrincipal, keeperPrincipal, anyPrincipal)
	if len(created) > 0 {
		say("log   ACLs let the nodes read and write the topics %s.*, and delete old records", t.topics())
	}
	for _, acl := range deleted {
		say("log   deleted the ACL %s", acl)
	}
	return logError("ACLs", err)
}
