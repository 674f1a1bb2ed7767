package transfer

import (
	"context"
	"maps"
	"path"
	"slices"
	"strings"
	"time"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/client"
	"github.com/dsvault/dsv/internal/base/lists"
	"github.com/dsvault/dsv/internal/ctl/migrate"
	"github.com/dsvault/dsv/internal/ctl/output"
)

// warnOfLimits warns of each namespace limit that would destroy or expire versions sooner than the source does.
// loadHistories, which may be nil, sets the secrets' History. It is called only if a namespace has such a limit.
func (in *Importer) warnOfLimits(ctx context.Context, c *client.Client, secrets []*migrate.Secret, loadHistories func() error) error {
	below := map[string][]*migrate.Secret{}
	for _, s := range secrets {
		for ns := s.Path.NS.String(); ns != "."; ns = path.Dir(ns) {
			below[ns] = append(below[ns], s)
		}
	}
	names := slices.Sorted(maps.Keys(below))
	got := make([]dsv.NamespaceLimits, len(names))
	err := forEach(ctx, in.Note, "checked the limits of", len(names), func(ctx context.Context, i int) error {
		ns, err := dsv.ParseNamespace(names[i])
		if err == nil {
			got[i], err = c.Limits(ctx, ns, nil)
		}
		if dsv.KindOf(err) == dsv.KindDenied {
			return nil
		}
		return err
	})
	if err != nil {
		return err
	}
	takesVersions := func(l dsv.NamespaceLimits) bool { return l.Effective.MaxVersions > 0 || l.Effective.TTLSeconds > 0 }
	if loadHistories != nil && slices.ContainsFunc(got, takesVersions) {
		if err := loadHistories(); err != nil {
			return err
		}
	}
	own, effective := map[string]dsv.Limits{}, map[string]dsv.Limits{}
	for i, ns := range names {
		effective[ns], own[ns] = got[i].Effective, got[i].Limits
		if effective[path.Dir(ns)] == (dsv.Limits{}) { // The limits are inherited from a namespace that the token cannot read.
			own[ns] = got[i].Effective
		}
	}
	for _, ns := range names {
		maxVersions, ttl := own[ns].MaxVersions, own[ns].TTLSeconds
		trimmed := sampleNames(below[ns], func(s *migrate.Secret) bool {
			limits := effective[s.Path.NS.String()]
			return limits.MaxVersions == maxVersions && s.History.KeepsMoreThan(limits)
		})
		expiring := sampleNames(below[ns], func(s *migrate.Secret) bool {
			limits := effective[s.Path.NS.String()]
			return limits.TTLSeconds == ttl && s.History.LastsLongerThan(limits)
		})
		if trimmed != "" {
			in.Note("WARNING: the namespace %s has max-versions %d, so writes to %s will destroy versions that the source would keep. "+
				"Raise it with dsvctl ns limits", ns, maxVersions, trimmed)
		}
		if expiring != "" {
			in.Note("WARNING: the namespace %s has a ttl of %v, so new versions of %s will expire sooner than at the source. "+
				"Raise it with dsvctl ns limits", ns, time.Duration(ttl)*time.Second, expiring)
		}
	}
	return nil
}

// sampleNames lists the first few secrets for which picked is true. It returns "" if there is none.
func sampleNames(all []*migrate.Secret, picked func(*migrate.Secret) bool) string {
	const shown = 3
	keys := lists.FilterMap(all, func(s *migrate.Secret) (string, bool) { return s.Path.String(), picked(s) })
	if len(keys) > shown {
		keys = append(keys[:shown], "and "+output.Pluralize(len(keys)-shown, "other"))
	}
	return strings.Join(keys, ", ")
}
