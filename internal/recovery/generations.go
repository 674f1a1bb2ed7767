package recovery

import (
	"cmp"
	"context"
	"errors"
	"fmt"

	"github.com/dsvault/dsv/internal/access/auth"
	"github.com/dsvault/dsv/internal/commitlog"
	"github.com/dsvault/dsv/internal/meta"
	"github.com/dsvault/dsv/internal/meta/metapb"
)

// NewestGeneration returns the newest complete generation of the log after cfg.Generation, or cfg.Generation if there
// is none. It ignores a generation that does not continue from known, the newest CONFIG that the caller has. It takes
// as long as reading the control topics takes, and fails if Kafka stops answering.
func NewestGeneration(ctx context.Context, cfg commitlog.Config, known meta.Config) (int, error) {
	kafkaCtx, cancel := context.WithTimeout(ctx, kafkaTimeout)
	defer cancel()
	later, err := commitlog.Generations(kafkaCtx, cfg)
	if err != nil {
		return cfg.Generation, err
	}
	for _, generation := range later {
		next := cfg
		next.Generation = generation
		topic, err := readControl(ctx, next, known)
		switch {
		case errors.Is(err, errForeign), lacksTopic(err), isUnused(err):
			continue
		case err != nil:
			return cfg.Generation, fmt.Errorf("generation %d of the log: %w", generation, err)
		case topic.complete && topic.active.Epoch >= known.Epoch: // An older log may end before a key was replaced.
			return generation, nil
		}
	}
	return cfg.Generation, nil
}

// CountPartitions returns the number of partitions that the cluster's signed CONFIG names. All generations of the log
// have the same. It ignores cfg.Partitions and cfg.Generation.
func CountPartitions(ctx context.Context, cfg commitlog.Config) (int, error) {
	cfg.Generation = 0
	cfg.Partitions = 1 // A topic may have more.
	kafkaCtx, cancel := context.WithTimeout(ctx, kafkaTimeout)
	defer cancel()
	later, err := commitlog.Generations(kafkaCtx, cfg)
	if err != nil {
		return 0, err
	}
	var failure error
	for _, generation := range append(later, 0) {
		cfg.Generation = generation
		topic, err := readControl(ctx, cfg, meta.Config{})
		if topic.active.Epoch > 0 {
			return topic.active.Partitions, nil
		}
		failure = cmp.Or(failure, err)
	}
	return 0, cmp.Or(failure, errNoConfig)
}

var errNoConfig = errors.New("the log has no CONFIG of this cluster: " +
	"run dsvctl init for a new cluster, or check cluster.id and keys.log")

// lacksTopic reports whether err is about a generation that has only one of its two topics. No node can follow such a
// log.
func lacksTopic(err error) bool {
	settings, ok := errors.AsType[*commitlog.SettingsError](err)
	return ok && settings.Missing() != ""
}

// isUnused reports whether err is about a generation whose topics have wrong settings, and no records.
func isUnused(err error) bool {
	settings, ok := errors.AsType[*commitlog.SettingsError](err)
	return ok && settings.Unused
}

var errForeign = errors.New("the new log is signed by operator keys that do not count here")

// controlTopic is what the control topic of a generation says.
type controlTopic struct {
	active meta.Config // the newest CONFIG; zero if the topic has lost its first records
	first  meta.Config // the CONFIG with which the generation begins; zero for generation 0
	// complete means that the topic has first, then the FilledSetting, and then all chunks of its snapshot. A topic
	// that was trimmed, or abandoned before the end of its snapshot, is not complete.
	complete bool
	claims   []*auth.Setting // not verified
}

// claimants returns how many tools have claimed the generation with one of the operators' keys.
func (c *controlTopic) claimants(operators [][]byte, clusterID string) int {
	tools := map[string]bool{}
	for _, s := range c.claims {
		if auth.VerifySettingAny(operators, clusterID, s) {
			tools[string(s.GetValue())] = true
		}
	}
	return len(tools)
}

// readControl reads the control topic of cfg.Generation. It fails with errForeign if the topic's CONFIGs contradict
// known; it still returns what it has read then.
func readControl(ctx context.Context, cfg commitlog.Config, known meta.Config) (controlTopic, error) {
	kafkaCtx, cancel := context.WithTimeout(ctx, kafkaTimeout)
	defer cancel()
	l, err := commitlog.Open(kafkaCtx, cfg)
	if err != nil {
		return controlTopic{}, err
	}
	defer func() { _ = l.Close() }()
	spans, err := l.AwaitSpans(kafkaCtx, commitlog.Control)
	if err != nil || spans[0].End == spans[0].Begin {
		return controlTopic{}, err
	}
	span := spans[0]

	r := controlReader{
		chain:  meta.Chain{ClusterID: cfg.ClusterID, Generation: cfg.Generation, Known: known},
		keyID:  logKeyID(cfg.Key),
		intact: span.Begin == l.FirstOffset(), // Nodes never trim this topic, but somebody else can.
	}
	err = Read(ctx, l, 2*kafkaTimeout, func(rec commitlog.Record, m *metapb.Record) (bool, error) {
		if rec.Partition != commitlog.Control {
			return false, nil
		}
		abandoned := r.add(m)
		return abandoned || rec.Offset+1 >= span.End, nil
	})

	topic := r.topic
	_, configs := r.chain.Newest()
	switch {
	case err == nil && uint64(len(configs)) >= known.Epoch && !meta.Includes(configs, known):
		err = errForeign
	case topic.complete && topic.active.Partitions != cfg.Partitions:
		err = fmt.Errorf("log.partitions is %d, and the cluster has %d: correct the file, and start again",
			cfg.Partitions, topic.active.Partitions)
	}
	if span.Begin > l.FirstOffset() { // A replaced key may have written what is left, so that must not be used to verify a snapshot.
		topic.active = meta.Config{}
	}
	return topic, cmp.Or(err, r.chain.TooOld)
}

// controlReader builds a controlTopic from the records of the topic, in order.
type controlReader struct {
	chain  meta.Chain
	keyID  []byte // see logKeyID
	intact bool   // the topic still has its first record

	topic     controlTopic
	filled    bool   // the FilledSetting has been read
	nextChunk []byte // the checksum that the next chunk of the snapshot must have
}

// add takes the next record. It reports whether the generation turns out to be abandoned.
func (r *controlReader) add(m *metapb.Record) (abandoned bool) {
	topic := &r.topic
	if !topic.complete && isClaim(m.GetSetting(), r.chain.Generation, r.keyID) {
		topic.claims = append(topic.claims, m.GetSetting())
	}
	if m.GetConfig() != nil && r.chain.Add(m.GetConfig()) {
		topic.active, _ = r.chain.Newest()
		if topic.active.Starts != nil && topic.active.Generation == r.chain.Generation {
			topic.first = topic.active
		}
	}
	if !r.filled && isFilled(m.GetSetting(), topic.first, r.keyID) {
		r.filled = true
		r.nextChunk = topic.first.Starts[topic.first.Partitions].Sum[:]
	}

	rest, ok := meta.VerifyChunk(m.GetChunk(), r.nextChunk)
	if !ok {
		return false
	}
	r.nextChunk = rest
	if len(rest) > 0 {
		return false
	}
	if topic.claimants(topic.first.Operators, r.chain.ClusterID) > 1 {
		return true
	}
	topic.complete = r.intact
	return false
}
