package auditcmd

import (
	"context"
	"slices"
	"strings"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/client"
	"github.com/dsvault/dsv/internal/ctl/cmdutil"
	"github.com/dsvault/dsv/internal/ctl/exit"
	"github.com/dsvault/dsv/internal/ctl/lookup"
)

// layeredQuery asks about a secret or a namespace, and about the layers from which it takes values. The audit log has
// each read under the name of its own layer.
type layeredQuery struct {
	app     *cmdutil.App
	client  *client.Client
	filters []dsv.AuditFilter // the first is the one that was asked for
	denied  []string          // the layers that the caller may not audit
}

func newLayeredQuery(ctx context.Context, a *cmdutil.App, c *client.Client, f dsv.AuditFilter) (*layeredQuery, error) {
	q := &layeredQuery{app: a, client: c, filters: []dsv.AuditFilter{f}}
	layers, err := layersOf(ctx, a, c, f)
	for _, layer := range slices.Backward(layers) {
		if f.Namespace = layer.String(); f.Namespace != q.filters[0].Namespace {
			q.filters = append(q.filters, f)
		}
	}
	return q, err
}

func layersOf(ctx context.Context, a *cmdutil.App, c *client.Client, f dsv.AuditFilter) ([]dsv.Namespace, error) {
	if f.Key == "" {
		return lookup.LayersOutside(ctx, a, c, f.Namespace)
	}
	p, err := dsv.ParsePath(f.Namespace, f.Key)
	if err != nil {
		return nil, err
	}
	origin, err := lookup.OriginOf(ctx, a, c, p)
	return origin.Sources(), err
}

// isLeftOut reports whether the error of a filter only makes the answer incomplete, and remembers that.
func (q *layeredQuery) isLeftOut(i int, err error) bool {
	if i == 0 || dsv.KindOf(err) != dsv.KindDenied {
		return false
	}
	q.denied = append(q.denied, q.filters[i].Namespace)
	return true
}

// reportDenied returns the exit code for an answer that lacks layers.
func (q *layeredQuery) reportDenied() error {
	if len(q.denied) == 0 {
		return nil
	}
	q.app.Note("WARNING: the layers %s are left out, since this token may not audit them", strings.Join(q.denied, ", "))
	return exit.Error(exit.Degraded)
}

// reads returns the reads of all layers.
func (q *layeredQuery) reads(ctx context.Context) (dsv.AuditReads, error) {
	all, err := q.client.AuditReads(ctx, q.filters[0], dsv.AuditByCaller)
	for i := 1; i < len(q.filters) && err == nil; i++ {
		found, err := q.client.AuditReads(ctx, q.filters[i], dsv.AuditByCaller)
		if q.isLeftOut(i, err) {
			continue
		}
		if err != nil {
			return all, err
		}
		all.Reads = append(all.Reads, found.Reads...)
		all.AuditCoverage = joinCoverage(all.AuditCoverage, found.AuditCoverage)
		all.ReadsComplete = all.ReadsComplete && found.ReadsComplete
	}
	return all, err
}

// The cursor of several layers joins those of each. A layer without further events has the cursor exhausted.
const (
	cursorSeparator = ","
	exhausted       = "-"
)

// events returns the newest events of all layers, from a cursor on.
func (q *layeredQuery) events(ctx context.Context, after string, limit int) (dsv.AuditEvents, error) {
	if len(q.filters) == 1 {
		return readEvents(ctx, q.client, q.filters[0], after, limit)
	}
	cursors := make([]string, len(q.filters))
	if after != "" {
		if cursors = strings.Split(after, cursorSeparator); len(cursors) != len(q.filters) {
			return dsv.AuditEvents{}, cmdutil.Usage("--after belongs to a list of other layers: start again without it")
		}
	}
	pages, coverage, err := q.readPages(ctx, cursors, limit)
	if err != nil {
		return dsv.AuditEvents{}, err
	}
	all := dsv.AuditEvents{Events: []dsv.AuditEvent{}, AuditCoverage: coverage}
	for i, count := range newestOf(pages, limit) {
		page := pages[i]
		switch {
		case count == len(page.Events):
		case count == 0:
			continue
		default: // Only a node can say where the next page begins.
			if page, err = readEvents(ctx, q.client, q.filters[i], cursors[i], count); err != nil {
				return all, err
			}
		}
		all.Events = append(all.Events, page.Events...)
		if cursors[i] = page.Next; page.Next == "" {
			cursors[i] = exhausted
		}
	}
	slices.SortStableFunc(all.Events, func(x, y dsv.AuditEvent) int { return y.Time.Compare(x.Time.Time) })
	if slices.ContainsFunc(cursors, func(cursor string) bool { return cursor != exhausted }) {
		all.Next = strings.Join(cursors, cursorSeparator)
	}
	return all, nil
}

// readPages returns a page for each layer, and what they cover together.
func (q *layeredQuery) readPages(ctx context.Context, cursors []string, limit int) (pages []dsv.AuditEvents, coverage dsv.AuditCoverage, _ error) {
	pages = make([]dsv.AuditEvents, len(cursors))
	isFirst := true
	for i, f := range q.filters {
		if cursors[i] == exhausted {
			continue
		}
		page, err := readEvents(ctx, q.client, f, cursors[i], limit)
		switch {
		case q.isLeftOut(i, err):
			continue
		case err != nil:
			return nil, coverage, err
		case isFirst:
			coverage = page.AuditCoverage
		default:
			coverage = joinCoverage(coverage, page.AuditCoverage)
		}
		pages[i] = page
		isFirst = false
	}
	return pages, coverage, nil
}

// newestOf says how many events of each page are among the newest of all.
func newestOf(pages []dsv.AuditEvents, limit int) []int {
	counts := make([]int, len(pages))
	for range limit {
		newest := -1
		for i, page := range pages {
			if counts[i] < len(page.Events) && (newest < 0 || page.Events[counts[i]].Time.After(pages[newest].Events[counts[newest]].Time.Time)) {
				newest = i
			}
		}
		if newest < 0 {
			break
		}
		counts[newest]++
	}
	return counts
}

// readEvents joins as many pages as limit asks for.
func readEvents(ctx context.Context, c *client.Client, f dsv.AuditFilter, after string, limit int) (dsv.AuditEvents, error) {
	all := dsv.AuditEvents{Events: []dsv.AuditEvent{}, Next: after}
	for first := true; first || all.Next != "" && len(all.Events) < limit; first = false {
		page, err := c.AuditEvents(ctx, f, all.Next, min(limit-len(all.Events), dsv.MaxList))
		if err != nil {
			return all, err
		}
		all.Events = append(all.Events, page.Events...)
		all.Next = page.Next
		if first {
			all.AuditCoverage = page.AuditCoverage
		} else {
			all.AuditCoverage = joinCoverage(all.AuditCoverage, page.AuditCoverage)
		}
	}
	return all, nil
}
