package config

import (
	"fmt"

	"github.com/dsvault/dsv"
)

// retiredKeys have no effect. A stored file may still have them, and its node must start.
var retiredKeys = []string{"api.advertise", "peer.advertise", "gossip.advertise", "gossip.join", "repair.deadline", "repair.scan_rate"}

// acceptRetired adds a warning for each setting of the decoded text that the node no longer follows. It runs before
// check, because it may adjust a value.
func (c *Config) acceptRetired(f *Faults) {
	for _, key := range retiredKeys {
		if f.Given(key) {
			c.warn("%s has no effect any more. Remove the key", key)
		}
	}
	if staged := c.Limits.StagedBytes; staged >= dsv.MaxBatchBytes && staged < minStagedBytes {
		c.Limits.StagedBytes = minStagedBytes
		c.warn("limits.staged_bytes is %s, but the node uses %s, the room for two batches. Raise it to at least that",
			staged, minStagedBytes)
	}
}

func (c *Config) warn(format string, a ...any) {
	c.Warnings = append(c.Warnings, fmt.Sprintf(format, a...))
}
