package gateway

import (
	"context"
	"encoding/json"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/access/auth"
	"github.com/dsvault/dsv/internal/audit"
	"github.com/dsvault/dsv/internal/protocol/health"
)

// policyPageSize is the size in bytes at which a page of the policy ends.
const policyPageSize = 256 << 10

// ListPolicy returns one page of the bindings, issuers and roles. Pass next as after to get the next page; it is "" on
// the last one.
func (a *AccessAdmin) ListPolicy(_ context.Context, s *Session, after string) (_ dsv.Policy, next string, _ error) {
	s.Recorder.Annotate(audit.Entry{Operation: dsv.AuditList, Detail: "roles, issuers and bindings"})
	if err := a.authorizeAndReserve(s, 4*policyPageSize); err != nil {
		return dsv.Policy{}, "", err
	}
	policy := a.partitions.Tokens().Policy()
	list := dsv.Policy{Roles: []dsv.Role{}, Issuers: []dsv.Issuer{}, Bindings: []dsv.Binding{}}
	page := &policyPage{after: after}
	// The cursors ascend, because a blank sorts before every character of a name.
	for _, b := range policy.Bindings() {
		addToPage(page, &list.Bindings, auth.BindingType+" "+b.Issuer+" "+b.Name, func() dsv.Binding { return b.Describe(policy) })
	}
	for _, i := range policy.Issuers() {
		addToPage(page, &list.Issuers, auth.IssuerType+" "+i.Name, func() dsv.Issuer { return describeIssuer(*i) })
	}
	for _, r := range policy.Roles() {
		addToPage(page, &list.Roles, auth.RoleType+" "+r.Name, r.Describe)
	}
	return list, page.next, nil
}

func describeIssuer(i dsv.Issuer) dsv.Issuer {
	if i.EndToEnd {
		i.Kind += dsv.EndToEndKindSuffix
	}
	return i
}

// policyPage selects the items of one page.
type policyPage struct {
	after string
	size  int
	next  string // the cursor of the item that has filled the page
}

func addToPage[T any](page *policyPage, list *[]T, cursor string, describe func() T) {
	if cursor <= page.after || page.next != "" {
		return
	}
	item := describe()
	*list = append(*list, item)
	encoded, _ := json.Marshal(item) // Plain fields always encode.
	page.size += len(encoded)
	if page.size >= policyPageSize {
		page.next = cursor
	}
}

// HasIssuer reports whether this node knows an issuer of that name. That is no secret: a refused login reveals it too.
func (a *AccessAdmin) HasIssuer(name string) bool {
	return a.partitions.Tokens().Policy().IssuerNamed(name) != nil
}

// HasEndToEndIssuer reports whether JWTs with these claims are for an end-to-end issuer. That is no secret: a refused
// login reveals it too.
func (a *AccessAdmin) HasEndToEndIssuer(iss, audience string) (bool, error) {
	if err := a.health.CanAuthenticate(); err != nil {
		return false, err
	}
	for _, i := range a.partitions.Tokens().Policy().Issuers() {
		if i.EndToEnd && i.Issuer == iss && i.Audience == audience {
			return true, nil
		}
	}
	return false, a.health.Refusal(health.TokensUnread)
}

// HasBinding reports whether this node knows a binding. Nobody may learn that before a JWT's signature is verified.
func (a *AccessAdmin) HasBinding(issuer, name string) bool {
	return a.partitions.Tokens().Policy().BindingNamed(issuer, name) != nil
}
