package transfer

import (
	"context"
	"maps"
	"path"
	"slices"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/protocol/attachment"
)

// warnOfRotationRecords names the rotation records that the copies lack, and the commands that would import them.
// This is no failure, since scripts import rotation records in a later step, and maybe with other tokens.
func (s *Sync) warnOfRotationRecords(ctx context.Context) error {
	roots := map[string]bool{}
	for _, name := range slices.Sorted(maps.Keys(s.source.secrets)) {
		secret := s.source.secrets[name]
		record, isRotated := attachment.RotationRecordOf(secret.Path, secret.Labels)
		if !isRotated || s.except.match(name) {
			continue
		}
		root := attachment.RootOf(record, secret.Path)
		wanted, err := ResolveName(path.Join(root, s.To), name)
		if err == nil && s.handlesRotationRecord(record, wanted) {
			continue
		}
		isBehind, err := s.isRotationRecordBehind(ctx, name, wanted)
		if err != nil {
			return err
		}
		if isBehind {
			roots[root] = true
			s.Note("WARNING: %s cannot be rotated here without its record %s, which this import does not include", secret.Path, record)
		}
	}
	for _, root := range slices.Sorted(maps.Keys(roots)) {
		s.Note("WARNING: to import those records, also run dsvctl secret import dsv:CONTEXT/%s -n %s --history",
			path.Join(root, s.From), path.Join(root, s.To))
	}
	return nil
}

// handlesRotationRecord reports whether this run imports a rotation record to the path where the copy of its secret
// expects it, or excludes it by --except.
func (s *Sync) handlesRotationRecord(record, wanted dsv.Path) bool {
	if !s.source.Covers(record.NS) {
		return false
	}
	name := s.source.Name(record)
	arrives, _ := s.target.Path(name) // plan has refused a name that cannot be stored.
	return arrives == wanted || s.except.match(name)
}

// isRotationRecordBehind reports whether a secret has a rotation record at the source whose last version
// the target may lack.
func (s *Sync) isRotationRecordBehind(ctx context.Context, name string, wanted dsv.Path) (bool, error) {
	secret := s.source.secrets[name]
	original, unreachable, err := RotationRecords{s.Source, s.Note}.find(ctx, secret.Path, secret.Labels)
	if original == nil {
		return unreachable != nil, sourceError(err)
	}
	if wanted == (dsv.Path{}) {
		return true, nil
	}
	copied, err := RotationRecords{s.Target, s.Note}.describe(ctx, wanted)
	if dsv.KindOf(err) == dsv.KindDenied {
		return true, nil
	}
	return copied == nil || copied.Version < original.Version, err
}
