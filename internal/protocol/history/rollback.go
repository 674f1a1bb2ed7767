package history

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/access/auth"
	"github.com/dsvault/dsv/internal/base/parse"
	"github.com/dsvault/dsv/internal/format"
	"github.com/dsvault/dsv/internal/meta"
	"github.com/dsvault/dsv/internal/protocol/attachment"
	"github.com/dsvault/dsv/internal/protocol/carried"
	"github.com/dsvault/dsv/internal/protocol/request"
)

// Secret is what a rollback must know of one name.
type Secret struct {
	Path     dsv.Path
	Versions []dsv.Version // ascending, as they appear now; at least those of meta.HistorySince
	Labels   dsv.Labels
	Limits   dsv.Limits // the effective ones
	Allows   func(auth.Verb) bool

	Importing bool      // an import has begun, and its last version has not arrived
	Synced    bool      // its newest change has a sync mark
	Amended   time.Time // the last change of its metadata, or the last amendment of a version

	// These say what became of a secret that was live under this name at the rollback's time, and has since been moved
	// or purged.
	Gone    dsv.Gone
	MovedTo string
}

// Rollback plans how to return a namespace to its state at the time At.
type Rollback struct {
	At, Now time.Time
	Level   format.Level // the format level that is active for the namespace
}

// Step returns what is to be done with a secret, and false if it is as it was.
func (r Rollback) Step(s Secret) (dsv.RollbackStep, bool) {
	step := dsv.RollbackStep{Key: s.Path.Key.String()}
	if !s.Allows(auth.History) { // Even the lack of a step would reveal when the secret has changed.
		return blocked(step, denial(auth.History)), true
	}
	var old, last dsv.Version
	for _, last = range s.Versions {
		if slices.ContainsFunc(last.Intervals, r.covers) && !last.ImportedAt.After(r.At) {
			old = last
		}
	}
	step.Version = old.Version
	if last.State == dsv.VersionCurrent {
		step.Current = last.Version
	}
	if step.Version == step.Current && s.Gone == "" && !s.Importing && !r.importEnded(s) && !r.importAmended(s, last) {
		return r.keptExpiry(step, s, last)
	}
	if detail := s.rotationConflict(); detail != "" {
		step.Action = dsv.StepSkip
		step.Reason = dsv.ObstacleRotated
		step.Detail = detail
		if _, isDeleted := DeletionOf(s.Path, s.Versions); isDeleted {
			step.Detail += ", and stays deleted until you undelete it"
		}
		return step, true
	}
	expiry := ExpiryAt(old, r.At, s.Amended)
	if expiry == ExpirySetLater {
		old.Expires = dsv.Time{}
	}
	planned := s.plan(step, old, last)
	// From that level on, a write of the same value would keep the properties of the last version.
	planned.Op.Force = planned.Op.HasValue() && r.Level.Has(format.Renew)
	planned.Detail = cmp.Or(s.limitWarning(*planned.Op, r.Now), expiry.Warning(planned.Op.Expires))
	for _, o := range []obstacle{r.identityObstacle(s), s.trimObstacle(old), valueObstacle(old, last, r.Now), s.writeObstacle(*planned.Op, last)} {
		if o.reason != "" {
			return blocked(step, o), true
		}
	}
	return planned, true
}

// keptExpiry returns a skipped step for a secret that has its old value, if an undelete may have set its expiry since.
// The history does not keep the earlier expiry, so no step can restore it.
func (r Rollback) keptExpiry(step dsv.RollbackStep, s Secret, last dsv.Version) (dsv.RollbackStep, bool) {
	if step.Current == 0 || ExpiryAt(last, r.At, s.Amended) == ExpiryAsItWas {
		return step, false
	}
	step.Action = dsv.StepSkip
	step.Reason = dsv.ObstacleExpiry
	step.Detail = "it has its old value, but keeps an expiry that may have been set since: " + last.Expires.UTC().Format(time.RFC3339)
	return step, true
}

func (r Rollback) covers(iv dsv.Interval) bool {
	return !iv.From.After(r.At) && (iv.To.IsZero() || iv.To.After(r.At))
}

func (r Rollback) importedSince(v dsv.Version) bool { return v.ImportedAt.After(r.At) }

// importEnded reports whether a later import may have replaced the version that was live at r.At, with a backdated time.
func (r Rollback) importEnded(s Secret) bool {
	return slices.IndexFunc(s.Versions, r.importedSince) > 0
}

// importAmended reports whether a later import may have deleted or undeleted the last version, with a backdated time.
func (r Rollback) importAmended(s Secret, last dsv.Version) bool {
	hasEnded := len(last.Intervals) > 1 || !lastInterval(last).To.IsZero()
	return s.Synced && s.Amended.After(r.At) && hasEnded && !r.importedSince(last)
}

// rotationConflict says why an old value of the secret would no longer match an external system, or returns "".
func (s Secret) rotationConflict() string {
	if renewer := s.Labels.Get(dsv.RenewedByLabel); renewer != "" {
		return "it is renewed by " + renewer
	}
	if secret, isRotationRecord := attachment.SecretOf(s.Path, s.Labels); isRotationRecord {
		return "it is the rotation record of " + secret.String()
	}
	if attachment.MayBeRotationRecord(s.Path, s.Labels) {
		return "it lies among the records of dsvctl rotate"
	}
	return ""
}

// plan gives a step its action and operation. old is zero if no version was live. An undelete cannot remove an expiry,
// so a last version that has got one since is restored.
func (s Secret) plan(step dsv.RollbackStep, old, last dsv.Version) dsv.RollbackStep {
	op := dsv.Op{Kind: dsv.OpCreate, Key: s.Path.Key, IfLastVersion: &last.Version}
	if step.Current != 0 {
		op = dsv.Op{Kind: dsv.OpUpdate, Key: s.Path.Key, IfVersion: &last.Version}
	}
	switch {
	case old.Version == 0:
		step.Action = dsv.StepDelete
		op.Kind = dsv.OpDelete
	case old.Version == last.Version && old.Expires == last.Expires && len(old.Intervals) < meta.MaxIntervals:
		step.Action = dsv.StepUndelete
		op = undeleteOp(s.Path.Key, old)
	default:
		step.Action = dsv.StepRestore
		step.PaddedSize = old.PaddedSize
		op = s.properties(old).Apply(op)
		step.Compare = step.Current != 0 && !last.Stolen && s.mayBeRestored(old, last)
	}
	step.Op = &op
	return step
}

// properties returns what a new version takes over from v. An expiry that came from the TTL limit is left out, so that
// it starts again.
func (s Secret) properties(v dsv.Version) carried.Properties {
	p := carried.OfVersion(v)
	if p.Expires.Equal(s.limitExpiry(v)) {
		p.Expires = dsv.Time{}
	}
	return p
}

// limitExpiry returns the latest expiry that the current TTL limit allows a version, or zero without a limit.
func (s Secret) limitExpiry(v dsv.Version) time.Time {
	if s.Limits.TTLSeconds == 0 {
		return time.Time{}
	}
	return lastInterval(v).From.Add(time.Duration(s.Limits.TTLSeconds) * time.Second)
}

// limitWarning returns a warning if the TTL limit makes a value expire earlier than its operation says, and "" otherwise.
func (s Secret) limitWarning(op dsv.Op, now time.Time) string {
	expiry := now.Add(time.Duration(s.Limits.TTLSeconds) * time.Second)
	expiresEarlier := !op.Expires.IsZero() && !op.Expires.After(expiry)
	if s.Limits.TTLSeconds == 0 || op.Kind == dsv.OpDelete || expiresEarlier {
		return ""
	}
	return "a TTL limit lets it expire after " + parse.FormatDuration(expiry.Sub(now))
}

// mayBeRestored reports whether current is what a restore of old makes, as far as that shows without their values.
func (s Secret) mayBeRestored(old, current dsv.Version) bool {
	want := s.properties(old)
	if expiry := s.limitExpiry(current); !expiry.IsZero() && !want.Expires.Before(expiry) {
		want.Expires = dsv.Time{}
	}
	return old.PaddedSize == current.PaddedSize && want.Difference(s.properties(current)) == ""
}

// obstacle is why a key cannot be restored safely. The zero value is none.
type obstacle struct {
	reason dsv.Obstacle
	detail string
}

func blocked(step dsv.RollbackStep, o obstacle) dsv.RollbackStep {
	step.Action = dsv.StepBlocked
	step.Reason = o.reason
	step.Detail = o.detail
	return step
}

func denial(verbs auth.Verb) obstacle {
	return obstacle{dsv.ObstacleDenied, "it takes a token with " + verbs.String()}
}

// identityObstacle returns an obstacle if the versions that the name has now do not show what it had at r.At.
func (r Rollback) identityObstacle(s Secret) obstacle {
	switch {
	case s.Gone == dsv.GoneMoved:
		return obstacle{dsv.ObstacleMoved, "it " + s.Gone.Phrase(s.MovedTo) + " since"}
	case s.Gone != "":
		return obstacle{dsv.ObstaclePurged, "it was purged since"}
	case s.Importing:
		return obstacle{dsv.ObstacleImported, "its import or move is not finished"}
	case s.Synced, slices.ContainsFunc(s.Versions, r.importedSince):
		return obstacle{dsv.ObstacleImported, "it was imported or moved here since"}
	}
	return obstacle{}
}

// trimObstacle returns an obstacle if max_versions, and not a caller, has destroyed old. Its value is gone, so there is
// no way to know whether the write that displaced it was its own restore.
func (s Secret) trimObstacle(old dsv.Version) obstacle {
	if old.State != dsv.VersionDestroyed || !old.DestroyedAt.IsZero() || s.Limits.MaxVersions == 0 {
		return obstacle{}
	}
	return obstacle{dsv.ObstacleDestroyed, fmt.Sprintf("max_versions has destroyed version %d, maybe when an earlier rollback restored it", old.Version)}
}

// valueObstacle returns an obstacle if the value of old must not become live again.
func valueObstacle(old, last dsv.Version, now time.Time) obstacle {
	version := fmt.Sprint("version ", old.Version)
	switch {
	case old.State == dsv.VersionDestroyed:
		return obstacle{dsv.ObstacleDestroyed, version + " was destroyed"}
	case !old.Expires.IsZero() && !old.Expires.After(now):
		return obstacle{dsv.ObstacleExpired, version + " has expired"}
	case old.Stolen:
		return obstacle{dsv.ObstacleStolen, version + " had shards on stolen machines"}
	case !old.DeletedAt.IsZero() && old.Version != last.Version:
		return obstacle{dsv.ObstacleHidden, version + " cannot be read until that version is undeleted"}
	}
	return obstacle{}
}

// writeObstacle returns an obstacle if the caller may not make an operation, or if the operation could not be rolled
// back in turn.
func (s Secret) writeObstacle(op dsv.Op, last dsv.Version) obstacle {
	verbs := request.VerbsOf(op.Kind)
	if op.HasValue() {
		verbs |= auth.Read
	}
	keepsOneVersion := s.Limits.MaxVersions == 1 && !s.Limits.NoDestroy
	switch {
	case !s.Allows(verbs):
		return denial(verbs)
	case op.HasValue() && keepsOneVersion && last.State != dsv.VersionDestroyed:
		return obstacle{dsv.ObstacleMaxVersions, "max_versions is 1, so a write would destroy its present value"}
	}
	return obstacle{}
}
