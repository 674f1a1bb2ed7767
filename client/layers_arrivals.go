package client

import (
	"context"
	"slices"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/protocol/layers"
)

// markArrivals marks the versions that were moved or imported into ns after the time of a pinned read. Only a token with
// the rights list and history can tell.
func (src *layerSource) markArrivals(ctx context.Context, ns dsv.Namespace, keys []dsv.Key, states []layers.State) error {
	first := slices.IndexFunc(states, func(s layers.State) bool { return s.Err == nil })
	if !src.options.Pinned || src.options.At.IsZero() || first < 0 {
		return nil
	}
	rights, err := src.c.Explain(ctx, dsv.Path{NS: ns, Key: keys[first]}, dsv.Subject{}) // A refusal would be audited.
	if err != nil {
		return err
	}
	if !slices.Contains(rights.Verbs, "list") || !slices.Contains(rights.Verbs, "history") {
		src.unchecked = append(src.unchecked, ns)
		return nil
	}
	actions, err := src.actionsSince(ctx, ns)
	if err != nil {
		return err
	}
	for i, key := range keys {
		done := actions[key.String()]
		if states[i].Err != nil || !slices.Contains(done, dsv.ActionImported) {
			continue
		}
		history, err := src.c.History(ctx, dsv.Path{NS: ns, Key: key}, nil)
		if err != nil && dsv.KindOf(err) != dsv.KindNotFound {
			return err
		}
		states[i].Arrived = slices.ContainsFunc(history.Versions, func(v dsv.Version) bool {
			return v.Version == states[i].Found.Version && v.ImportedAt.After(src.options.At)
		})
		switch { // The name may have had another secret at that time.
		case slices.Contains(done, dsv.ActionPurged):
			states[i].Left = dsv.GonePurged
		case slices.Contains(done, dsv.ActionMoved):
			states[i].Left = dsv.GoneMoved
		}
	}
	return nil
}

// actionsSince returns what has happened to each key of ns since the time of the read.
func (src *layerSource) actionsSince(ctx context.Context, ns dsv.Namespace) (map[string][]dsv.Action, error) {
	actions := map[string][]dsv.Action{}
	options := dsv.HistoryOptions{Since: src.options.At, Limit: dsv.MaxList, Consistency: src.options.Consistency}
	for {
		page, err := src.c.NamespaceHistory(ctx, ns, &options)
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
