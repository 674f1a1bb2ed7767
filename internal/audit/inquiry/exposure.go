package inquiry

import (
	"cmp"
	"context"
	"crypto/sha256"
	"slices"
	"strings"
	"time"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/base/lists"
	"github.com/dsvault/dsv/internal/base/valuepart"
)

// MayBeCurrent is also true for a version that an undelete would make current, and for one of unknown state.
func MayBeCurrent(use dsv.AuditUse) bool {
	return use.State != dsv.VersionPast && use.State != dsv.VersionDestroyed
}

// Leak is what one caller has exposed.
type Leak struct {
	Caller   Caller            `json:"caller"`
	Exposed  []Exposed         `json:"exposed"`
	Coverage dsv.AuditCoverage `json:"coverage"`
}

// Exposed is a version that a caller has read or written. A newer version may have its value, so it counts as replaced
// only after a comparison.
type Exposed struct {
	dsv.AuditUse
	MayBeCurrent bool `json:"may_be_current"`

	// These are set by [Exposed.Compare].
	Replaced bool     `json:"replaced,omitempty"` // The live version has no part of its value.
	Live     uint64   `json:"live,omitempty"`     // the version that it was compared with
	Kept     []string `json:"kept,omitempty"`     // the parts of the live version that it has too; "" is the whole value
	Unread   string   `json:"unread,omitempty"`   // why it could not be compared
}

// Leaks returns a Leak for each caller that has an id or a name, also in other capitals.
func Leaks(ctx context.Context, c Cluster, idOrName string, since time.Time) ([]Leak, error) {
	leaks := []Leak{}
	for _, spelling := range append([]string{idOrName}, OtherCapitals(idOrName, CallerNames(ctx, c))...) {
		found, err := c.AuditReads(ctx, dsv.AuditFilter{Caller: spelling, Since: since}, dsv.AuditByExposure)
		if err != nil {
			return nil, err
		}
		callers, err := Identify(ctx, c, spelling, found.Reads)
		if err != nil {
			return nil, err
		}
		for _, caller := range callers {
			leaks = append(leaks, Leak{caller, exposedBy(caller, callers, found.Reads), found.AuditCoverage})
		}
	}
	return leaks, nil
}

// exposedBy returns the uses that may be those of a caller. A count for a whole account may be that of any of all.
func exposedBy(caller Caller, all []Caller, uses []dsv.AuditUse) []Exposed {
	exposed := []Exposed{}
	for _, use := range uses {
		hasOwner := slices.ContainsFunc(all, func(c Caller) bool { return c.ID == use.Caller })
		if use.Caller == caller.ID || !hasOwner {
			exposed = append(exposed, Exposed{AuditUse: use, MayBeCurrent: MayBeCurrent(use)})
		}
	}
	return exposed
}

// Scanner reads values that are only compared. Version 0 is the live one.
type Scanner interface {
	Scan(ctx context.Context, path dsv.Path, version uint64) (dsv.Found, error)
}

// Compare finds out whether the live version of the secret still has the exposed value, or a field of it.
func (e *Exposed) Compare(ctx context.Context, s Scanner) {
	if e.MayBeCurrent {
		return
	}
	namespace, key, _ := strings.Cut(cmp.Or(e.MovedTo, e.Namespace+":"+e.Key), ":")
	path, err := dsv.ParsePath(namespace, key)
	if err != nil || e.State == dsv.VersionDestroyed || e.Version == 0 {
		e.Unread = "it was destroyed or purged, so a copy of it cannot be recognized"
		return
	}
	old, err := s.Scan(ctx, path, e.Version)
	if err != nil {
		e.Unread = dsv.AsError(err).Problem("").Detail
		return
	}
	defer old.Value.Wipe()
	live, err := s.Scan(ctx, path, 0)
	if err != nil {
		e.Unread = dsv.AsError(err).Problem("").Detail
		return
	}
	defer live.Value.Wipe()
	e.Live = live.Version
	e.Kept = keptParts(old.Value, live.Value)
	e.Replaced = len(e.Kept) == 0
}

// keptParts names the parts of live that old has too. If that is all of it, it names nothing else.
func keptParts(old, live dsv.Secret) []string {
	exposed := map[[sha256.Size]byte]bool{}
	for _, part := range valuepart.Split(old) {
		exposed[sha256.Sum256(part.Text.Reveal())] = true
	}
	kept := lists.FilterMap(valuepart.Split(live), func(part valuepart.Part) (string, bool) {
		return strings.TrimLeft(part.Name(""), "# "), exposed[sha256.Sum256(part.Text.Reveal())]
	})
	if slices.Contains(kept, "") {
		return []string{""}
	}
	return slices.Compact(kept)
}
