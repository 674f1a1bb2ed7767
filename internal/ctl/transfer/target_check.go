package transfer

import (
	"context"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/client"
	"github.com/dsvault/dsv/internal/base/lists"
	"github.com/dsvault/dsv/internal/ctl/output"
	"github.com/dsvault/dsv/internal/ctl/preflight"
)

// pendingWrite is a secret that a transfer is about to write.
type pendingWrite struct {
	from dsv.Namespace // It is zero unless the source is a cluster.
	to   dsv.Path

	vacated string // see migrate.Vacated
}

// targetCheck has the rules for the target that all imports, copies and moves share. Each of them calls validate for
// all its secrets before it sends a value, and shows the warnings for those that it will write.
type targetCheck struct {
	source, target preflight.Protection

	// staysPurged reports whether a name was purged or moved at the target, and must not come back.
	// It is nil for a transfer that may create such names again.
	staysPurged func(dsv.Path) bool
}

// newTargetCheck returns the check for secrets that come from the client's own cluster, or from no cluster.
func newTargetCheck(ctx context.Context, c *client.Client) (targetCheck, error) {
	view, err := preflight.FetchProtection(ctx, c)
	return targetCheck{source: view, target: view}, err
}

// validate returns the error for the first secret that must not be written. The error for a purged name has CodeDestroyed.
func (c targetCheck) validate(all ...pendingWrite) error {
	for _, a := range all {
		if err := c.checkProtection(a); err != nil {
			return err
		}
		if c.staysPurged != nil && c.staysPurged(a.to) {
			return dsv.E(dsv.KindConflict, dsv.CodeDestroyed, a.to.String()+" was purged or moved here")
		}
	}
	return nil
}

func (c targetCheck) checkProtection(a pendingWrite) error {
	if a.from.IsZero() {
		return c.target.CheckWrite(a.to.NS)
	}
	return c.source.CheckCopy(a.from, c.target, a.to.NS)
}

// warnings returns what the user must know before secrets of one source are written.
func (c targetCheck) warnings(all []pendingWrite) []string {
	entering := lists.Count(all, c.entersProtection)
	if entering == 0 {
		return nil
	}
	advice := "Nodes have seen the values: replace them afterwards"
	if all[0].from.IsZero() {
		advice = "If a node or another server has seen the values, replace them afterwards"
	}
	return []string{output.Pluralize(entering, "secret") + " will be protected, and out of reach of ordinary tokens and Vault's clients. " + advice}
}

// warn shows the warnings as notes, and names each secret that comes back after a purge or a move.
func (c targetCheck) warn(note output.NoteFunc, all []pendingWrite) {
	for _, a := range all {
		if a.vacated != "" {
			note("WARNING: %s %s, and this creates it again", a.to, a.vacated)
		}
	}
	for _, warning := range c.warnings(all) {
		note("WARNING: %s", warning)
	}
}

func (c targetCheck) entersProtection(a pendingWrite) bool {
	wasProtected := !a.from.IsZero() && c.source.Protects(a.from)
	return c.target.Protects(a.to.NS) && !wasProtected
}
