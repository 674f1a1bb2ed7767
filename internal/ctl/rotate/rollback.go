package rotate

import (
	"context"
	"encoding/json"
	"fmt"
	"slices"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/client"
	"github.com/dsvault/dsv/internal/ctl/output"
	"github.com/dsvault/dsv/internal/ctl/rotate/target"
	"github.com/dsvault/dsv/internal/protocol/attachment"
)

// Rollback is a request to publish an old version of a secret again.
type Rollback struct {
	Client *client.Client
	Secret dsv.Path
	Old    dsv.Found // with its value and labels
	Note   output.NoteFunc
}

// Check returns a KindConflict error if rotation has revoked the old password, or if the caller cannot find out.
// The rotation record shows which passwords work. Without one, the passwords of the last two versions do.
func (b Rollback) Check(ctx context.Context) error {
	if secret, isRecord := attachment.SecretOf(b.Secret, b.Old.Labels); isRecord {
		return b.refusal("is an outdated record of the rotation of %s", secret)
	}
	path, isRotated := attachment.RotationRecordOf(b.Secret, b.Old.Labels)
	if !isRotated {
		return nil
	}
	found, err := b.Client.Get(ctx, path, nil)
	defer found.Value.Wipe()
	isDenied := dsv.KindOf(err) == dsv.KindDenied
	if err != nil && !isDenied && !isAbsent(err) {
		return err
	}
	var r rotationRecord
	switch hasRecord := json.Unmarshal(found.Value.Reveal(), &r) == nil && !r.To.IsZero(); {
	case hasRecord && r.To == credentialIn(b.Old):
		return nil
	case hasRecord && !r.From.IsZero() && r.From == credentialIn(b.Old):
		b.Note("WARNING: that password still works, but it may block the next rotation: see what dsvctl rotate --check says")
		return nil
	case hasRecord:
		return b.requireRecent(ctx, 1, "has a password that a rotation has retired, so logins with it would fail")
	case isDenied && b.Old.Labels.Get(attachment.RotationRecordLabel) != "":
		return b.requireRecent(ctx, 1, "has a password that a rotation may have retired, and this token may not read the record "+path.String())
	}
	return b.requireRecent(ctx, 2, "has a value that a rotation has retired")
}

// requireRecent refuses with a reason, unless one of the last count versions has the old password.
func (b Rollback) requireRecent(ctx context.Context, count uint64, reason string) error {
	live, err := b.Client.Head(ctx, b.Secret, nil)
	last := live.Version
	if isAbsent(err) {
		var deleted dsv.Metadata
		deleted, err = b.Client.Metadata(ctx, b.Secret, nil)
		last = deleted.LastVersion
	}
	if err != nil {
		return err
	}
	var recent []target.Credential
	for back := range min(count, last) {
		found, err := b.Client.Get(ctx, b.Secret, &dsv.ReadOptions{Version: last - back})
		if err != nil && !isAbsent(err) {
			return err
		}
		recent = append(recent, credentialIn(found))
		found.Value.Wipe()
	}
	if slices.Contains(recent, credentialIn(b.Old)) {
		return nil
	}
	return b.refusal("%s", reason)
}

func (b Rollback) refusal(format string, args ...any) error {
	return dsv.E(dsv.KindConflict, dsv.CodeVersionMismatch, fmt.Sprintf(
		"version %d of %s %s. To publish it anyway, give --allow-ended", b.Old.Version, b.Secret, fmt.Sprintf(format, args...)))
}

// credentialIn parses a value without a rotation file, which would say whether the target has users.
// A value that has no password field counts as a bare password.
func credentialIn(found dsv.Found) target.Credential {
	var s state
	if s.parse(found, true) != nil || s.published.IsZero() {
		return target.Credential{Password: string(found.Value.Reveal())}
	}
	return s.published
}

// explainChange returns the error for a secret whose password differs from that in its rotation record.
// The error names the last version with the right password, since a rollback to it needs no administrator.
func (j *job) explainChange(ctx context.Context, s *state) error {
	const changed = "somebody else has changed its password, or it was restored"
	for version := min(s.secret.Version, s.record.Base+maxCompared); version > s.record.Base; version-- {
		if c, err := j.credentialOf(ctx, version); err == nil && c == s.record.To {
			return failAs(Stuck, "%s: run dsvctl secret rollback %s --version %d, or adopt the new password with dsvctl rotate init",
				changed, j.Secret, version)
		}
	}
	return failAs(Stuck, "%s: run dsvctl rotate init", changed)
}
