package leaks

import (
	"context"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/client"
	"github.com/dsvault/dsv/internal/base/lists"
	"github.com/dsvault/dsv/internal/ctl/migrate"
	"github.com/dsvault/dsv/internal/meta"
)

// Exposure says which values an attacker may know.
type Exposure struct {
	// Covers reports whether he may know the value of a version.
	Covers func(dsv.Version) bool
	// coversPurged reports whether he may know a value that the name of a history had before a purge.
	coversPurged func(context.Context, *client.Client, dsv.Path, dsv.History) (bool, error)
}

// ByCompromise returns the Exposure of the versions that had too many shards on compromised machines.
func ByCompromise() Exposure {
	return Exposure{
		Covers: func(v dsv.Version) bool { return v.Stolen || v.WasStolen },
		coversPurged: func(_ context.Context, _ *client.Client, _ dsv.Path, h dsv.History) (bool, error) {
			return h.PurgedStolen, nil
		},
	}
}

// WrittenBefore returns the Exposure of the versions that are older than a time, or were imported with their history.
// For a version that a broker's clock has dated in the future, the time of its request counts. Of the purged versions,
// it knows only the one that was live at that time.
func WrittenBefore(at time.Time) Exposure {
	covers := func(v dsv.Version) bool {
		isOlder := slices.ContainsFunc(v.Intervals, func(i dsv.Interval) bool {
			misdated := meta.IsAhead(i.From.UnixMicro(), time.Now().UnixMicro())
			return i.From.Before(at) || misdated && v.RequestedAt.Before(at)
		})
		return isOlder || !v.ImportedAt.IsZero()
	}
	coversPurged := func(ctx context.Context, c *client.Client, path dsv.Path, h dsv.History) (bool, error) {
		isOlder := func(v dsv.Version) bool { return covers(v) && v.ImportedAt.IsZero() }
		if slices.ContainsFunc(h.Versions, isOlder) { // This secret had the name at that time.
			return false, nil
		}
		_, err := c.Head(ctx, path, &dsv.ReadOptions{At: at})
		switch dsv.KindOf(err) {
		case dsv.KindNotFound, dsv.KindGone, dsv.KindDenied:
			gone := dsv.AsError(err).Gone
			return gone == dsv.GonePurged || gone == dsv.GoneMoved, nil
		}
		return false, err
	}
	return Exposure{Covers: covers, coversPurged: coversPurged}
}

// StillExposed returns those of the secrets whose newest value equals that of an exposed version of any of them.
// It reads values only if some are exposed and others may repeat them.
// uncertain lists the secrets, other than those in Unread, that it can neither confirm nor rule out.
func (r *Reader) StillExposed(ctx context.Context, secrets []dsv.Path, exposure Exposure) (found map[dsv.Path]bool, uncertain []Unread, _ error) {
	isExposed := exposure.Covers
	histories, purged, err := r.histories(ctx, secrets, exposure)
	if err != nil {
		return nil, nil, err
	}
	found = map[dsv.Path]bool{}
	reasons := map[dsv.Path]string{}
	var exposed, others []Version
	for _, path := range secrets {
		var newest dsv.Version
		for _, v := range histories[path] {
			switch {
			case v.State == dsv.VersionDestroyed:
				continue
			case isExposed(v):
				exposed = append(exposed, Version{Path: path, Number: v.Version})
			}
			newest = v
		}
		switch {
		case newest.Version == 0:
		case isExposed(newest):
			found[path] = true
		default:
			others = append(others, Version{Path: path, Number: newest.Version})
			if purged[path] {
				reasons[path] = "it may have a value that this name had before it was purged or moved"
			}
			isGone := func(v dsv.Version) bool { return v.State == dsv.VersionDestroyed && isExposed(v) }
			if i := slices.IndexFunc(histories[path], isGone); i >= 0 {
				reasons[path] = fmt.Sprintf("it may have the value of version %d, which was destroyed", histories[path][i].Version)
			}
		}
	}

	repeats, err := r.repeats(ctx, exposed, others)
	if err != nil {
		return nil, nil, err
	}
	for _, repeat := range repeats {
		path, _ := dsv.ParsePath(repeat.Namespace, repeat.Key) // It is one of secrets.
		if repeat.Source == repeat.whole() {
			found[path] = true
		} else { // A field such as a host name may legitimately stay the same.
			reasons[path] = fmt.Sprintf("%s has the value of %s", repeat.Name(), repeat.Exposed.NameWithVersion())
		}
	}
	return found, lists.FilterMap(secrets, func(path dsv.Path) (Unread, bool) {
		return Unread{path.String(), reasons[path]}, reasons[path] != "" && !found[path]
	}), nil
}

// histories returns the versions of each secret that still exists, and whether its name had an exposed value before a
// purge.
func (r *Reader) histories(
	ctx context.Context, secrets []dsv.Path, exposure Exposure,
) (histories map[dsv.Path][]dsv.Version, purged map[dsv.Path]bool, _ error) {
	var mu sync.Mutex
	histories = map[dsv.Path][]dsv.Version{}
	purged = map[dsv.Path]bool{}
	all := lists.Map(secrets, func(path dsv.Path) Version { return Version{Path: path} })
	listed := migrate.ListHistories(ctx, r.Client, secrets...)
	_, err := r.collect(ctx, all, func(ctx context.Context, secret Version) ([]Version, error) {
		history, err := listed.Versions(ctx, secret.Path)
		if dsv.KindOf(err) == dsv.KindNotFound {
			return nil, nil
		}
		var wasExposed bool
		if err == nil {
			wasExposed, err = exposure.coversPurged(ctx, r.Client, secret.Path, history)
		}
		mu.Lock()
		defer mu.Unlock()
		if dsv.KindOf(err) == dsv.KindDenied {
			r.NoHistory = true
			return nil, nil
		}
		histories[secret.Path] = history.Versions
		purged[secret.Path] = wasExposed
		return nil, err
	})
	return histories, purged, err
}

// repeats reads two lists of versions, and returns the values of exposed that others have too.
func (r *Reader) repeats(ctx context.Context, exposed, others []Version) ([]Remaining, error) {
	if len(others) == 0 {
		return nil, nil
	}
	exposed, err := r.getNumbered(ctx, exposed, nil)
	if err != nil || len(exposed) == 0 {
		return nil, err
	}
	others, err = r.getNumbered(ctx, others, nil)
	return r.sharedParts(exposed, others), err
}
