package health

import (
	"cmp"
	"errors"
	"slices"
	"strings"

	"github.com/dsvault/dsv"
)

// Describe returns findings as the API shows them, the worst first.
func Describe(findings []*Finding) []dsv.Finding {
	worstFirst := func(a, b *Finding) int { return cmp.Compare(b.Kind.severity, a.Kind.severity) }
	var described []dsv.Finding
	for _, f := range slices.SortedStableFunc(slices.Values(findings), worstFirst) {
		runbook := f.runbook()
		described = append(described, dsv.Finding{
			ID:       f.Kind.id,
			Severity: f.Kind.severity.name(),
			Text:     strings.TrimSuffix(f.Error(), ". See "+runbook),
			Runbook:  runbook,
		})
	}
	return described
}

// runbook returns the page that Error names.
func (f *Finding) runbook() string {
	if inner, nested := errors.AsType[*Finding](f.Cause); nested {
		return inner.runbook()
	}
	return f.Kind.runbook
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
