package recovery

import (
	"context"
	"crypto/ed25519"
	"errors"
	"slices"
	"time"

	"github.com/dsvault/dsv/internal/commitlog"
	"github.com/dsvault/dsv/internal/meta"
)

// ErrConcurrentRebuild means that two tools rebuild the log at the same time.
var ErrConcurrentRebuild = errors.New("somebody else is rebuilding the log at the same time: " +
	"agree on who goes on, then run this again")

// MaxGenerationsAhead is how far a generation may be ahead of the newest one that the operator has signed. Generation
// numbers are limited, so an invented number or topic name must not use them up.
const MaxGenerationsAhead = 100

// createTimeout bounds the creation of topics, which would otherwise wait for brokers that are off.
const createTimeout = time.Minute

// BeginGeneration creates and claims a new generation of the log, above both cfg.Generation and used. It returns the
// open log, which the caller must close, and its generation. conf is the newest CONFIG, and key is an operator key in
// it.
//
// BeginGeneration abandons all other incomplete generations for good. The tool that began one has either stopped, or
// finds out when it finishes (see NewestGeneration). So nodes never follow two different rebuilt logs.
func BeginGeneration(
	ctx context.Context, cfg commitlog.Config, conf meta.Config, key ed25519.PrivateKey, used int,
) (*commitlog.Log, int, error) {
	c := claimant{current: cfg, conf: conf, key: key, used: used}
	generation, err := c.abandonOthers(ctx, 0)
	if err != nil {
		return nil, 0, err
	}
	next := c.clientFor(generation)
	createCtx, cancel := context.WithTimeout(ctx, createTimeout)
	defer cancel()
	if err := commitlog.Init(createCtx, next); err != nil {
		return nil, 0, err
	}
	l, err := commitlog.Open(ctx, next)
	if err != nil {
		return nil, 0, err
	}
	if err := c.claimAlone(ctx, l, next); err != nil {
		_ = l.Close()
		return nil, 0, err
	}
	return l, generation, nil
}

// claimant is one tool's attempt to get a generation of the log for itself. It has the arguments of BeginGeneration.
type claimant struct {
	current commitlog.Config
	conf    meta.Config
	key     ed25519.PrivateKey
	used    int
}

func (c claimant) clientFor(generation int) commitlog.Config {
	cfg := c.current
	cfg.Generation = generation
	return cfg
}

// lastUsed returns the highest generation that must not be taken again.
func (c claimant) lastUsed() int { return max(c.current.Generation, c.used) }

// claimAlone claims the generation that l has open, and fails with ErrConcurrentRebuild if another tool is at work too.
func (c claimant) claimAlone(ctx context.Context, l *commitlog.Log, cfg commitlog.Config) error {
	if err := claim(ctx, l, cfg, c.key); err != nil {
		return err
	}
	topic, err := readControl(ctx, cfg, c.conf)
	if err != nil && !errors.Is(err, errForeign) { // Anybody may have copied a foreign CONFIG into the topic.
		return err
	}
	if topic.claimants(c.conf.Operators, cfg.ClusterID) > 1 {
		return ErrConcurrentRebuild
	}
	// Another tool may have taken another generation meanwhile. Each claims its own before it checks the others, so at
	// least one of the two sees the other.
	_, err = c.abandonOthers(ctx, cfg.Generation)
	return err
}

// abandonOthers abandons all later generations, except for own and those that are unused. It returns a generation
// that is free, or ErrConcurrentRebuild if a later one is complete.
func (c claimant) abandonOthers(ctx context.Context, own int) (free int, err error) {
	later, err := commitlog.Generations(ctx, c.current)
	if err != nil {
		return 0, err
	}
	for _, generation := range later {
		topic, err := readControl(ctx, c.clientFor(generation), c.conf)
		if generation == own || lacksTopic(err) {
			continue
		}
		if err != nil && !errors.Is(err, errForeign) {
			return 0, err
		}
		unused, err := c.abandonIfUsed(ctx, generation, topic)
		if err != nil {
			return 0, err
		}
		if unused {
			free = generation
		}
	}

	newest, err := NewestGeneration(ctx, c.current, c.conf)
	if err != nil {
		return 0, err
	}
	if newest != c.current.Generation {
		return 0, ErrConcurrentRebuild
	}
	if free == 0 {
		free = c.lastUsed() + 1
		for slices.Contains(later, free) {
			free++
		}
	}
	return free, nil
}

// abandonIfUsed abandons a generation by appending a claim to it, unless this tool can use that generation. It can if
// Kafka's administrator has created the topics in advance, and nobody has written to them.
func (c claimant) abandonIfUsed(ctx context.Context, generation int, topic controlTopic) (unused bool, err error) {
	cfg := c.clientFor(generation)
	l, err := commitlog.Open(ctx, cfg)
	if err != nil {
		return false, err
	}
	defer func() { _ = l.Close() }()
	spans, err := l.Spans(ctx, l.Partitions()[:cfg.Partitions]...) // Others may write into the control topic.
	if err != nil {
		return false, err
	}
	empty := !slices.ContainsFunc(spans, func(s commitlog.Span) bool { return s.End != l.FirstOffset() })
	inRange := generation > c.used && generation <= c.lastUsed()+MaxGenerationsAhead
	if empty && inRange && topic.claimants(c.conf.Operators, cfg.ClusterID) == 0 {
		return true, nil
	}
	return false, claim(ctx, l, cfg, c.key)
}
