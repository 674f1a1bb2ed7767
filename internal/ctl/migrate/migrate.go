// Package migrate imports a secret into a cluster with all its versions, and compares both sides afterwards.
// It keeps no state of its own, since the cluster knows the progress of each import. It never writes to a source.
package migrate

import (
	"cmp"
	"context"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/client"
	"github.com/dsvault/dsv/internal/base/lists"
	"github.com/dsvault/dsv/internal/protocol/attachment"
	"github.com/dsvault/dsv/internal/protocol/carried"
)

// Source is a vault to import from. History and Value may be called concurrently, but not during Names.
type Source interface {
	// Names lists all secrets, also deleted ones, as KEY or sub/namespace:KEY.
	Names(ctx context.Context) ([]string, error)
	History(ctx context.Context, name string) (History, error)
	// Value returns the value of a version that is not destroyed. The caller wipes it.
	Value(ctx context.Context, name string, version uint64) (dsv.Secret, error)
}

// History is what a source knows of a secret, without its values.
type History struct {
	Versions []Version // ascending; those that the source has forgotten are left out
	Labels   dsv.Labels
	Limits   dsv.Limits // all that the source applies to it
	JSON     bool       // the values are JSON objects
	Undated  bool       // the source keeps no times, so those of Versions are the present

	VersionsKept int64 // how many versions the source keeps, by a limit or by default; 0 = all
	MaxOfMount   bool  // only the mount sets Limits.MaxVersions, so a token without the verb destroy may leave that out

	Origin  *Origin // nil unless the source is a Cluster that has the secret
	Vacated string  // see [Vacated]; only a Cluster sets it
}

// KeepsMoreThan reports whether writes under the limits of a namespace would destroy versions that the source keeps.
func (h History) KeepsMoreThan(ns dsv.Limits) bool {
	here := max(ns.MaxVersions, h.Limits.MaxVersions)
	return here > 0 && (h.VersionsKept == 0 || here < h.VersionsKept)
}

// LastsLongerThan reports whether new versions would expire sooner under the limits of a namespace than at the source.
func (h History) LastsLongerThan(ns dsv.Limits) bool {
	return ns.TTLSeconds > 0 && (h.Limits.TTLSeconds == 0 || ns.TTLSeconds < h.Limits.TTLSeconds)
}

// Version is one version at a source. If it has DeletedAt, the source hides its value, so it is Destroyed too.
type Version struct {
	dsv.ImportedVersion
	carried.Properties
	Recoverable bool // it is imported as destroyed, although the source could undelete it
	PaddedSize  int  // only a Cluster sets it; the value is not longer
}

// State is the progress of the import of a secret.
type State string

// These are the values of State.
const (
	New        State = "new"
	InProgress State = "begun"
	Imported   State = "imported"
	Taken      State = "taken" // the name has versions that were written here
)

// Secret is one secret that is being imported.
type Secret struct {
	Source Source
	Name   string // at the source
	Target *client.Client
	Path   dsv.Path // at the target

	// Inspect sets these.
	History History
	State   State
	Vacated string // of Path; see [Vacated]

	// Compare sets Unlimited if the secret was imported without the max_versions of its mount.
	Unlimited bool
}

// Inspect reads the history on both sides. It reads no value, and writes nothing.
func (s *Secret) Inspect(ctx context.Context) (err error) {
	if s.History, err = s.Source.History(ctx, s.Name); err != nil {
		return err
	}
	target, err := s.Target.History(ctx, s.Path, nil)
	switch {
	case err != nil && dsv.KindOf(err) != dsv.KindNotFound:
		return err
	case len(target.Versions) == 0:
		s.State = New
		s.Vacated = vacatedOf(err)
		return nil
	case target.Versions[0].ImportedAt.IsZero():
		s.State = Taken
		return nil
	}
	metadata, err := s.Target.Metadata(ctx, s.Path, nil)
	s.State = Imported
	if metadata.Importing {
		s.State = InProgress
	}
	return err
}

// Copy imports the versions that the target lacks, and returns their number.
func (s *Secret) Copy(ctx context.Context) (int, error) {
	if s.State == Imported {
		return 0, nil
	}
	if len(s.History.Versions) == 0 {
		return 0, s.copyMetadata(ctx)
	}
	ops := s.History.ImportOps()
	for i, op := range ops {
		if !op.HasValue() {
			continue
		}
		value, err := s.Source.Value(ctx, s.Name, op.Import.Version)
		if err != nil {
			return 0, err
		}
		defer value.Wipe()
		if value.Len() > dsv.MaxValue {
			return 0, dsv.E(dsv.KindTooLarge, dsv.CodeTooLarge,
				s.Name+" has a version of more than 1 MiB, the limit for a secret: leave it out with --except")
		}
		ops[i].Value = value
	}
	last := &ops[len(ops)-1]
	imported, err := s.Target.ImportHistory(ctx, s.Path, ops)
	if dsv.KindOf(err) != dsv.KindDenied || !s.History.MaxOfMount || s.History.Limits.MaxVersions == 0 {
		return imported, err
	}
	last.Metadata.MaxVersions = nil
	rest, err := s.Target.ImportHistory(ctx, s.Path, ops)
	return imported + rest, err
}

// ImportOps returns an import for each version, still without key and value. The history must have a version.
func (h History) ImportOps() (ops []dsv.Op) {
	for _, v := range h.Versions {
		v.Last = v.Version == h.last()
		op := v.Apply(dsv.Op{Kind: dsv.OpImport, Import: &v.ImportedVersion})
		op.JSON = op.JSON || h.JSON
		ops = append(ops, op)
	}
	ops[0].Metadata = h.attachChange()
	ops[len(ops)-1].Metadata = h.metadata()
	return ops
}

// copyMetadata imports a secret that has only labels and limits. The target name must be unused.
func (s *Secret) copyMetadata(ctx context.Context) error {
	change := cmp.Or(s.History.metadata(), new(dsv.MetadataChange))
	change.IfRevision = new(uint64)
	op := dsv.Op{Kind: dsv.OpSetMetadata, Key: s.Path.Key, Metadata: change, IfLastVersion: new(uint64)}
	_, err := s.Target.Batch(ctx, s.Path.NS, []dsv.Op{op}, nil)
	return err
}

// Size bounds the bytes of all values, if the source is a Cluster.
func (h History) Size() (bytes int) {
	for _, v := range h.Versions {
		if !v.Destroyed {
			bytes += v.PaddedSize
		}
	}
	return bytes
}

// last returns the number of the last version, or 0 if there is none.
func (h History) last() uint64 {
	if len(h.Versions) == 0 {
		return 0
	}
	return h.Versions[len(h.Versions)-1].Version
}

// metadata returns the change that sets the labels and limits, or nil if there are none.
func (h History) metadata() *dsv.MetadataChange {
	if h.Labels.IsZero() && h.Limits == (dsv.Limits{}) {
		return nil
	}
	change := &dsv.MetadataChange{Labels: h.Labels}
	change.TTLSeconds = &h.Limits.TTLSeconds
	change.CASRequired = &h.Limits.CASRequired
	if h.Limits.MaxVersions != 0 { // Setting it needs the verb destroy.
		change.MaxVersions = &h.Limits.MaxVersions
	}
	return change
}

// attachChange returns the change that attaches a rotation record, or nil for any other secret. It is sent with the
// first version: versions can be read before an import is complete, so this label cannot wait for the others.
func (h History) attachChange() *dsv.MetadataChange {
	return attachment.Under(h.Labels.Get(attachment.Label))
}

// Recoverable lists the versions whose values the import leaves behind, although the source still has them.
func (h History) Recoverable() []uint64 {
	return lists.FilterMap(h.Versions, func(v Version) (uint64, bool) { return v.Version, v.Recoverable })
}
