package leaks

import (
	"cmp"
	"context"
	"slices"
	"strings"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/base/valuepart"
	"github.com/dsvault/dsv/internal/ctl/migrate"
)

// Remaining is a secret or a field that still has an exposed value. If it is not live, an undelete would make it live.
type Remaining struct {
	Source
	Exposed Source `json:"exposed"` // the first version that was read or written with this value
}

// Compare returns what still has a value that one of the reads or writes has exposed, in any namespace.
func (r *Reader) Compare(ctx context.Context, reads []dsv.AuditUse) ([]Remaining, error) {
	wanted, recoverable := r.exposedVersions(reads)
	if len(wanted) == 0 {
		return recoverable, nil
	}
	listed, err := r.list(ctx, "", true, false)
	if err != nil {
		return nil, err
	}
	exposed, err := r.getNumbered(ctx, wanted, listed)
	if err != nil || len(exposed) == 0 {
		return recoverable, err
	}
	isRead := byID(exposed)
	others, err := r.read(ctx, slices.DeleteFunc(listed, func(l migrate.Listed) bool { return isRead[versionID{l.Path, l.Version}].Live }), false)
	if err != nil {
		return nil, err
	}
	candidates := slices.DeleteFunc(slices.Concat(others, exposed), func(v Version) bool { return !v.Live })
	slices.SortStableFunc(candidates, func(a, b Version) int {
		return cmp.Or(cmp.Compare(a.Path.NS.String(), b.Path.NS.String()), cmp.Compare(a.Path.Key.String(), b.Path.Key.String()))
	})
	return append(r.sharedParts(exposed, candidates), recoverable...), nil
}

// sharedParts returns the values and parts of candidates that an exposed version has too.
func (r *Reader) sharedParts(exposed, candidates []Version) []Remaining {
	origins := map[string]Source{}
	for _, v := range slices.Backward(exposed) {
		for _, part := range r.Except.parts(v) {
			origins[string(part.Text.Reveal())] = v.source(part)
		}
	}
	remaining := []Remaining{}
	listed := map[Source]bool{}
	for _, v := range candidates {
		for _, part := range r.Except.parts(v) {
			origin, isExposed := origins[string(part.Text.Reveal())]
			source := v.source(part)
			isListed := listed[source] || listed[v.source(valuepart.Part{Field: part.Field})]
			if isExposed && !isListed {
				listed[source] = true
				remaining = append(remaining, Remaining{source, origin})
			}
		}
	}
	return remaining
}

// exposedVersions returns each version that was read or written, under its current name.
// recoverable are those that an undelete would bring back.
func (r *Reader) exposedVersions(reads []dsv.AuditUse) (versions []Version, recoverable []Remaining) {
	recoverable = []Remaining{}
	seen := map[string]bool{}
	for _, read := range reads {
		secret := cmp.Or(read.MovedTo, cmp.Or(read.Namespace, "*")+":"+cmp.Or(read.Key, "*"))
		name := versionName(secret, read.Version)
		ns, key, _ := strings.Cut(secret, ":")
		path, err := dsv.ParsePath(ns, key)
		if seen[name+read.State] || r.Except.has(path, "") {
			continue
		}
		seen[name+read.State] = true
		v := Version{Path: path, Number: read.Version}
		if read.State == string(dsv.CodeDeleted) || read.State == string(dsv.CodeExpired) {
			source := v.source(valuepart.Part{})
			recoverable = append(recoverable, Remaining{source, source})
		}
		switch {
		case read.Summed:
			r.Unread = append(r.Unread, Unread{name, "the caller made too many requests to be logged in full, so its reads and writes were only counted"})
		case read.State == dsv.VersionDestroyed:
			r.Unread = append(r.Unread, Unread{name, "it was destroyed or purged, so a copy of it cannot be recognized"})
		case err != nil || read.State == "" || read.Version == 0:
			r.Unread = append(r.Unread, Unread{name, "this token cannot see in the audit log where that version is now"})
		default:
			versions = append(versions, v)
		}
	}
	return versions, recoverable
}
