package commitlog

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/dsvault/dsv/internal/base/hook"
	"github.com/dsvault/dsv/internal/base/lists"
)

// Init creates the two topics of a cluster if they are missing, and corrects the settings of those that exist. It never
// changes the number of partitions or the replication factor. It is idempotent, and retries until ctx ends. Of cfg it
// uses only Brokers, TLS, Dial, Login, Managed, Cluster, Generation, Partitions, Keep and Logger.
//
// With three brokers or more, a topic gets replication 3, min.insync.replicas 2 and no unclean elections. With one
// broker it gets replication 1. Init refuses two brokers, or one where cfg names more, because they cannot hold a log
// that survives the loss of a broker.
//
// It fails with an error for an incomplete Config, ErrUnreachable, ErrRefused, ErrUnfit, a *FixedError for settings that the
// service does not let it change, a *SettingsError for anything else that it could not correct, or the brokers' error.
// If the topics are already correct, it needs no more rights than a Log.
func Init(ctx context.Context, cfg Config) error {
	if err := cfg.validateTopics(); err != nil {
		return err
	}
	cl, err := newClient(cfg)
	if err != nil {
		return err
	}
	defer cl.Close()
	adm := kadm.NewClient(cl)
	// A topic keeps the replication that it is made with. So while a cluster of several brokers
	// starts, Init waits for them.
	started := func(st *topicState) bool {
		return len(st.missing) == 0 || len(st.brokers) >= min(len(cfg.Brokers), replicas)
	}
	st, err := inspectUntil(ctx, cl, cfg, started)
	if err != nil {
		return err
	}
	if n := len(st.brokers); n == 2 || !started(st) {
		return fmt.Errorf("commitlog: the Kafka cluster has %d of its brokers in reach: a log needs at least %d, or a cluster of one", n, replicas)
	}
	if err := st.requests.requireEpochs(); err != nil {
		return err
	}
	for _, topic := range st.missing {
		if err := st.requests.require("the topic "+topic+" must be created with the service's own tools", kmsg.CreateTopics); err != nil {
			return err
		}
		if err := create(ctx, adm, cfg, topic, len(st.brokers) > 1); err != nil {
			return err
		}
	}
	if err := correctTopics(ctx, cl, cfg, st); err != nil {
		return err
	}
	fitSegments(ctx, adm, cfg, st)
	return nil
}

// CorrectTopics corrects the settings of the two topics as Init does, and returns those that were wrong. It creates
// no topic: a missing one is a *SettingsError.
func (a *Admin) CorrectTopics(ctx context.Context) ([]Setting, error) {
	st, err := inspectUntil(ctx, a.client, a.cfg, func(*topicState) bool { return true })
	if err != nil {
		return nil, err
	}
	fitSegments(ctx, kadm.NewClient(a.client), a.cfg, st)
	if len(st.missing) > 0 || len(st.unmet) == 0 {
		return nil, st.err()
	}
	return st.wrong, correctTopics(ctx, a.client, a.cfg, st)
}

// correctTopics sets what st has found unmet, and waits until all brokers report both topics as right.
func correctTopics(ctx context.Context, cl *kgo.Client, cfg Config, st *topicState) error {
	if len(st.unmet) > 0 && st.requests.lacks(kmsg.IncrementalAlterConfigs) {
		return stillUnmet(cfg, st)
	}
	adm := kadm.NewClient(cl)
	settled := time.Now() // A new topic has its settings from the start.
	for _, topic := range cfg.Topics() {
		changed, err := correct(ctx, adm, cfg, topic, st.unmet[topic])
		if errors.Is(err, kerr.TopicAuthorizationFailed) {
			return fmt.Errorf("%w; %w", st.err(), notAllowed("AlterConfigs on topic "+topic))
		}
		if err != nil {
			return err
		}
		if changed {
			settled = time.Now().Add(settleTime)
		}
	}
	// Every broker must report the requested settings, since a Log may query any of them. What Init cannot set is
	// reported at once.
	st, err := inspectUntil(ctx, cl, cfg, func(st *topicState) bool {
		final := len(st.unmet) == 0 || !time.Now().Before(settled)
		return len(st.missing) == 0 && final && knownToAll(ctx, cl, cfg, st)
	})
	if err != nil {
		return err
	}
	if len(st.unmet) > 0 {
		return stillUnmet(cfg, st)
	}
	return st.err()
}

// settleTime is how long brokers may take to report a change of a setting that they have accepted.
const settleTime = 5 * time.Second

// knownToAll reports whether every broker that answers knows both topics and a
// leader of each of their partitions.
func knownToAll(ctx context.Context, cl *kgo.Client, cfg Config, st *topicState) bool {
	for _, b := range st.brokers {
		req := kmsg.NewPtrMetadataRequest()
		req.Topics = lists.Map(cfg.Topics(), func(name string) kmsg.MetadataRequestTopic { return kmsg.MetadataRequestTopic{Topic: &name} })
		resp, err := cl.Broker(int(b.NodeID)).Request(ctx, req)
		if err != nil {
			continue
		}
		for _, t := range resp.(*kmsg.MetadataResponse).Topics {
			if t.ErrorCode != 0 || slices.ContainsFunc(t.Partitions, func(p kmsg.MetadataResponseTopicPartition) bool { return p.Leader < 0 }) {
				return false
			}
		}
	}
	return true
}

func create(ctx context.Context, adm *kadm.Client, cfg Config, topic string, replicated bool) error {
	ws := slices.DeleteFunc(wantedSettings(replicated), cfg.isManaged)
	parts, reps := int32(cfg.partitionsOf(topic)), int16(1)
	if replicated {
		reps = replicas
	}
	if hook.FailPoint(hook.TopicChange) {
		return hook.ErrDropped
	}
	resp, err := adm.CreateTopic(ctx, parts, reps, valuesOf(ws), topic)
	switch {
	case err == nil, errors.Is(err, kerr.TopicAlreadyExists):
		return nil
	case errors.Is(err, kerr.TopicAuthorizationFailed):
		return notAllowed("Create on topic " + topic)
	case refusesSetting(err):
		dryRun := func(ws ...requirement) kadm.CreateTopicResponse {
			resps, _ := adm.ValidateCreateTopics(ctx, parts, reps, valuesOf(ws), topic) // No answer counts as no refusal.
			return resps[topic]
		}
		if err := findRefused(cfg, ws, dryRun); err != nil {
			return err
		}
	}
	return fmt.Errorf("commitlog: create topic %s with %d partitions: %w %s", topic, parts, err, resp.ErrMessage)
}

func valuesOf(ws []requirement) map[string]*string {
	values := map[string]*string{}
	for _, w := range ws {
		values[w.name] = &w.value
	}
	return values
}

// correct sets what is unmet and not left to the service, and reports whether the brokers have accepted any of it.
// Each setting has a request of its own, so that one which the service refuses does not hold up the others.
func correct(ctx context.Context, adm *kadm.Client, cfg Config, topic string, all []unmet) (changed bool, _ error) {
	for _, u := range all {
		if cfg.isManaged(u.requirement) {
			continue
		}
		if hook.FailPoint(hook.TopicChange) {
			return false, hook.ErrDropped
		}
		alter := []kadm.AlterConfig{{Op: kadm.SetConfig, Name: u.name, Value: &u.value}}
		resps, err := adm.AlterTopicConfigs(ctx, alter, topic)
		resp, _ := resps.On(topic, nil) // if there is none, Init finds the settings still wrong
		switch err := cmp.Or(err, resp.Err); {
		case err == nil:
			changed = true
		case !refusesSetting(err):
			return false, fmt.Errorf("commitlog: correct topic %s: %w %s", topic, err, resp.ErrMessage)
		}
	}
	return changed, nil
}
