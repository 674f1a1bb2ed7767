package health

import (
	"cmp"
	"errors"
	"slices"
	"strings"
	"time"

	"github.com/dsvault/dsv"
)

// describe returns findings as the API shows them. A cause has the severity of its worst effect.
func describe(findings []*Finding, since map[findingKey]time.Time) []dsv.Finding {
	roots := map[*Finding]*Kind{}
	worst := map[*Kind]Severity{} // by root cause
	for _, f := range findings {
		root := rootCause(f, findings).Kind
		roots[f] = root
		worst[root] = max(worst[root], f.Kind.severity)
	}
	rank := func(f *Finding) int { // among the findings with one root cause
		if roots[f] == f.Kind {
			return int(Unavailable) + 1
		}
		return int(f.Kind.severity)
	}
	groups := groupAlike(findings, roots)
	slices.SortStableFunc(groups, func(x, y []*Finding) int {
		a, b := roots[x[0]], roots[y[0]]
		return cmp.Or(cmp.Compare(worst[b], worst[a]), cmp.Compare(a.id, b.id), rank(y[0])-rank(x[0]))
	})

	var described []dsv.Finding
	for _, group := range groups {
		d := describeGroup(group, since)
		if root := roots[group[0]]; root == group[0].Kind {
			d.Severity = worst[root].name()
		} else {
			d.CausedBy = root.id
		}
		described = append(described, d)
	}
	return disagreementFirst(described)
}

// groupAlike groups the findings that are shown as one, which needs the same root cause. See Finding.About.
func groupAlike(findings []*Finding, roots map[*Finding]*Kind) (groups [][]*Finding) {
	for _, f := range findings {
		i := slices.IndexFunc(groups, func(g []*Finding) bool {
			return g[0].Kind == f.Kind && g[0].plural == f.plural && roots[g[0]] == roots[f]
		})
		if i < 0 || f.plural == "" {
			groups = append(groups, []*Finding{f})
		} else {
			groups[i] = append(groups[i], f)
		}
	}
	return groups
}

func describeGroup(group []*Finding, since map[findingKey]time.Time) dsv.Finding {
	var subjects []string
	var times []time.Time
	for _, f := range group {
		subjects = append(subjects, f.subject)
		times = append(times, since[f.findingKey()])
	}
	slices.Sort(subjects)
	subjects = slices.Compact(subjects)

	f := group[0]
	inner := f.innermost()
	d := dsv.Finding{
		ID:       f.Kind.id,
		Severity: f.Kind.severity.name(),
		Text:     strings.TrimSuffix(f.Error(), ". See "+inner.Kind.runbook),
		Runbook:  inner.Kind.runbook,
		Since:    dsv.Time{Time: slices.MinFunc(times, time.Time.Compare)},
		Next:     cmp.Or(inner.next, inner.Kind.next),
		Subject:  strings.Join(subjects, ", "),
		Alarm:    f.alarm,
	}
	if len(subjects) > 1 {
		d.Text = strings.Replace(f.plural, "%s", d.Subject, 1)
	}
	return d
}

// innermost returns the finding whose runbook Error names.
func (f *Finding) innermost() *Finding {
	if inner, nested := errors.AsType[*Finding](f.Cause); nested {
		return inner.innermost()
	}
	return f
}

func (s Severity) name() string {
	switch s {
	case Notice:
		return "notice"
	case Warning:
		return "warning"
	}
	return s.State()
}
