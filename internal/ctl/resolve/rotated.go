package resolve

import (
	"cmp"
	"context"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/client"
	"github.com/dsvault/dsv/internal/base/lists"
	"github.com/dsvault/dsv/internal/ctl/output"
	"github.com/dsvault/dsv/internal/envfile/dotenv"
	"github.com/dsvault/dsv/internal/protocol/attachment"
)

// relativeVersion is the current version of a secret, or one that lies some versions before it.
type relativeVersion struct {
	path dsv.Path
	back uint64
}

func (s *Scope) askedBy(r dotenv.Ref) relativeVersion {
	return relativeVersion{dsv.Path{NS: cmp.Or(r.NS, s.NS), Key: r.Key}, r.Back}
}

// followsTime reports whether the time of the scope decides which version r stands for.
func followsTime(r dotenv.Ref) bool {
	return r.Kind == dotenv.Secret && r.Version == 0 && r.At.IsZero()
}

// findRotated exempts the rotated secrets among refs from the time of the scope, because their old passwords no longer
// work. The layers must be known already.
func (s *Scope) findRotated(ctx context.Context, c *client.Client, note output.NoteFunc, refs []dotenv.Ref) error {
	s.rotated = nil
	if !s.Pinned || s.At.IsZero() {
		return nil
	}
	asked := lists.FilterMap(refs, func(r dotenv.Ref) (relativeVersion, bool) { return s.askedBy(s.withLayer(r)), followsTime(r) })
	changed, err := s.changedSince(ctx, c, asked)
	if err != nil {
		return err
	}
	s.rotated = map[relativeVersion]uint64{}
	noted := map[dsv.Path]bool{}
	for _, a := range asked {
		change, found := changed[a.path]
		if !found || change.current <= a.back {
			continue
		}
		isRotated, err := isRotated(ctx, c, a.path, change.readable)
		if err != nil {
			return err
		}
		if !isRotated {
			continue
		}
		version := change.current - a.back
		if a.back > 0 && !isReadable(ctx, c, a.path, version) { // The reference may have a default for a retired value.
			continue
		}
		s.rotated[a] = version
		if !noted[a.path] {
			note("note: %s is rotated, so the program gets its current value, not the one at the time of --at", a.path)
		}
		noted[a.path] = true
	}
	return nil
}

// change has the versions of a secret that has got a new one since the time of the scope.
type change struct {
	current  uint64
	readable uint64 // that of the time if it still has its value, and else the current one
}

// changedSince returns the live secrets whose version is not that of the scope's time.
func (s *Scope) changedSince(ctx context.Context, c *client.Client, asked []relativeVersion) (map[dsv.Path]change, error) {
	byNamespace := map[dsv.Namespace][]dsv.Key{}
	for _, a := range asked {
		byNamespace[a.path.NS] = append(byNamespace[a.path.NS], a.path.Key)
	}
	present := Options{Consistency: s.Consistency}
	changed := map[dsv.Path]change{}
	for ns, keys := range byNamespace {
		then, err := s.StatesIn(ctx, c, ns, keys)
		if err != nil {
			return nil, err
		}
		now, err := present.StatesIn(ctx, c, ns, keys)
		if err != nil {
			return nil, err
		}
		for i, key := range keys {
			switch path := (dsv.Path{NS: ns, Key: key}); {
			case now[i].State != dsv.RefFound:
			case then[i].State != dsv.RefFound:
				changed[path] = change{now[i].Version, now[i].Version}
			case then[i].Version != now[i].Version:
				changed[path] = change{now[i].Version, then[i].Version}
			}
		}
	}
	return changed, nil
}

// isRotated looks at the labels of a secret. With the right read alone, they come only with one of its values.
func isRotated(ctx context.Context, c *client.Client, p dsv.Path, version uint64) (bool, error) {
	found, err := c.Get(ctx, p, &dsv.ReadOptions{Version: version})
	found.Value.Wipe()
	_, hasRecord := attachment.RotationRecordOf(p, found.Labels)
	return hasRecord, err
}

func isReadable(ctx context.Context, c *client.Client, p dsv.Path, version uint64) bool {
	_, err := c.Head(ctx, p, &dsv.ReadOptions{Version: version})
	return err == nil
}
