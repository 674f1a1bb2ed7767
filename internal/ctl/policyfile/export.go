package policyfile

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/access/auth"
	"github.com/dsvault/dsv/internal/base/lists"
)

// Export returns the file that gives a cluster the same items within a prefix. An item that grants nothing any
// more is left out with a note, since a new role or issuer of the same name would revive it. An item that no file
// can express is an error.
func Export(current []Item, prefix auth.Prefix) (text []byte, notes []string, err error) {
	doc := NewDocument()
	var exported []Item
	for _, item := range current {
		if !item.Within(prefix) {
			continue
		}
		if item.IsTemporary() {
			notes = append(notes, fmt.Sprintf("the %v, which is temporary", item.Ref))
			continue
		}
		if item.Orphan {
			notes = append(notes, fmt.Sprintf("the %v, whose issuer or last role was deleted", item.Ref))
			continue
		}
		switch v := item.Value.(type) {
		case dsv.Role:
			doc.Roles[item.Path] = roleSpecOf(v)
		case dsv.Issuer:
			doc.Issuers[item.Path] = issuerSpecOf(v)
		case dsv.Binding:
			for _, role := range item.DeletedRoles {
				notes = append(notes, fmt.Sprintf("the deleted role %s of the %v", role, item.Ref))
			}
			v = normalizeBinding(v, item.DeletedRoles)
			item = bindingItem(v)
			spec := bindingSpecOf(v)
			if hasClusterAudience(v) {
				spec.Audience = nil
				item = item.withAudience(dsv.SharedAudience) // So the file reads until it is applied to a cluster.
			}
			doc.Bindings[item.Path] = spec
		}
		exported = append(exported, item)
	}
	if text, err = doc.encode(true); err != nil {
		return nil, nil, err
	}
	return text, notes, checkExport(text, exported)
}

func roleSpecOf(r dsv.Role) RoleSpec {
	return RoleSpec{Rules: lists.Map(r.Rules, func(rule dsv.Rule) RuleSpec {
		return RuleSpec{Prefix: cmp.Or(rule.Prefix, "/"), Verbs: rule.Verbs}
	})}
}

func issuerSpecOf(i dsv.Issuer) IssuerSpec {
	spec := IssuerSpec{Type: i.Kind, URL: i.Issuer, JWKSURL: i.JWKSURL, Keys: i.Keys, CA: i.CA, EndToEnd: i.EndToEnd, Audience: i.Audience}
	switch i.Kind {
	case dsv.IssuerJWT:
		spec.Type = "oidc"
	case dsv.IssuerSPIFFE:
		spec.TrustDomain = i.Issuer
		spec.URL = ""
	}
	return spec
}

// normalizeBinding returns a binding without some roles, and with its lists in the order that a file gives them.
func normalizeBinding(b dsv.Binding, deleted []string) dsv.Binding {
	b.Roles = slices.DeleteFunc(sortedSet(b.Roles), func(role string) bool { return slices.Contains(deleted, role) })
	b.Audiences = sortedSet(b.Audiences)
	claims := map[string][]string{}
	for name, values := range b.Claims {
		claims[name] = sortedSet(values)
	}
	b.Claims = claims
	return b
}

func bindingSpecOf(b dsv.Binding) BindingSpec {
	spec := BindingSpec{
		Role:      b.Roles,
		Vars:      b.Variables,
		Claims:    map[string]Values{},
		Audience:  lists.Map(b.Audiences, escapeNegation),
		NameClaim: b.NameClaim,
		MaxTTL:    time.Duration(b.MaxTTLSeconds) * time.Second,
		Period:    time.Duration(b.PeriodSeconds) * time.Second,
		MaxAge:    time.Duration(b.MaxAgeSeconds) * time.Second,
	}
	if b.PeriodSeconds == 0 {
		spec.TTL = time.Duration(b.TTLSeconds) * time.Second
	}
	for name, values := range b.Claims {
		spec.Claims[name] = lists.Map(values, escapeNegation)
	}
	return spec
}

func escapeNegation(value string) string {
	if strings.HasPrefix(value, "!") {
		return `\` + value
	}
	return value
}

// checkExport parses an exported file again, to make sure that it grants exactly what the items do.
func checkExport(text []byte, items []Item) error {
	doc, err := decode(text)
	if err != nil {
		return fmt.Errorf("the exported file could not be applied: %w", err)
	}
	var faults []error
	for _, item := range items {
		specs := map[string]Spec{
			auth.RoleType:    doc.Roles[item.Path],
			auth.IssuerType:  doc.Issuers[item.Path],
			auth.BindingType: doc.Bindings[item.Path],
		}
		read, err := specs[item.Type].Item(item.Path)
		if err == nil && !slices.Equal(read.Fields, item.Fields) {
			err = fmt.Errorf("it would lose %v", without(item.Fields, read.Fields))
		}
		if err != nil {
			faults = append(faults, fmt.Errorf("the %v cannot be written to a file, so update it first: %v", item.Ref, err))
		}
	}
	return errors.Join(faults...)
}
