// Package lastread asks which version of a secret each caller has read last, and puts the answer into words.
package lastread

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/client"
	"github.com/dsvault/dsv/internal/audit/readers"
	"github.com/dsvault/dsv/internal/base/lists"
)

// Ask is [client.Client.AuditReaders], but also works with a node that lacks that route. Such a node tells no replicas
// apart and may not know the newest version yet, so go by the numbers of the versions, and not by the verdict.
func Ask(ctx context.Context, c *client.Client, f dsv.AuditFilter) (dsv.AuditReaders, error) {
	answer, err := c.AuditReaders(ctx, f)
	if dsv.KindOf(err) != dsv.KindNotFound {
		return answer, err
	}
	found, err := c.AuditReads(ctx, f, dsv.AuditByCaller)
	return readers.Question{AuditFilter: f}.Answer(found), err
}

// EndedWarning returns a warning about replicas whose logins have run out, or "" if there are none.
func EndedWarning(ended []dsv.AuditReader) string {
	if len(ended) == 0 {
		return ""
	}
	newestFirst := slices.SortedStableFunc(slices.Values(ended), func(a, b dsv.AuditReader) int { return b.Last.Compare(a.Last.Time) })
	return "replicas whose logins have expired are not counted, but any that is still running has the old value: " + Names(newestFirst)
}

// SharedWarning returns a warning about those of the readers whose replicas cannot be told apart, or "" if there are none.
func SharedWarning(upToDate []dsv.AuditReader) string {
	shared := lists.FilterMap(upToDate, func(r dsv.AuditReader) (dsv.AuditReader, bool) { return r, r.Shared })
	if len(shared) == 0 {
		return ""
	}
	return "replicas cannot be told apart for " + Names(shared) + ": if several programs share one identity, some may still have the old value"
}

// Names lists the first few different readers, and counts the others.
func Names(list []dsv.AuditReader) string {
	const most = 5
	var shown []string
	seen := map[string]bool{}
	for _, r := range list {
		name := cmp.Or(r.CallerName, r.Caller)
		if r.Replica != "" {
			name = r.Replica + " of " + name
		}
		if !seen[name] && len(shown) < most {
			shown = append(shown, name)
		}
		seen[name] = true
	}
	if len(seen) > most {
		return fmt.Sprintf("%s and %d more", strings.Join(shown, ", "), len(seen)-most)
	}
	return strings.Join(shown, ", ")
}
