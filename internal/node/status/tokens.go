package status

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/access/auth"
	"github.com/dsvault/dsv/internal/base/lists"
	"github.com/dsvault/dsv/internal/protocol/health"
)

const (
	// tokenNotice is how long before its expiry a token is announced.
	tokenNotice = 7 * 24 * time.Hour
	// maxTokenNames is how many expiring tokens a status names.
	maxTokenNames = 5
)

// addExpiringTokens announces the tokens that will soon expire. It only counts them, since findings also reach the log.
func (r *report) addExpiringTokens() {
	switch n := len(r.Partitions.Tokens().Expiring(time.Now(), tokenNotice)); {
	case n == 1:
		r.add(health.TokenExpires.Newf("a token expires within 7 days"))
	case n > 1:
		r.add(health.TokenExpires.Newf("%d tokens expire within 7 days", n))
	}
}

// NameExpiringTokens adds the names of the tokens that expire first to the status of a caller who may list tokens.
func (rp *Reporter) NameExpiringTokens(st *dsv.Status) {
	i := health.Index(st.Findings, health.TokenExpires)
	if i < 0 {
		return
	}
	tokens := rp.cfg.Partitions.Tokens().Expiring(time.Now(), tokenNotice)
	if len(tokens) == 0 {
		return
	}
	text := strings.Join(lists.Map(tokens[:min(len(tokens), maxTokenNames)], describeExpiring), "; ")
	if more := len(tokens) - maxTokenNames; more > 0 {
		text += fmt.Sprintf("; and %d more, which dsvctl token list --where 'expires>now' --where 'expires<now+7d' shows", more)
	}
	st.Findings = slices.Clone(st.Findings) // The node's assessment has the same slice.
	st.Findings[i].Text += ": " + text
}

func describeExpiring(t auth.ExpiringToken) string {
	text := fmt.Sprintf("%q (%s) at %s", t.Name, t.ID, t.Expires.UTC().Format(time.RFC3339))
	if t.Successor != "" {
		text += ", whose successor " + t.Successor + " exists already"
	}
	return text
}
