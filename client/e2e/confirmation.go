package e2e

import (
	"bytes"
	"log/slog"
	"slices"

	"github.com/dsvault/dsv/client"
	"github.com/dsvault/dsv/internal/meta"
)

// report passes a CONFIG that k members have confirmed to Config.Confirmed, or else logs its warning.
func (v *configDiscovery) report(active meta.Config) {
	pinned := v.s.pinned
	c := client.Confirmation{Protected: slices.Clone(active.Protected)}
	for fingerprint, conf := range v.reported {
		if conf.Sum == active.Sum {
			c.Fingerprint = fingerprint
		}
	}
	for _, name := range pinned.Members {
		if !bytes.Equal(pinned.KeyOf(name), active.KeyOf(name)) {
			c.Gone = append(c.Gone, name)
		}
	}
	c.MembersChanged = len(c.Gone) > 0 || len(active.Members) != len(pinned.Members)
	c.Spare = max(0, len(pinned.Members)-len(c.Gone)-pinned.Q.K)
	if v.s.cfg.Confirmed != nil {
		v.s.cfg.Confirmed(c)
	} else if warning := c.Warning(); warning != "" {
		slog.Warn("dsv: " + warning)
	}
}
