package commitlog

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/base/sleep"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
)

const (
	replicas      = 3       // with three brokers or more
	minISR        = 2       // likewise
	maxBatchBytes = 1000012 // of one produced batch; Kafka's default limit is a little above
	retryInterval = 250 * time.Millisecond
)

// topicState is what the brokers report about the two topics.
type topicState struct {
	brokers kadm.BrokerDetails
	ids     map[string][16]byte
	wrong   []Setting
	unmet   map[string][]unmet // those of wrong that are settings in Kafka's sense, by topic
	missing []string
	leaders map[dsv.Partition]int32 // as the metadata reports them

	replicas   []ReplicaSet
	reliances  []Reliance
	requests   knownRequests // only inspectUntil sets it
	segmentAge string        // segment.ms of the log topic
	embedded   bool          // the broker is a Broker
}

// inspect queries the brokers about both topics, and checks the response. It returns an error only if the query fails,
// or ErrRefused. What is wrong with the topics is in the result.
func inspect(ctx context.Context, adm *kadm.Client, cfg Config) (*topicState, error) {
	st := &topicState{ids: map[string][16]byte{}, unmet: map[string][]unmet{}, leaders: map[dsv.Partition]int32{}}
	var found, denied []string
	details := kadm.TopicDetails{}
	for _, name := range cfg.Topics() {
		md, err := adm.Metadata(kadm.WithAuthorizedOps(ctx), name)
		if errors.Is(err, kerr.TopicAuthorizationFailed) { // both rights are missing, since either would allow this query
			denied = append(denied, "Read and Write on topic "+name)
			continue
		}
		if err != nil {
			return nil, err
		}
		st.brokers = md.Brokers
		st.embedded = md.Cluster == embeddedClusterID
		t, ok := md.Topics[name]
		if !ok || errors.Is(t.Err, kerr.UnknownTopicOrPartition) {
			st.missing = append(st.missing, name)
			st.wrong = append(st.wrong, Setting{name, "the topic", "missing", "there: run `dsvctl init` first, or `dsvctl log rebuild` if the cluster has lived"})
			continue
		}
		if t.Err != nil {
			return nil, fmt.Errorf("topic %s: %w", name, t.Err)
		}
		if rights := missingRights(t.AuthorizedOperations); rights != "" {
			denied = append(denied, rights+" on topic "+name)
		}
		found = append(found, name)
		details[name] = t
		st.checkLayout(cfg, t)
	}
	if len(denied) > 0 {
		return nil, notAllowed(denied...)
	}
	if len(found) == 0 {
		return st, nil
	}
	rcs, err := adm.DescribeTopicConfigs(ctx, found...)
	if err != nil {
		return nil, err
	}
	for _, name := range found {
		rc, err := rcs.On(name, func(rc *kadm.ResourceConfig) error { return rc.Err })
		if err != nil {
			return nil, fmt.Errorf("settings of topic %s: %w", name, err)
		}
		st.checkSettings(cfg, name, rc.Configs, len(st.brokers) > 1 || replication(details[name]) > 1)
		if name == cfg.logTopic() {
			st.segmentAge = segmentAgeIn(rc.Configs)
		}
		st.addReplicas(cfg, details[name], rc.Configs)
	}
	return st, nil
}

// neededRights are the rights on both topics that every process of DSV needs.
var neededRights = []struct {
	op   kadm.ACLOperation
	name string
}{{kadm.OpRead, "Read"}, {kadm.OpWrite, "Write"}, {kadm.OpDescribeConfigs, "DescribeConfigs"}}

// missingRights lists the needed rights that this process does not have. Brokers before Kafka 2.3 do not report rights.
func missingRights(have []kadm.ACLOperation) string {
	var lacks []string
	for _, n := range neededRights {
		if len(have) > 0 && !slices.Contains(have, n.op) {
			lacks = append(lacks, n.name)
		}
	}
	return strings.Join(lacks, " and ")
}

// replication is the smallest number of replicas of any partition.
func replication(t kadm.TopicDetail) int {
	n := 0
	for _, p := range t.Partitions {
		if n == 0 || len(p.Replicas) < n {
			n = len(p.Replicas)
		}
	}
	return n
}

// checkLayout checks the number of partitions and replicas.
func (st *topicState) checkLayout(cfg Config, t kadm.TopicDetail) {
	st.ids[t.Topic] = t.ID
	for _, part := range t.Partitions {
		if p, ok := cfg.partition(t.Topic, part.Partition); ok {
			st.leaders[p] = part.Leader
		}
	}
	if n, want := len(t.Partitions), cfg.partitionsOf(t.Topic); n < want { // those that somebody has added stay empty
		st.wrong = append(st.wrong, Setting{t.Topic, "the number of partitions", strconv.Itoa(n), strconv.Itoa(want) +
			" (check log.partitions against cluster.yaml; if it is right, in a cluster that has lived, run dsvctl log rebuild --close)"})
	}
	if n := replication(t); len(st.brokers) > 1 && n < replicas {
		st.wrong = append(st.wrong, Setting{t.Topic, "the replication factor", strconv.Itoa(n), "at least " + strconv.Itoa(replicas) +
			" (no setting changes that: reassign the partitions with Kafka's tools)"})
	}
}

// err is nil if nothing is wrong.
func (st *topicState) err() error {
	if len(st.wrong) == 0 {
		return nil
	}
	return &SettingsError{Settings: st.wrong}
}

// Inspect checks once whether the topics still have the right settings. If not, it returns a *SettingsError. It
// returns ErrUnfit if a restart would fail. It also queries where the partitions begin, for LastBegin.
func (l *Log) Inspect(ctx context.Context) error {
	_, _ = l.listOffsets(ctx, earliest, l.cfg.all())
	st, err := inspect(ctx, l.adm, l.cfg)
	if err == nil {
		l.replicas.Store(st.replicas)
		l.reliances.Store(st.reliances)
		err = cmp.Or(st.err(), l.knownRequests().requireEpochs())
	}
	if wrong, ok := errors.AsType[*SettingsError](err); ok && wrong.Missing() == "" {
		l.configProblem.Store(err.Error() + "; dsvctl init with the directory of the cluster corrects settings")
	} else if errors.Is(err, ErrRefused) || errors.Is(err, ErrUnfit) {
		l.configProblem.Store(err.Error())
	} else if err == nil || ok {
		l.configProblem.Store("")
	}
	return err
}

// ConfigProblem returns why Connect would refuse the existing topics, as of the last Inspect that got a response, or ""
// if it would not.
func (l *Log) ConfigProblem() string {
	why, _ := l.configProblem.Load().(string)
	return why
}

// inspectWithRequests is inspect for a process that does not know the brokers yet.
func inspectWithRequests(ctx context.Context, cl *kgo.Client, cfg Config) (*topicState, error) {
	requests, err := queryRequests(ctx, cl)
	if err != nil {
		return nil, err
	}
	st, err := inspect(ctx, kadm.NewClient(cl), cfg)
	if err == nil {
		st.requests = requests
	}
	return st, err
}

// inspectUntil repeats inspect until done accepts the result, or the brokers refuse this process or are unfit.
func inspectUntil(ctx context.Context, cl *kgo.Client, cfg Config, done func(*topicState) bool) (*topicState, error) {
	var last error // the last error other than the end of ctx
	for {
		st, err := inspectWithRequests(ctx, cl, cfg)
		switch {
		case err == nil && done(st):
			return st, nil
		case errors.Is(err, kgo.ErrClientClosed):
			return nil, ErrClosed
		case errors.Is(err, ErrRefused), errors.Is(err, ErrUnfit):
			return nil, err
		case errors.Is(err, kerr.SaslAuthenticationFailed), errors.Is(err, kerr.UnsupportedSaslMechanism):
			return nil, fmt.Errorf("%w %s: %w", ErrRefused, cfg.Login, err)
		case errors.Is(err, errNoCredentials):
			return nil, fmt.Errorf("%w: %w", ErrUnreachable, err)
		case last == nil || ctx.Err() == nil:
			last = err
		}
		if sleep.For(ctx, retryInterval) {
			continue
		}
		if st != nil {
			return st, nil
		}
		return nil, fmt.Errorf("%w: %w (%w)", ErrUnreachable, last, ctx.Err())
	}
}
