package policyfile

import (
	"cmp"
	"crypto/sha256"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/access/auth"
	"github.com/dsvault/dsv/internal/base/lists"
)

// Item is a role, an issuer or a binding. It is either one that a cluster has, or a desired one, which has no id.
type Item struct {
	dsv.PolicyItem `json:"-"` // Value has the same fields.

	Ref
	Value  any     // a dsv.Role, dsv.Issuer or dsv.Binding
	Fields []Field // the content, for display
	Needs  []Ref   // the issuer and then the roles of a binding
	// Orphan marks a binding of a cluster whose issuer or last role was deleted, even if its name is in use again.
	Orphan bool
	// DeletedRoles are those roles of a cluster's binding that were deleted.
	DeletedRoles []string
	// Warnings say what may not work as it looks.
	Warnings []string

	setting func(dsv.PolicyItem) (*auth.Setting, error)
	// checkReplace, if set, returns an error if storing the item in place of last, which may be zero, is probably a mistake.
	checkReplace func(last Item) error
	// defaultAudience marks a wanted binding that names no audience.
	defaultAudience bool
}

// Ref names an item.
type Ref struct {
	Type string `json:"type"`
	Path string `json:"name"`
}

func (r Ref) String() string { return r.Type + " " + r.Path }

// Field is one line of an item's description.
type Field struct {
	Name  string `json:"name"`
	Value string `json:"value"`
}

// Setting returns the setting that replaces last with the item, or creates the item if last is zero.
func (i Item) Setting(last Item) (*auth.Setting, error) {
	return i.setting(dsv.PolicyItem{ID: last.ID, Name: i.Name, Revision: last.Revision})
}

// SurvivesDelete reports whether a cluster's binding still admits logins after one of its Needs is deleted.
func (i Item) SurvivesDelete(deleted Ref) bool {
	isLeft := func(r Ref) bool {
		return r.Type == auth.RoleType && r != deleted && !slices.Contains(i.DeletedRoles, r.Path)
	}
	return !i.Orphan && deleted.Type == auth.RoleType && slices.ContainsFunc(i.Needs, isLeft)
}

// validated returns the item, and an error if the log would refuse its content.
func (i Item) validated() (Item, error) {
	_, err := i.Setting(Item{})
	return i, err
}

// Items returns the roles, the issuers and then the bindings that a node has listed.
func Items(p dsv.Policy) ([]Item, error) {
	items := append(lists.Map(p.Roles, roleItem), lists.Map(p.Issuers, issuerItem)...)
	exists := map[string]bool{}
	for _, i := range items {
		exists[i.Type+i.ID] = true
	}
	for _, b := range p.Bindings {
		b.Role = auth.SoleElement(b.Roles) // For several roles, the node puts a summary here.
		b.RoleID = auth.SoleElement(b.RoleIDs)
		i := bindingItem(b)
		i.Warnings = negationWarnings(b)
		for n, role := range b.Roles {
			if n >= len(b.RoleIDs) || !exists[auth.RoleType+b.RoleIDs[n]] {
				i.DeletedRoles = append(i.DeletedRoles, role)
			}
		}
		i.Orphan = len(i.DeletedRoles) == len(b.Roles) || b.Token == "" && !exists[auth.IssuerType+b.IssuerID]
		items = append(items, i)
	}
	for _, i := range items {
		if !strings.HasPrefix(i.ID, auth.IDPrefix(i.Path)) {
			return nil, dsv.E(dsv.KindInternal, dsv.CodeInternal,
				fmt.Sprintf("the node lists the %v under the id of another: ask another node", i.Ref))
		}
	}
	return items, nil
}

func roleItem(r dsv.Role) Item {
	return Item{
		PolicyItem: r.PolicyItem,
		Ref:        Ref{auth.RoleType, r.Name},
		Value:      r,
		Fields:     lists.Map(r.Rules, func(rule dsv.Rule) Field { return Field{"rule", FormatRule(rule)} }),
		setting: func(at dsv.PolicyItem) (*auth.Setting, error) {
			r.PolicyItem = at
			return auth.RoleSetting(r)
		},
	}
}

// FormatRule writes a rule as dsvctl's flag --rule takes it.
func FormatRule(rule dsv.Rule) string {
	if verbs, err := auth.ParseVerbs(rule.Verbs); err == nil {
		rule.Verbs = verbs.Names()
	}
	return cmp.Or(rule.Prefix, "/") + "=" + strings.Join(rule.Verbs, ",")
}

func issuerItem(i dsv.Issuer) Item {
	kind := i.Kind
	if i.EndToEnd {
		kind += " (end-to-end)"
	}
	return Item{
		PolicyItem: i.PolicyItem,
		Ref:        Ref{auth.IssuerType, i.Name},
		Value:      i,
		Fields: withValues([]Field{
			{"kind", kind},
			{"issuer", i.Issuer},
			{"audience", i.Audience},
			{"keys", cmp.Or(i.DiscoveryURL, i.JWKSURL, fingerprint(i.Keys))},
			{"ca", fingerprint(i.CA)},
		}),
		setting: func(at dsv.PolicyItem) (*auth.Setting, error) {
			i.PolicyItem = at
			return auth.IssuerSetting(i)
		},
	}
}

func bindingItem(b dsv.Binding) Item {
	var fields []Field
	var needs []Ref
	if b.Token == "" {
		needs = append(needs, Ref{auth.IssuerType, b.Issuer})
	}
	for _, role := range b.Roles {
		fields = append(fields, Field{"role", role})
		needs = append(needs, Ref{auth.RoleType, role})
	}
	for _, name := range slices.Sorted(maps.Keys(b.Variables)) {
		fields = append(fields, Field{"var", name + "=" + b.Variables[name]})
	}
	fields = append(fields, Field{"audience", strings.Join(b.Audiences, ", ")})
	for _, claim := range slices.Sorted(maps.Keys(b.Claims)) {
		fields = append(fields, Field{"claim", claim + "=" + strings.Join(b.Claims[claim], "|")})
	}
	fields = append(fields,
		Field{"token", b.Token},
		Field{"name claim", b.NameClaim},
		Field{"ttl", duration(b.TTLSeconds)},
		Field{"max ttl", duration(b.MaxTTLSeconds)},
		Field{"period", duration(b.PeriodSeconds)},
		Field{"max age", duration(b.MaxAgeSeconds)},
	)
	if !b.Expires.IsZero() {
		fields = append(fields, Field{"until", b.Expires.UTC().Format(time.RFC3339)}, Field{"reason", b.Reason})
	}
	return Item{
		PolicyItem: b.PolicyItem,
		Ref:        Ref{auth.BindingType, auth.BindingPath(b.Issuer, b.Name)},
		Value:      b,
		Fields:     withValues(fields),
		Needs:      needs,
		setting: func(at dsv.PolicyItem) (*auth.Setting, error) {
			b.PolicyItem = at
			return auth.BindingSetting(b)
		},
	}
}

func withValues(fields []Field) []Field {
	return slices.DeleteFunc(fields, func(f Field) bool { return f.Value == "" })
}

func fingerprint(text string) string {
	if text == "" {
		return ""
	}
	return fmt.Sprintf("%d bytes, sha256 %.8x", len(text), sha256.Sum256([]byte(text)))
}

func duration(seconds int64) string {
	if seconds == 0 {
		return ""
	}
	return (time.Duration(seconds) * time.Second).String()
}
