package commitlog

import (
	"context"
	"errors"
	"fmt"
	"path"
	"slices"
	"strconv"
	"strings"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
)

// generationOf returns the generation of the log to which a topic belongs. It reports false for another cluster's topic.
func (c Config) generationOf(topic string) (int, bool) {
	c.Generation, _ = strconv.Atoi(strings.TrimPrefix(path.Ext(topic), ".")) // The first generation has no number.
	return c.Generation, c.Generation >= 0 && slices.Contains(c.Topics(), topic)
}

// Generations returns the generations of the log after cfg.Generation that have a control topic, the newest first. It
// does not retry. A generation may be incomplete, or have been created by somebody else.
func Generations(ctx context.Context, cfg Config) (found []int, err error) {
	admin, err := NewAdmin(cfg)
	if err != nil {
		return nil, err
	}
	defer admin.Close()
	topics, err := admin.Topics(ctx)
	for generation, names := range topics {
		later := cfg
		later.Generation = generation
		if generation > cfg.Generation && slices.Contains(names, later.controlTopic()) {
			found = append(found, generation)
		}
	}
	slices.SortFunc(found, func(a, b int) int { return b - a })
	return found, err
}

// Topics returns the cluster's topics that Kafka has, by generation. It does not retry.
func (a *Admin) Topics(ctx context.Context) (map[int][]string, error) {
	metadata, err := kadm.NewClient(a.client).Metadata(ctx)
	if err != nil {
		return nil, fmt.Errorf("%w: %w", ErrUnreachable, err)
	}
	topics := map[int][]string{}
	for _, name := range metadata.Topics.Names() {
		if generation, ours := a.cfg.generationOf(name); ours {
			topics[generation] = append(topics[generation], name)
		}
	}
	return topics, nil
}

// DeleteTopic deletes a topic with all its records. One that is gone already is no error.
func (a *Admin) DeleteTopic(ctx context.Context, topic string) error {
	_, err := kadm.NewClient(a.client).DeleteTopic(ctx, topic)
	switch {
	case errors.Is(err, kerr.UnknownTopicOrPartition):
		return nil
	case errors.Is(err, kerr.TopicAuthorizationFailed):
		return notAllowed("Delete on topic " + topic)
	}
	return err
}
