package vaultpolicy

import (
	"cmp"
	"fmt"
	"time"

	"github.com/dsvault/dsv/internal/access/auth"
	"github.com/dsvault/dsv/internal/ctl/policyfile"
)

// maxLoginSeconds is the highest max_ttl of a binding.
const maxLoginSeconds = 10 * 365 * 24 * 60 * 60

// lifetimes says how long the tokens of a login role last, in seconds. 0 is no limit.
type lifetimes struct {
	TTL            int64  `json:"token_ttl"`
	MaxTTL         int64  `json:"token_max_ttl"`
	ExplicitMaxTTL int64  `json:"token_explicit_max_ttl"`
	Period         int64  `json:"token_period"`
	TokenType      string `json:"token_type"`
}

// tuning has the values that are in effect for a mount, in seconds.
type tuning struct {
	TTL       int64  `json:"default_lease_ttl"`
	MaxTTL    int64  `json:"max_lease_ttl"`
	TokenType string `json:"token_type"`
}

// apply gives a binding lifetimes that are no longer than Vault's, and returns a note where they are shorter.
func (l lifetimes) apply(binding *policyfile.BindingSpec, mount tuning) (notes []string) {
	step := minLimit(cmp.Or(l.Period, l.TTL, mount.TTL), l.MaxTTL, l.ExplicitMaxTTL, mount.MaxTTL)
	if step > auth.MaxTTL {
		notes = append(notes, fmt.Sprintf("its clients must renew or log in again within %.0fh, where Vault gives %.0fh",
			auth.MaxTTL.Hours(), step.Hours()))
		step = auth.MaxTTL
	}
	switch {
	case l.isBatch(mount):
		binding.TTL = step
	case l.Period > 0:
		binding.Period = step
		if l.ExplicitMaxTTL > 0 {
			binding.MaxTTL = minLimit(l.ExplicitMaxTTL)
		}
	default:
		binding.TTL = step
		binding.MaxTTL = minLimit(l.MaxTTL, l.ExplicitMaxTTL, mount.MaxTTL)
	}
	return notes
}

// isBatch reports whether the tokens cannot be renewed.
func (l lifetimes) isBatch(mount tuning) bool {
	switch mount.TokenType {
	case "batch", "service":
		return mount.TokenType == "batch"
	case "default-batch":
		return l.TokenType != "service"
	}
	return l.TokenType == "batch"
}

// minLimit returns the lowest of the limits that are set, and at most maxLoginSeconds.
func minLimit(limits ...int64) time.Duration {
	seconds := int64(maxLoginSeconds)
	for _, limit := range limits {
		if limit > 0 {
			seconds = min(seconds, limit)
		}
	}
	return time.Duration(seconds) * time.Second
}
