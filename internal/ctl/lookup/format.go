package lookup

import (
	"cmp"
	"fmt"
	"io"
	"strconv"
	"time"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/access/auth"
	"github.com/dsvault/dsv/internal/base/parse"
	"github.com/dsvault/dsv/internal/ctl/output"
	"github.com/dsvault/dsv/internal/ctl/policyfile"
	"github.com/dsvault/dsv/internal/protocol/placement"
)

// FormatCaller formats a caller's id and name, of which either may be empty.
func FormatCaller(id, name string) string {
	if id == "" || name == "" {
		return cmp.Or(id, name, "-")
	}
	return id + " (" + name + ")"
}

// FormatReader names the caller of a read, with its replica if it has one.
func FormatReader(use dsv.AuditUse) string {
	if use.Replica == "" {
		return FormatCaller(use.Caller, use.CallerName)
	}
	return "replica " + use.Replica + " of " + FormatCaller(use.Caller, use.CallerName)
}

// FormatVersion formats the number of a version, or a dash for none.
func FormatVersion(version uint64) string {
	if version == 0 {
		return "-"
	}
	return strconv.FormatUint(version, 10)
}

// FormatSubject names the token, binding or role that has some rights.
func FormatSubject(r dsv.Rights) string {
	if r.Kind == dsv.RightsOfBinding || r.Kind == dsv.RightsOfRole {
		return r.Kind + " " + r.Name
	}
	return fmt.Sprintf("%s %s (%s)", r.Kind, r.Name, r.ID)
}

// FormatToken describes a token in a warning.
func FormatToken(t dsv.Token) string {
	if t.Expires.IsZero() {
		return fmt.Sprintf("token %s (%s), which never expires", t.Name, t.ID)
	}
	return fmt.Sprintf("token %s (%s), until %s", t.Name, t.ID, output.FormatTime(t.Expires))
}

// IdentityRows writes a caller's identity and rules as the rows of a table.
func IdentityRows(w io.Writer, id dsv.Identity) {
	output.Row(w, "name", id.Name)
	output.Row(w, "caller", id.Caller)
	if id.Accessor != "" && !auth.IsID(id.Accessor) { // That of a static token is in the line above.
		output.Row(w, "accessor", id.Accessor)
	}
	for _, binding := range id.Bindings {
		output.Row(w, "binding", auth.BindingPath(id.Issuer, binding))
	}
	for _, role := range id.Roles {
		text := role
		for _, t := range id.Temporary {
			if t.Role == role {
				text += " until " + FormatExpiry(t.Expires) + " for: " + t.Reason
			}
		}
		output.Row(w, "role", text)
	}
	for _, rule := range id.Rules {
		output.Row(w, "rule", policyfile.FormatRule(rule))
	}
	if len(id.Rules) == 0 {
		output.Row(w, "rule", "none: the role was deleted, or has ended")
	}
	output.Row(w, "expires", FormatExpiry(id.Expires))
}

// FormatExpiry formats the expiry of a token, with the time that is left.
func FormatExpiry(t dsv.Time) string {
	if t.IsZero() {
		return "never"
	}
	return output.FormatTime(t) + " (in " + parse.FormatDuration(time.Until(t.Time).Round(time.Second)) + ")"
}

// DomainLines says what the loss of each failure domain would cost.
func DomainLines(w io.Writer, domains []dsv.Domain) {
	if len(domains) > 0 {
		output.Row(w)
	}
	for _, d := range domains {
		output.Row(w, placement.Describe(d))
	}
}
