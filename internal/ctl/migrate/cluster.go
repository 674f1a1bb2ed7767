package migrate

import (
	"cmp"
	"context"
	"slices"
	"strings"
	"unicode"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/client"
	"github.com/dsvault/dsv/internal/protocol/carried"
)

// Cluster is a namespace of a DSV cluster as a [Source]. It may be the target's own cluster.
// Its token needs the verbs history and read, and list for Names.
type Cluster struct {
	Client    *client.Client
	Namespace string // "" stands for all, with Below
	Below     bool   // also the namespaces below it
}

// Origin is what only a [Cluster] knows of a secret.
type Origin struct {
	// Metadata is read first, so the rest of the History is as of its offset, unless the secret has changed since.
	Metadata dsv.Metadata
	Arrived  dsv.Time // when the secret got its current name
	Imported bool     // it was created by an import
	Stolen   bool     // a compromise has exposed a version
}

// Names implements [Source]. It leaves out what the token may not list.
func (c Cluster) Names(ctx context.Context) ([]string, error) {
	listed, err := c.List(ctx, dsv.ListOptions{Deleted: true})
	if err != nil {
		return nil, err
	}
	var names []string
	for _, l := range listed {
		names = append(names, c.Name(l.Path))
	}
	slices.Sort(names)
	return names, nil
}

// Name is the inverse of Path.
func (c Cluster) Name(p dsv.Path) string {
	return strings.TrimLeft(strings.TrimPrefix(p.String(), c.Namespace), "/:")
}

// Path returns the secret that one of the Names stands for.
func (c Cluster) Path(name string) (dsv.Path, error) {
	sub, key, deep := strings.Cut(name, ":")
	if !deep {
		return dsv.ParsePath(c.Namespace, name)
	}
	return dsv.ParsePath(strings.TrimPrefix(c.Namespace+"/"+sub, "/"), key)
}

// History implements [Source]. For a secret that does not exist, it has only Vacated.
func (c Cluster) History(ctx context.Context, name string) (History, error) {
	p, err := c.Path(name)
	if err != nil {
		return History{}, err
	}
	return Histories{client: c.Client}.Of(ctx, p)
}

// Of is [Cluster.History] for a path.
func (all Histories) Of(ctx context.Context, p dsv.Path) (History, error) {
	c := Cluster{Client: all.client}
	metadata, err := all.Metadata(ctx, p)
	if err != nil {
		return History{Vacated: vacatedOf(err)}, ignoreNotFound(err)
	}
	stored, err := all.Versions(ctx, p)
	if ignoreNotFound(err) != nil {
		return History{}, err
	}
	h := History{
		Labels:       metadata.Labels,
		Limits:       metadata.Limits,
		VersionsKept: metadata.Effective.MaxVersions,
		Origin:       &Origin{Metadata: metadata, Arrived: metadata.Created},
	}
	for i, v := range stored.Versions {
		if v.Version != uint64(i+1) || len(v.Intervals) == 0 {
			return History{}, dsv.E(dsv.KindInternal, dsv.CodeInternal, "the node returned a history of "+p.String()+" that is not valid")
		}
		h.Versions = append(h.Versions, versionOf(v, stored.Authors))
		h.Origin.Stolen = h.Origin.Stolen || v.Stolen
	}
	if len(h.Versions) == 0 {
		return h, nil
	}
	if imported := stored.Versions[0].ImportedAt; !imported.IsZero() {
		h.Origin.Arrived = imported
		h.Origin.Imported = true
	}
	last := &h.Versions[len(h.Versions)-1]
	importedAt := stored.Versions[len(h.Versions)-1].ImportedAt
	if !importedAt.IsZero() && last.DestroyedAt.After(importedAt.Time) && last.DeletedAt.IsZero() {
		return h, c.backdateRepeatedDestroy(ctx, p, metadata, last)
	}
	return h, c.reopenIfExpired(ctx, p, last)
}

// backdateRepeatedDestroy gives a destroy that an import has repeated the time that it had at the source.
// The later time would be mistaken for a destroy after a delete.
// Below level 7, only the sync mark shows that an import repeated it, and a later change of labels removes that mark.
func (c Cluster) backdateRepeatedDestroy(ctx context.Context, p dsv.Path, metadata dsv.Metadata, last *Version) error {
	_, err := c.Client.Head(ctx, p, nil)
	mayHaveHadMark := metadata.SyncMark != "" || metadata.Updated.After(last.DestroyedAt.Time)
	if mayHaveHadMark || err != nil && dsv.AsError(err).Gone == dsv.GoneDestroyed {
		last.DestroyedAt = last.Intervals[len(last.Intervals)-1].To
	}
	return ignoreNotFound(err)
}

// Vacated returns a phrase such as "was purged" for a name whose secret was purged or moved away, and "" for any other.
func Vacated(gone dsv.Gone, movedTo string) string {
	if gone != dsv.GonePurged && gone != dsv.GoneMoved {
		return ""
	}
	return gone.Phrase(movedTo)
}

// vacatedOf is Vacated for the error of a read, which may be nil.
func vacatedOf(err error) string {
	e := cmp.Or(dsv.AsError(err), new(dsv.Error))
	return Vacated(e.Gone, e.MovedTo)
}

func ignoreNotFound(err error) error {
	if dsv.CodeOf(err) == dsv.CodeNotFound {
		return nil
	}
	return err
}

// reopenIfExpired reopens the last interval of an expired secret, so that its copy is expired too and not
// deleted, which no alert would report. A history alone does not distinguish the two: in both cases the last
// interval ends at the expiry.
func (c Cluster) reopenIfExpired(ctx context.Context, p dsv.Path, last *Version) error {
	if last.Destroyed || last.Expires.IsZero() || len(last.Intervals) == 0 {
		return nil
	}
	newest := &last.Intervals[len(last.Intervals)-1]
	if !sameInstant(newest.To, last.Expires) {
		return nil
	}
	_, err := c.Client.Head(ctx, p, nil)
	if err == nil || dsv.CodeOf(err) == dsv.CodeExpired {
		newest.To = dsv.Time{}
		return nil
	}
	return ignoreNotFound(err)
}

// versionOf converts a stored version for an import.
// A cluster does not look up the names of imported authors, so each name is appended to its author here.
func versionOf(v dsv.Version, names map[string]string) Version {
	named := func(author string) string {
		long := author + " (" + names[author] + ")"
		if names[author] == "" || len(long) > dsv.MaxImportedAuthor || strings.ContainsFunc(long, unicode.IsControl) {
			return author
		}
		return long
	}
	destroyed := v.State == dsv.VersionDestroyed
	hidden := !destroyed && !v.DeletedAt.IsZero()
	out := Version{Properties: carried.OfVersion(v), Recoverable: hidden, PaddedSize: v.PaddedSize}
	out.ImportedVersion = dsv.ImportedVersion{
		Version:     v.Version,
		Author:      named(v.Author),
		RequestedAt: v.RequestedAt,
		DeletedAt:   v.DeletedAt,
		DeletedBy:   named(v.DeletedBy),
		Destroyed:   destroyed || hidden,
		DestroyedAt: v.DestroyedAt,
		DestroyedBy: named(v.DestroyedBy),
		Exposure:    v.Exposure,
	}
	for _, iv := range v.Intervals {
		iv.UndeletedBy = named(iv.UndeletedBy)
		iv.DeletedBy = named(iv.DeletedBy)
		out.Intervals = append(out.Intervals, iv)
	}
	return out
}

// Value implements [Source].
func (c Cluster) Value(ctx context.Context, name string, version uint64) (dsv.Secret, error) {
	p, err := c.Path(name)
	if err != nil {
		return dsv.Secret{}, err
	}
	found, err := c.Client.Get(ctx, p, &dsv.ReadOptions{Version: version})
	return found.Value, err
}
