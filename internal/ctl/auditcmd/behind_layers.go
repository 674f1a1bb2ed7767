package auditcmd

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/client"
	"github.com/dsvault/dsv/internal/audit/inquiry"
	"github.com/dsvault/dsv/internal/audit/readers"
	"github.com/dsvault/dsv/internal/base/lists"
	"github.com/dsvault/dsv/internal/ctl/cmdutil"
	"github.com/dsvault/dsv/internal/ctl/migrate"
	"github.com/dsvault/dsv/internal/ctl/resolve"
	"github.com/dsvault/dsv/internal/ctl/secretio"
)

// overridden is the state of a value that was read from a layer before a higher one got a secret with the same key.
const overridden = "overridden"

var errTooManyToInfer = errors.New("record the layers with dsvctl ns inherit, or give --since: the cluster has too many reads to infer the layers")

// layerSearch adds to an answer the readers of lower layers: those of the values that a selected environment inherits,
// and those who still have a value that it now overrides.
type layerSearch struct {
	app    *cmdutil.App
	client *client.Client
	filter dsv.AuditFilter
	answer *dsv.AuditReaders
}

// knownLayers returns the selected environments of the cluster and the project that inherit from other namespaces.
func (s layerSearch) knownLayers(ctx context.Context) (known []dsv.Inheritance, _ error) {
	names := []string{s.filter.Namespace}
	if s.filter.Key == "" {
		recorded, err := s.client.Environments(ctx, dsv.EnvironmentsOptions{Below: s.filter.Namespace})
		if code := dsv.CodeOf(err); err != nil && code != dsv.CodeDenied && code != dsv.CodeProtected {
			return nil, err
		}
		names = append(names, lists.Map(recorded.Environments, func(e dsv.Inheritance) string { return e.Namespace.String() })...)
		for _, e := range s.app.Settings.Project.Stacks() {
			names = append(names, e.Namespaces...)
		}
	}
	slices.Sort(names)
	for _, name := range slices.Compact(names) {
		ns, err := dsv.ParseNamespace(name)
		if err != nil || !s.selects(name) {
			continue
		}
		inherits, err := s.app.Inherits(ctx, s.client, ns)
		if err != nil {
			return nil, err
		}
		if len(inherits) > 0 {
			known = append(known, dsv.Inheritance{Namespace: ns, Inherits: inherits})
		}
	}
	return known, nil
}

// selects reports whether the filter covers a namespace.
func (s layerSearch) selects(ns string) bool {
	return ns == s.filter.Namespace || s.filter.Key == "" && (s.filter.Namespace == "" || dsv.LiesUnder(ns, s.filter.Namespace))
}

// addKnown searches the layers of the environments.
func (s layerSearch) addKnown(ctx context.Context, known []dsv.Inheritance) error {
	counted := map[dsv.Path]bool{}
	for _, e := range known {
		upper := e.Namespace.String()
		for _, lower := range e.Inherits {
			below, err := s.client.AuditReaders(ctx, dsv.AuditFilter{Namespace: lower.String(), Key: s.filter.Key, Since: s.filter.Since})
			if err != nil {
				return err
			}
			candidates := slices.DeleteFunc(s.candidates(below, upper), func(r dsv.AuditReader) bool { return r.Namespace != lower.String() })
			hit, err := s.overriddenAmong(ctx, upper, candidates)
			if err != nil {
				return err
			}
			s.add(upper, hit)
			if below.NoSecret {
				continue
			}
			s.answer.NoSecret = false
			s.answer.Partial = s.answer.Partial || below.Partial
			s.answer.AuditCoverage = joinCoverage(s.answer.AuditCoverage, below.AuditCoverage)
			if !s.selects(lower.String()) {
				if err := s.addInherited(ctx, e, lower, below, counted); err != nil {
					return err
				}
			}
		}
	}
	return nil
}

// addInherited adds the readers of those secrets of a lower layer that no later layer overrides, unless they are counted.
func (s layerSearch) addInherited(ctx context.Context, e dsv.Inheritance, lower dsv.Namespace, below dsv.AuditReaders, counted map[dsv.Path]bool) error {
	addDoubts(&below)
	var keys []dsv.Key
	for _, list := range readers.Lists(&below) {
		*list = slices.DeleteFunc(*list, func(r dsv.AuditReader) bool { return r.Namespace != lower.String() })
		keys = append(keys, secretio.KeysAmong(lists.Map(*list, func(r dsv.AuditReader) string { return r.Key }))...)
	}
	if len(keys) == 0 {
		return nil
	}
	c, err := s.app.WithEndToEndToken().Client()
	if err != nil {
		return err
	}
	silent := func(string, ...any) {}
	found, err := resolve.Options{Fallbacks: e.Inherits}.Locate(ctx, c, silent, e.Namespace, keys)
	if err != nil && dsv.CodeOf(err) != dsv.CodeUnusedLayer {
		return err
	}
	isLeftOut := map[string]bool{}
	for key := range lists.Set(keys) {
		path := dsv.Path{NS: lower, Key: key}
		isOverridden := slices.Index(found.Layers, found.Keys[key].Layer) > slices.Index(found.Layers, lower)
		isLeftOut[key.String()] = isOverridden || counted[path]
		counted[path] = counted[path] || !isOverridden
	}
	for i, list := range readers.Lists(s.answer) {
		*list = append(*list, slices.DeleteFunc(*readers.Lists(&below)[i], func(r dsv.AuditReader) bool { return isLeftOut[r.Key] })...)
	}
	return nil
}

// addInferred searches all that the token may audit. A namespace counts as a lower layer for a caller that has read a
// key there just after it had looked into the selected namespace, as a run over layers does.
func (s layerSearch) addInferred(ctx context.Context) error {
	all, err := s.client.AuditReaders(ctx, dsv.AuditFilter{Since: s.filter.Since})
	if dsv.KindOf(err) == dsv.KindTooLarge {
		return errTooManyToInfer
	}
	if err != nil {
		return err
	}
	uppers, err := s.selectedNamespaces(ctx)
	if err != nil {
		return err
	}
	for _, upper := range uppers {
		candidates := s.candidates(all, upper)
		hit, denied := s.overriddenAmong(ctx, upper, candidates)
		if dsv.KindOf(denied) == dsv.KindDenied { // That matters only if one of the candidates has used layers.
			hit = candidates
		} else if denied != nil {
			return denied
		}
		var layered []dsv.AuditReader
		for _, r := range hit {
			switch looked, err := s.hadLookedInto(ctx, upper, r); {
			case err != nil:
				return err
			case looked && denied != nil:
				return denied
			case looked:
				layered = append(layered, r)
			}
		}
		s.add(upper, layered)
	}
	return nil
}

// selectedNamespaces returns the namespace of the filter, and those below it that it selects and the token may list.
func (s layerSearch) selectedNamespaces(ctx context.Context) ([]string, error) {
	if s.filter.Key != "" {
		return []string{s.filter.Namespace}, nil
	}
	c, err := s.app.WithEndToEndToken().Client()
	if err != nil {
		return nil, err
	}
	all, err := migrate.Namespaces(ctx, c, dsv.ListOptions{Prefix: s.filter.Namespace})
	if dsv.KindOf(err) == dsv.KindDenied {
		return []string{s.filter.Namespace}, nil
	}
	return all, err
}

// hadLookedInto reports whether a reader's caller has looked for secrets in a namespace just before its read.
func (s layerSearch) hadLookedInto(ctx context.Context, namespace string, r dsv.AuditReader) (bool, error) {
	const clockSkew = time.Second // The two requests may have gone to different nodes.
	f := dsv.AuditFilter{Namespace: namespace, Caller: r.Caller, Since: r.Last.Add(-time.Minute), Until: r.Last.Add(clockSkew)}
	isLook := func(e dsv.AuditEvent) bool {
		return e.Namespace == namespace && slices.Contains([]dsv.AuditOp{dsv.AuditList, dsv.AuditMetadata, dsv.AuditRead}, e.Operation)
	}
	return inquiry.HasEvent(ctx, s.client, f, isLook)
}

// candidates returns the readers of other namespaces than upper who may not have read the same key in upper since. It
// leaves out those that the answer counts already.
func (s layerSearch) candidates(below dsv.AuditReaders, upper string) []dsv.AuditReader {
	lastInUpper := s.lastReadsIn(upper)
	silent := slices.DeleteFunc(slices.Clone(below.Uncertain), func(r dsv.AuditReader) bool { return r.Shared })
	ended := slices.Concat(below.Ended, silent)
	for i := range ended {
		ended[i].TokenEnded = true
	}
	old := slices.DeleteFunc(slices.Concat(below.Behind, ended), func(r dsv.AuditReader) bool {
		return s.filter.Key == "" && dsv.LiesUnder(r.Namespace, s.filter.Namespace)
	})
	return slices.DeleteFunc(slices.Concat(below.Current, old), func(r dsv.AuditReader) bool {
		isSelected := r.Key != "" && (s.filter.Key == "" || r.Key == s.filter.Key)
		hasSwitched := r.Replica != "" && lastInUpper[readerOf(r)].After(r.Last.Time)
		return !isSelected || r.Namespace == upper || hasSwitched
	})
}

// keyReader is a caller or replica as the reader of a key, in whichever layer.
type keyReader struct{ caller, replica, key string }

func readerOf(r dsv.AuditReader) keyReader { return keyReader{r.Caller, r.Replica, r.Key} }

// lastReadsIn returns when the readers of the answer have last read the secrets of a namespace.
func (s layerSearch) lastReadsIn(namespace string) map[keyReader]time.Time {
	last := map[keyReader]time.Time{}
	for _, list := range readers.Lists(s.answer) {
		for _, r := range *list {
			if r.Namespace == namespace && r.Last.After(last[readerOf(r)]) {
				last[readerOf(r)] = r.Last.Time
			}
		}
	}
	return last
}

// overriddenAmong returns the readers whose keys are live in upper now, and were not when they read. Whoever has read the
// lower layer in spite of an override belongs to another environment.
func (s layerSearch) overriddenAmong(ctx context.Context, upper string, candidates []dsv.AuditReader) (hit []dsv.AuditReader, _ error) {
	if len(candidates) == 0 {
		return nil, nil
	}
	c, err := s.app.WithEndToEndToken().Client()
	if err != nil {
		return nil, err
	}
	live, err := migrate.Cluster{Client: c, Namespace: upper}.List(ctx, dsv.ListOptions{Prefix: s.filter.Key})
	if err != nil {
		return nil, err
	}
	byKey := map[string][]dsv.AuditReader{}
	for _, r := range candidates {
		byKey[r.Key] = append(byKey[r.Key], r)
	}
	for _, name := range live {
		if len(byKey[name.Key]) == 0 {
			continue
		}
		history, err := c.History(ctx, name.Path, nil)
		if err != nil {
			return nil, err
		}
		hit = append(hit, slices.DeleteFunc(byKey[name.Key], func(r dsv.AuditReader) bool { return wasLive(history, r.Last) })...)
	}
	return hit, nil
}

// add puts readers whose values upper overrides into the lists of the answer.
func (s layerSearch) add(upper string, hit []dsv.AuditReader) {
	lastInUpper := s.lastReadsIn(upper)
	isReplaced := readers.Replaced(s.answer.Current)
	for _, r := range hit {
		r.State = overridden
		inUpper := r
		inUpper.Namespace = upper
		hasLapsed := r.Replica != "" && r.TokenEnded
		switch {
		case lastInUpper[readerOf(r)].After(r.Last.Time): // That read may have come from another program with its token.
			r.Shared = true
			s.answer.Uncertain = append(s.answer.Uncertain, r)
		case hasLapsed && isReplaced(inUpper):
			s.answer.Ended = append(s.answer.Ended, r)
		case hasLapsed:
			s.answer.Uncertain = append(s.answer.Uncertain, r)
		default:
			s.answer.Behind = append(s.answer.Behind, r)
		}
	}
}

func wasLive(history dsv.History, at dsv.Time) bool {
	includes := func(i dsv.Interval) bool { return i.From.Before(at.Time) && (i.To.IsZero() || at.Before(i.To.Time)) }
	return slices.ContainsFunc(history.Versions, func(v dsv.Version) bool { return slices.ContainsFunc(v.Intervals, includes) })
}
