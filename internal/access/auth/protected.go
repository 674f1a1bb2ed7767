package auth

import (
	"fmt"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/base/lists"
)

// CheckOrdinary refuses a caller who is not end-to-end in a protected namespace.
func CheckOrdinary(protected dsv.Protected, ns dsv.Namespace) error {
	if !protected.Covers(ns.String()) {
		return nil
	}
	return explained(dsv.CodeProtected, fmt.Sprintf(
		"the prefix %v is protected: no node may see its values, so it works only in end-to-end mode. "+
			"Use dsvctl or the Go client with an end-to-end token and the cluster's fingerprint",
		protected.Touching(ns.String())))
}

// CheckOrdinaryTree is CheckOrdinary for a change that acts on all namespaces under a prefix.
func CheckOrdinaryTree(protected dsv.Protected, tree Prefix) error {
	below := protected.Touching(tree.String())
	if err := CheckOrdinary(protected, tree.ns); err != nil || len(below) == 0 {
		return err
	}
	return explained(dsv.CodeProtected, fmt.Sprintf(
		"this would also act on the protected prefix %s, which only end-to-end tokens may change", below[0]))
}

// CheckMount refuses a change of a mount in a protected namespace.
func CheckMount(protected dsv.Protected, ns dsv.Namespace) error {
	if !protected.Covers(ns.String()) {
		return nil
	}
	return explained(dsv.CodeProtected, fmt.Sprintf(
		"the prefix %v is protected, so no mount there can be made or changed, in either mode. "+
			"Mounts are for Vault's clients, which reach no protected secret", protected.Touching(ns.String())))
}

// CheckEndToEndValue refuses a value that an end-to-end caller would write where a gateway could read it.
func CheckEndToEndValue(protected dsv.Protected, ns dsv.Namespace) error {
	if protected.Covers(ns.String()) {
		return nil
	}
	return explained(dsv.CodeUnprotected, fmt.Sprintf(
		"namespace %v is not protected, so an end-to-end token writes no value there. "+
			"Use an ordinary token, or have the operator run dsvctl protect", ns))
}

// UnderProtection returns the rights that remain when the secret is protected.
func (s *TokenSet) UnderProtection(rights dsv.Rights) dsv.Rights {
	g := s.grants[bucketOf(rights.ID)][rights.ID]
	isToken := rights.Kind == dsv.RightsOfToken && g != nil
	if isToken && (g.EndToEnd || g.Verbs.SignsOnly()) {
		return rights
	}
	if b := s.Policy().Binding(rights.ID); rights.Kind == dsv.RightsOfBinding && b != nil {
		if g := s.grants[bucketOf(b.Token)][b.Token]; g != nil && g.EndToEnd {
			return rights
		}
		if issuer := s.Policy().Issuer(b.IssuerID); issuer != nil && issuer.EndToEnd {
			return rights
		}
	}
	if rights.Kind != dsv.RightsOfRole {
		rights.Verbs = withoutSecretVerbs(rights.Verbs)
		left := lists.FilterMap(rights.Rules, func(r dsv.RuleEffect) (dsv.RuleEffect, bool) {
			r.Verbs = withoutSecretVerbs(r.Verbs)
			return r, len(r.Verbs) > 0
		})
		rights.Rules = append([]dsv.RuleEffect{}, left...)
	}
	return withNote(rights, "the secret is protected: ordinary tokens can have only the audit right on it")
}

func withoutSecretVerbs(names []string) []string {
	verbs, _ := ParseVerbs(names) // An explanation has only known ones.
	return (verbs &^ SecretVerbs).Names()
}

func explained(code dsv.Code, detail string) error {
	return &dsv.Error{Kind: dsv.KindDenied, Code: code, Detail: detail, Err: ErrExplained}
}

// WithoutExplained returns a refusal without its cause [ErrExplained], which only nodes use. It is for clients that
// refuse a request by themselves. It returns nil for nil.
func WithoutExplained(refusal error) error {
	if e := dsv.AsError(refusal); e != nil {
		return dsv.E(e.Kind, e.Code, e.Detail)
	}
	return nil
}
