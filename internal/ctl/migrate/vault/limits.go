package vault

import (
	"cmp"
	"context"
	"encoding/json"
	"math"
	"time"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/ctl/migrate"
)

// defaultMaxVersions is how many versions Vault keeps if neither an entry nor its mount sets a number.
const defaultMaxVersions = 10

// vaultLimits are the limits of an entry or of a mount.
type vaultLimits struct {
	MaxVersions int64    `json:"max_versions"`
	CASRequired bool     `json:"cas_required"`
	DeleteAfter duration `json:"delete_version_after"` // a negative value on the mount disables that of each entry
}

// duration is a time.Duration in the form that Vault prints, like 1h0m0s.
type duration time.Duration

func (d *duration) UnmarshalText(text []byte) error {
	parsed, err := time.ParseDuration(cmp.Or(string(text), "0s"))
	*d = duration(parsed)
	return err
}

// readLimits reads the limits of the mount. If the token may not, they stay unknown, and refusal says why.
func (kv *vaultKV) readLimits(ctx context.Context) (refusal, _ error) {
	route := kv.mount + "config"
	answer, err := kv.vault.get(ctx, route, nil)
	if kind := dsv.KindOf(err); kind == dsv.KindDenied || kind == dsv.KindNotFound {
		return err, nil
	}
	if err != nil {
		return nil, err
	}
	kv.limits = &vaultLimits{}
	if !answer.notFound() && json.Unmarshal(answer.Data, kv.limits) != nil {
		return nil, vaultError("Vault's answer for " + route + " has no limits")
	}
	return nil, nil
}

// applyLimits sets in h the effective limits of an entry, from its own and the mount's. mount is nil if it is unknown.
func applyLimits(h *migrate.History, own vaultLimits, mount *vaultLimits) {
	known := *cmp.Or(mount, &vaultLimits{})
	ttl := cmp.Or(own.DeleteAfter, known.DeleteAfter)
	if known.DeleteAfter != 0 {
		ttl = min(ttl, known.DeleteAfter)
	}
	h.Limits = dsv.Limits{
		CASRequired: own.CASRequired || known.CASRequired,
		TTLSeconds:  max(int64(math.Ceil(time.Duration(ttl).Seconds())), 0),
	}
	if mount == nil {
		return
	}
	h.Limits.MaxVersions = max(own.MaxVersions, mount.MaxVersions)
	h.MaxOfMount = own.MaxVersions == 0
	h.VersionsKept = h.Limits.MaxVersions
	if h.VersionsKept == 0 && len(h.Versions) <= defaultMaxVersions { // A source that keeps more versions has no such default.
		h.VersionsKept = defaultMaxVersions
	}
}
