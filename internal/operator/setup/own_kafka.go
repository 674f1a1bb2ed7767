package setup

import (
	"context"
	"errors"
	"io"

	"github.com/dsvault/dsv/internal/commitlog"
	"github.com/dsvault/dsv/internal/operator/failure"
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
	dir *Directory
}

// OwnKafka returns the Kafka of the bundles, which writes to out what it does.
func (d *Directory) OwnKafka(out io.Writer) OwnKafka {
	return OwnKafka{&Directory{Dir: d.Dir, Topology: d.Topology, Out: out, Dial: d.Dial, Logger: d.Logger}}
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
	p, err := k.dir.progress()
	switch {
	case err != nil:
		return InService, err
	case k.dir.IsRestoring(): // A restore also marks the log as complete, so that nobody writes first records.
		return Restoring, nil
	case p == complete:
		return InService, nil
	case p == configured:
		return PartialLog, nil
	}
	return NoLog, nil
}

// ID returns the id with which the brokers are formatted.
func (k OwnKafka) ID() string { return k.dir.Topology.kafkaID() }

// AwaitInSync is commitlog.Admin.AwaitInSync.
func (k OwnKafka) AwaitInSync(ctx context.Context, absent ...int32) error {
	cfg, err := k.dir.adminConfigWith(k.trustedFolder())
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

// trustedFolder returns the folder with a certificate that the brokers accept. If the operator's is from a later CA than
// theirs, as after the loss of the directory, they accept it only after the very restarts that wait for them.
func (k OwnKafka) trustedFolder() string {
	files := k.dir.Layout()
	ca, err := k.dir.loadCA()
	if err == nil && isSignedBy(ca.WithoutOthers(), files.Operator()) && !isSignedBy(ca.WithoutOthers(), files.Broker()) && isSignedBy(ca, files.Broker()) {
		return files.Broker()
	}
	return files.Operator()
}

// AllowNodes gives the nodes their ACLs, and takes away those that they and the keepers must not have.
func (k OwnKafka) AllowNodes(ctx context.Context) error {
	cfg, err := k.dir.adminConfig()
	if err != nil {
		return err
	}
	return k.dir.Topology.AllowNodes(ctx, cfg, k.dir.Printf)
}

// CorrectTopics corrects the settings of the newest log's topics. It creates none, since that would be an empty log.
func (k OwnKafka) CorrectTopics(ctx context.Context) error {
	cfg, _, err := k.dir.NewestLog(ctx)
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
		k.dir.Printf("log   the topic %s is missing: see docs/runbooks/log-lost.md", wrong.Missing())
		return nil
	}
	if err != nil {
		return failure.Log("topics", err)
	}
	for _, s := range corrected {
		k.dir.Printf("log   corrected %s of the topic %s from %s to %s", s.Name, s.Topic, s.Found, s.Wanted)
	}
	return nil
}

// Upgrade raises Kafka's metadata.version as far as all brokers support it. It refuses a Kafka that others may use.
func (k OwnKafka) Upgrade(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, DefaultTimeout)
	defer cancel()
	admin, err := k.dir.KafkaAdmin()
	if err != nil {
		return err
	}
	defer admin.Close()
	id, err := admin.KafkaID(ctx)
	if err != nil {
		return failure.Log("Kafka", err)
	}
	if id != k.ID() {
		return failure.Conflict("Kafka", "was not set up from this cluster's bundles, so nothing was changed: upgrade it with its own tools")
	}
	if err := admin.AwaitInSync(ctx); err != nil {
		return failure.Log("Kafka", err)
	}
	from, to, err := admin.RaiseMetadataVersion(ctx)
	switch {
	case err != nil:
		return failure.Log("Kafka", err)
	case from == to:
		k.dir.Printf("log   Kafka's metadata.version is %d, the highest that all brokers support", to)
	default:
		k.dir.Printf("log   raised Kafka's metadata.version from %d to %d", from, to)
	}
	return nil
}

// CreateLog creates the topics and the first tokens as Run does, and lifts the hold of the bundles.
func (k OwnKafka) CreateLog(ctx context.Context) error {
	if err := k.dir.lockDir(); err != nil {
		return err
	}
	defer k.dir.unlock()
	if err := k.dir.initLog(ctx); err != nil {
		return err
	}
	return k.dir.RefreshBundles()
}

// AllowNodes repairs the ACLs of a Kafka that was formatted for this cluster. It leaves any other Kafka alone.
func (t *Topology) AllowNodes(ctx context.Context, cfg commitlog.Config, printf func(string, ...any)) error {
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
		return failure.Log("ACLs", err)
	}
	created, deleted, err := admin.RepairACLs(ctx, nodePrincipal, keeperPrincipal, anyPrincipal)
	if len(created) > 0 {
		printf("log   ACLs let the nodes read and write the topics %s.*, delete old records, and watch the brokers' disks", t.TopicPrefix())
	}
	for _, acl := range deleted {
		printf("log   deleted the ACL %s", acl)
	}
	return failure.Log("ACLs", err)
}
