package migrate

import (
	"context"
	"fmt"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/protocol/carried"
)

// Compare reads both sides again, with every value. It returns the first difference, or "" if there is none.
func (s *Secret) Compare(ctx context.Context) (difference string, _ error) {
	source, err := s.Source.History(ctx, s.Name)
	if err != nil {
		return "", err
	}
	if len(source.Versions) == 0 && source.Origin == nil {
		return "is gone at the source", nil
	}
	difference, _, err = s.CompareWith(ctx, source, Histories{client: s.Target}, s.CompareValue)
	return difference, err
}

// CompareWith is Compare for the histories that the caller has. compareValue is like CompareValue.
// The target was the same at the offset asOf, unless it has changed since.
func (s *Secret) CompareWith(
	ctx context.Context, source History, here Histories, compareValue func(context.Context, uint64) (string, error),
) (difference string, asOf dsv.Position, _ error) {
	target, err := here.Versions(ctx, s.Path)
	if ignoreNotFound(err) != nil {
		return "", asOf, err
	}
	difference, err = s.differenceOf(ctx, source, target, here, compareValue)
	return difference, target.Position, err
}

func (s *Secret) differenceOf(
	ctx context.Context, source History, target dsv.History, here Histories, compareValue func(context.Context, uint64) (string, error),
) (_ string, err error) {
	if last := source.last(); last != uint64(len(target.Versions)) {
		return fmt.Sprintf("ends with version %d at the source, and with %d here", last, len(target.Versions)), nil
	}
	var clock timeline
	for _, want := range source.Versions {
		got := target.Versions[want.Version-1]
		what := differsIn(want, got)
		if what == "" && source.Origin != nil {
			what = differsInMarks(want, got)
		}
		if what == "" && !source.Undated && !clock.matches(want, got) {
			what = "its times"
		}
		if what == "" && !want.Destroyed {
			if what, err = compareValue(ctx, want.Version); err != nil {
				return "", err
			}
		}
		if what != "" {
			return fmt.Sprintf("version %d differs in %s", want.Version, what), nil
		}
	}
	metadata, err := here.Metadata(ctx, s.Path)
	if err != nil {
		return "", err
	}
	if s.Unlimited = source.MaxOfMount && source.Limits.MaxVersions > 0 && metadata.Limits.MaxVersions == 0; s.Unlimited {
		source.Limits.MaxVersions = 0
	}
	switch {
	case metadata.Labels != source.Labels:
		return "differs in its labels", nil
	case metadata.Limits != source.Limits:
		return fmt.Sprintf("differs in its limits. To adopt those of the source, run dsvctl secret limits %s --max-versions %d --ttl %ds --cas-required=%t",
			s.Path, source.Limits.MaxVersions, source.Limits.TTLSeconds, source.Limits.CASRequired), nil
	}
	return "", nil
}

// CompareValue reads a version on both sides, and returns "" if it has the same value.
func (s *Secret) CompareValue(ctx context.Context, version uint64) (what string, _ error) {
	want, err := s.Source.Value(ctx, s.Name, version)
	if err != nil {
		return "", err
	}
	defer want.Wipe()
	got, err := s.Target.Get(ctx, s.Path, &dsv.ReadOptions{Version: version})
	defer got.Value.Wipe()
	if err == nil && !got.Value.Equal(want) {
		return "its value", nil
	}
	return "", err
}

// differsIn compares all of a version but its intervals and its value.
func differsIn(want Version, got dsv.Version) string {
	expiredSince := want.Recoverable && sameInstant(want.DeletedAt, got.Expires) // on both sides, after the import
	switch {
	case want.Author != got.Author:
		return "its author"
	case expiredSince:
	case want.Destroyed != (got.State == dsv.VersionDestroyed), want.DeletedAt.IsZero() != got.DeletedAt.IsZero():
		return "whether it is deleted or destroyed"
	case !sameInstant(want.Expires, got.Expires):
		return "its expiry"
	}
	return ""
}

// differsInMarks compares what only a Cluster knows of each version.
func differsInMarks(want Version, got dsv.Version) string {
	want.Expires = got.Expires // differsIn compares the expiry, for every source.
	if want.Due.IsZero() {     // A certificate without a date gets one when it is stored.
		want.Due = got.Due
	}
	return want.Difference(carried.OfVersion(got))
}

func sameInstant(a, b dsv.Time) bool { return a.UnixMicro() == b.UnixMicro() }

// timeline checks the times of one secret in order.
// An import changes only those times that are out of order, or that lay in its future.
type timeline struct{ reached int64 }

func (t *timeline) matches(want Version, got dsv.Version) bool {
	next := func(given, stored dsv.Time) bool {
		t.reached = max(t.reached, min(given.UnixMicro(), got.ImportedAt.UnixMicro()), 1)
		return stored.UnixMicro() == t.reached || sameInstant(given, stored)
	}
	if len(want.Intervals) != len(got.Intervals) {
		return false
	}
	for i, given := range want.Intervals {
		stored := got.Intervals[i]
		switch open := stored.To.IsZero() || sameInstant(stored.To, got.Expires); {
		case !next(given.From, stored.From):
			return false
		case !given.To.IsZero() && !next(given.To, stored.To):
			return false
		case given.To.IsZero() && !open && !want.Destroyed: // Vault does not say when it destroyed a version.
			return false
		}
	}
	return true
}
