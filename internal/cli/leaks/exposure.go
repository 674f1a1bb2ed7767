package leaks

import (
	"context"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/base/lists"
	"github.com/dsvault/dsv/internal/meta"
)

// Exposure reports whether an attacker may know the value of a version.
type Exposure func(dsv.Version) bool

// ByCompromise is the Exposure of the versions that had too many shards on compromised machines.
func ByCompromise(v dsv.Version) bool { return v.Stolen || v.WasStolen }

// WrittenBefore returns the Exposure of the versions that are older than a time, or were imported with their history.
// For a version that a broker's clock has dated in the future, the time of its request counts.
func WrittenBefore(at time.Time) Exposure {
	return func(v dsv.Version) bool {
		isOlder := slices.ContainsFunc(v.Intervals, func(i dsv.Interval) bool {
			misdated := meta.IsAhead(i.From.UnixMicro(), time.Now().UnixMicro())
			return i.From.Before(at) || misdated && v.RequestedAt.Before(at)
		})
		return isOlder || !v.ImportedAt.IsZero()
	}
}

// StillExposed returns those of the secrets whose newest value equals that of an exposed version of any of them.
// It reads values only if some are exposed and others may repeat them.
// uncertain lists the secrets, other than those in Unread, that it can neither confirm nor rule out.
func (r *Reader) StillExposed(ctx context.Context, secrets []dsv.Path, isExposed Exposure) (found map[dsv.Path]bool, uncertain []Unread, _ error) {
	histories, err := r.histories(ctx, secrets)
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

// histories returns the versions of each secret that still exists.
func (r *Reader) histories(ctx context.Context, secrets []dsv.Path) (map[dsv.Path][]dsv.Version, error) {
	var mu sync.Mutex
	histories := map[dsv.Path][]dsv.Version{}
	all := lists.Map(secrets, func(path dsv.Path) Version { return Version{Path: path} })
	_, err := r.collect(ctx, all, func(ctx context.Context, secret Version) ([]Version, error) {
		history, err := r.Client.History(ctx, secret.Path, nil)
		if dsv.KindOf(err) == dsv.KindNotFound {
			return nil, nil
		}
		mu.Lock()
		defer mu.Unlock()
		if dsv.KindOf(err) == dsv.KindDenied {
			r.NoHistory = true
			return nil, nil
		}
		histories[secret.Path] = history.Versions
		return nil, err
	})
	return histories, err
}

// repeats reads two lists of versions, and returns the values of exposed that others have too.
func (r *Reader) repeats(ctx context.Context, exposed, others []Version) ([]Remaining, error) {
	if len(others) == 0 {
		return nil, nil
	}
	exposed, err := r.collect(ctx, exposed, r.get)
	if err != nil || len(exposed) == 0 {
		return nil, err
	}
	others, err = r.collect(ctx, others, r.get)
	return r.sharedParts(exposed, others), err
}
