// Package inquiry finds out who a caller is, and what its leak has exposed. dsvctl and the console both take their
// verdicts from it. It sees only what the asker may see, and says so where that is too little.
package inquiry

import (
	"context"
	"slices"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/base/lists"
)

// Cluster answers with the rights of the asker. A client is one.
type Cluster interface {
	AuditEvents(ctx context.Context, f dsv.AuditFilter, after string, limit int) (dsv.AuditEvents, error)
	AuditReads(ctx context.Context, f dsv.AuditFilter, by dsv.AuditGrouping) (dsv.AuditReads, error)
	FindTokens(ctx context.Context, where ...string) ([]dsv.Token, error)
	Policy(ctx context.Context) (dsv.Policy, error)
}

// Outcomes returns the outcomes by which events can be selected. Nodes take any word, since their releases may differ.
func Outcomes() []string {
	codes := lists.Map(dsv.Codes(), func(code dsv.Code) string { return string(code) })
	slices.Sort(codes)
	return append([]string{dsv.AuditOK, dsv.AuditFailed, dsv.AuditSuperseded}, codes...)
}
