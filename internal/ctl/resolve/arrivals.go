package resolve

import (
	"context"
	"fmt"
	"slices"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/client"
	"github.com/dsvault/dsv/internal/access/auth"
	"github.com/dsvault/dsv/internal/ctl/output"
)

func (s *Scope) isPinned() bool { return s.Pinned && !s.At.IsZero() }

// arrivalsIn returns those of the keys whose version of a pinned time was moved or imported into ns after that time.
// Such a secret brings its history along, so a read finds a value that the name never had. Only a caller with the right
// history can tell.
func (s *Scope) arrivalsIn(ctx context.Context, c *client.Client, ns dsv.Namespace, keys []dsv.Key) (map[dsv.Key]Override, error) {
	if !s.isPinned() {
		return nil, nil
	}
	me, err := c.WhoAmI(ctx) // A request that is refused would stand in the audit log after every run.
	if err != nil {
		return nil, err
	}
	if auth.CallerWith(me.Rules).AllowNamespace(auth.History|auth.List, ns) != nil {
		s.unchecked = append(s.unchecked, ns)
		return nil, nil
	}
	actions, err := s.actionsSince(ctx, c, ns)
	if err != nil {
		return nil, err
	}
	arrivals := map[dsv.Key]Override{}
	for _, key := range keys {
		done := actions[key.String()]
		if !slices.Contains(done, dsv.ActionImported) {
			continue
		}
		o := Override{Path: dsv.Path{NS: ns, Key: key}, arrived: true}
		history, err := c.History(ctx, o.Path, nil)
		if err != nil && dsv.KindOf(err) != dsv.KindNotFound {
			return nil, err
		}
		switch { // The name may have had another secret at that time.
		case slices.Contains(done, dsv.ActionPurged):
			o.Gone = dsv.GonePurged
		case slices.Contains(done, dsv.ActionMoved):
			o.Gone = dsv.GoneMoved
		}
		if slices.ContainsFunc(history.Versions, s.isBackdated) {
			arrivals[key] = o
		}
	}
	return arrivals, nil
}

// warnOfUnchecked names the layers that give values, and in which arrivalsIn could not look.
func (s *Scope) warnOfUnchecked(note output.NoteFunc, gives map[dsv.Namespace]bool) {
	for _, ns := range s.layers() {
		if gives[ns] && slices.Contains(s.unchecked, ns) {
			note("WARNING: without the list and history rights on %s, the result also includes secrets that were moved there after the time of --at", ns)
		}
	}
}

// isBackdated reports whether a version counts as live at the time of the scope, but was imported later.
func (s *Scope) isBackdated(v dsv.Version) bool {
	covers := func(i dsv.Interval) bool { return !i.From.After(s.At) && (i.To.IsZero() || i.To.After(s.At)) }
	return v.ImportedAt.After(s.At) && slices.ContainsFunc(v.Intervals, covers)
}

// actionsSince returns what has happened to each key of ns since the time of the scope.
func (s *Scope) actionsSince(ctx context.Context, c *client.Client, ns dsv.Namespace) (map[string][]dsv.Action, error) {
	actions := map[string][]dsv.Action{}
	options := dsv.HistoryOptions{Since: s.At, Limit: dsv.MaxList, Consistency: s.Consistency}
	for {
		page, err := c.NamespaceHistory(ctx, ns, &options)
		if err != nil {
			return nil, err
		}
		for _, entry := range page.Entries {
			for _, change := range entry.Changes {
				actions[change.Key] = append(actions[change.Key], change.Action)
			}
		}
		if page.Next.IsZero() {
			return actions, nil
		}
		options.Before = page.Next.Time
	}
}

// checkNoneArrived refuses a key that has a value only because a secret has got its name later.
func checkNoneArrived(missing []Override) error {
	for _, o := range missing {
		if o.arrived {
			return dsv.E(dsv.KindNotFound, dsv.CodeNotFound, fmt.Sprintf(
				"%s was moved or imported there after the time of --at. Give a later time, or leave that key out", o.Path))
		}
	}
	return nil
}
