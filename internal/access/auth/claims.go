package auth

import (
	"encoding/hex"
	"encoding/json"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"unicode"

	"github.com/dsvault/dsv/internal/base/crypt"
	"github.com/dsvault/dsv/internal/meta/metapb"
)

// Condition requires a claim of a JWT to have one of some values.
//
// A claim that begins with / is a JSON pointer (RFC 6901) through objects. Any other is a top-level name, even if it
// has dots. Booleans and numbers are compared as they are written. For a list, one element must match. A * at the start
// or the end of a value matches any text.
type Condition struct {
	Claim  string
	Values []string

	ignoresDomainCase bool
}

// BindsEmail reports whether a binding has a condition on the claim email.
func BindsEmail(m *metapb.Binding) bool {
	return slices.ContainsFunc(m.GetConditions(), func(c *metapb.Binding_Condition) bool { return isEmail(c.GetClaim()) })
}

// DomainCaseMatters reports whether value is an email address with upper-case letters in its domain, and the condition
// is an older one that does not ignore their case.
func (c Condition) DomainCaseMatters(value string) bool {
	return isEmail(c.Claim) && !c.ignoresDomainCase && lowerDomain(value) != value
}

func isEmail(claim string) bool { return claim == "email" || claim == "/email" }

// lowerDomain returns an address with its domain in lower case. It changes only A to Z, since Unicode's rules would turn
// other domains into this one.
func lowerDomain(address string) string {
	at := strings.LastIndexByte(address, '@')
	if at < 0 {
		return address
	}
	lower := []byte(address)
	for i := at; i < len(lower); i++ {
		if 'A' <= lower[i] && lower[i] <= 'Z' {
			lower[i] += 'a' - 'A'
		}
	}
	return string(lower)
}

// ClaimError says which claim of a JWT a binding refuses. It does not reveal what the binding expects.
type ClaimError struct {
	Claim string
	Got   []string // empty if the claim is missing
}

func (e *ClaimError) Error() string {
	if len(e.Got) == 0 {
		return fmt.Sprintf("claim %q is missing", e.Claim)
	}
	return fmt.Sprintf("claim %q is %.200q, which the binding does not accept", e.Claim, strings.Join(e.Got, ", "))
}

// Match checks the audience and the bound claims of a JWT, and returns the name of its caller. Numbers in claims
// must be json.Number. The error is a *ClaimError. Signature, issuer and times are not checked here.
func (b *Binding) Match(claims map[string]any) (name string, err error) {
	audiences := ClaimValues(claims, "aud")
	if !slices.ContainsFunc(audiences, func(a string) bool { return slices.Contains(b.Audiences, a) }) {
		return "", &ClaimError{Claim: "aud", Got: audiences}
	}
	for _, c := range b.Conditions {
		values := ClaimValues(claims, c.Claim)
		if !slices.ContainsFunc(values, c.Accepts) {
			return "", &ClaimError{Claim: c.Claim, Got: values}
		}
	}
	names := ClaimValues(claims, b.nameClaim())
	unprintable := func(r rune) bool { return !unicode.IsPrint(r) }
	if len(names) != 1 || names[0] == "" || strings.ContainsFunc(names[0], unprintable) {
		return "", &ClaimError{Claim: b.nameClaim(), Got: names}
	}
	return shortName(names[0]), nil
}

// shortName cuts a name to MaxName bytes. A hash at its end keeps different names apart.
func shortName(name string) string {
	if len(name) <= MaxName {
		return name
	}
	hash := "~" + hex.EncodeToString(crypt.Sum([]byte(name))[:16])
	return strings.ToValidUTF8(name[:MaxName-len(hash)], "") + hash
}

// Accepts reports whether one value of the claim satisfies the condition.
func (c Condition) Accepts(value string) bool {
	return slices.ContainsFunc(c.Values, func(pattern string) bool {
		return valueMatches(pattern, value) || c.ignoresDomainCase && valueMatches(lowerDomain(pattern), lowerDomain(value))
	})
}

func valueMatches(pattern, value string) bool {
	if prefix, wildcard := strings.CutSuffix(pattern, "*"); wildcard {
		return strings.HasPrefix(value, prefix)
	}
	if suffix, wildcard := strings.CutPrefix(pattern, "*"); wildcard {
		return strings.HasSuffix(value, suffix)
	}
	return value == pattern
}

func malformedPattern(pattern string) bool {
	return strings.Count(pattern, "*") > 1 || strings.Contains(strings.Trim(pattern, "*"), "*")
}

var pointerEscapes = strings.NewReplacer("~1", "/", "~0", "~")

// claimValue returns a claim as JSON has it, or nil.
func claimValue(claims map[string]any, claim string) any {
	value := claims[claim]
	if pointer, ok := strings.CutPrefix(claim, "/"); ok {
		value = claims
		for name := range strings.SplitSeq(pointer, "/") {
			object, _ := value.(map[string]any)
			value = object[pointerEscapes.Replace(name)]
		}
	}
	return value
}

// ClaimValues returns the texts that a [Condition] on a claim is compared with.
func ClaimValues(claims map[string]any, claim string) []string {
	value := claimValue(claims, claim)
	elements, isList := value.([]any)
	if !isList {
		elements = []any{value}
	}
	var texts []string
	for _, element := range elements {
		switch v := element.(type) {
		case string:
			texts = append(texts, v)
		case bool:
			texts = append(texts, strconv.FormatBool(v))
		case json.Number:
			texts = append(texts, v.String())
		}
	}
	return texts
}
