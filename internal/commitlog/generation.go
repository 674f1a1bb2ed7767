package commitlog

import (
	"context"
	"slices"
	"strconv"
	"strings"

	"github.com/twmb/franz-go/pkg/kadm"
)

// Generations returns the generations of the log after cfg.Generation that have topics, the newest
// first. It asks once. A generation may not be complete, or be made by others.
func Generations(ctx context.Context, cfg Config) (found []int, err error) {
	cl, err := newClient(cfg)
	if err != nil {
		return nil, err
	}
	defer cl.Close()
	md, err := kadm.NewClient(cl).Metadata(ctx) // of all topics
	for name := range md.Topics {
		g, _ := strconv.Atoi(strings.TrimPrefix(name, cfg.controlTopicOf(0)+"."))
		if g > cfg.Generation && cfg.controlTopicOf(g) == name {
			found = append(found, g)
		}
	}
	slices.Sort(found)
	slices.Reverse(found)
	return found, err
}

func (c Config) controlTopicOf(generation int) string {
	c.Generation = generation
	return c.controlTopic()
}
