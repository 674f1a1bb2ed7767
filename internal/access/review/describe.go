package review

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/access/auth"
	"github.com/dsvault/dsv/internal/access/control"
	"github.com/dsvault/dsv/internal/base/crypt"
	"github.com/dsvault/dsv/internal/base/lists"
	"github.com/dsvault/dsv/internal/meta/metapb"
)

// facts are the parts of a description.
type facts []string

// add leaves out a fact without a value.
func (f *facts) add(name string, values ...string) {
	if text := strings.Join(values, ", "); text != "" {
		*f = append(*f, name+" "+text)
	}
}

func (f *facts) addSeconds(name string, seconds int64) {
	if seconds != 0 {
		f.add(name, (time.Duration(seconds) * time.Second).String())
	}
}

func (f *facts) addIf(holds bool, fact string) {
	if holds {
		*f = append(*f, fact)
	}
}

func (f facts) String() string { return strings.Join(f, "; ") }

// describe returns one line for the item before a change, and one for it afterwards. Of a CONFIG, they have only what
// differs.
func describe(c *metapb.AccessChange) (before, after string) {
	old, next := factsOf(c.GetType(), c.GetBefore()), factsOf(c.GetType(), c.GetAfter())
	if c.GetType() == control.ConfigType {
		return without(old, next).String(), without(next, old).String()
	}
	return old.String(), next.String()
}

func without(f, other facts) facts {
	return slices.DeleteFunc(slices.Clone(f), func(fact string) bool { return slices.Contains(other, fact) })
}

func factsOf(changeType string, row []byte) (f facts) {
	switch {
	case len(row) == 0:
	case changeType == control.ConfigType:
		f.addConfig(decode[metapb.ConfigDocument](row))
	case changeType == auth.TokenType:
		f.addToken(auth.Describe(decode[metapb.Token](row)))
	case changeType == auth.LogoutType:
		logout := decode[metapb.Logout](row)
		f.add("logged out at", timeText(dsv.TimeOf(logout.GetUpdatedUs())))
	default:
		switch item := itemOf(row).(type) {
		case dsv.Role:
			f.addRole(item)
		case dsv.Issuer:
			f.addIssuer(item)
		case dsv.Binding:
			f.addBinding(item)
		}
	}
	return f
}

func (f *facts) addToken(t dsv.Token) {
	f.add("token", t.Name)
	f.add("role", t.Roles...)
	for _, prefix := range t.Prefixes {
		f.addRule(dsv.Rule{Prefix: prefix, Verbs: t.Verbs})
	}
	f.add("expires", cmp.Or(timeText(t.Expires), "never"))
	f.addIf(t.EndToEnd, "end-to-end")
}

func (f *facts) addRule(r dsv.Rule) {
	f.add("rule", cmp.Or(r.Prefix, "/")+"="+strings.Join(r.Verbs, ","))
}

func (f *facts) addRole(r dsv.Role) {
	f.add("role", r.Name)
	for _, rule := range r.Rules {
		f.addRule(rule)
	}
}

func (f *facts) addIssuer(i dsv.Issuer) {
	hashOf := func(text string) string {
		if text == "" {
			return ""
		}
		return "with the hash " + keyID(crypt.Sum([]byte(text)))
	}
	f.add("issuer", i.Name)
	f.add("kind", i.Kind)
	f.add("iss", i.Issuer)
	f.add("discovery URL", i.DiscoveryURL)
	f.add("JWKS URL", i.JWKSURL)
	f.add("keys", hashOf(i.Keys))
	f.add("CA", hashOf(i.CA))
	f.add("audience", i.Audience)
	f.addIf(i.EndToEnd, "end-to-end")
}

func (f *facts) addBinding(b dsv.Binding) {
	f.add("binding", auth.BindingPath(b.Issuer, b.Name))
	f.add("role", b.Roles...)
	f.add("claims", ClaimTexts(b.Claims)...)
	for _, name := range slices.Sorted(maps.Keys(b.Variables)) {
		f.add("variable", name+"="+b.Variables[name])
	}
	f.add("audience", b.Audiences...)
	f.add("name claim", b.NameClaim)
	f.addSeconds("ttl", b.TTLSeconds)
	f.addSeconds("max ttl", b.MaxTTLSeconds)
	f.addSeconds("period", b.PeriodSeconds)
	f.addSeconds("max age", b.MaxAgeSeconds)
	f.add("for the token", b.Token)
	f.add("expires", timeText(b.Expires))
	f.add("reason", b.Reason)
}

func (f *facts) addConfig(doc *metapb.ConfigDocument) {
	f.add("members", doc.GetMembers()...)
	f.add("member keys", lists.Map(doc.GetMemberKeys(), keyID)...)
	f.add("compromised members", doc.GetCompromised()...)
	f.add("operator keys", lists.Map(doc.GetOperators(), keyID)...)
	f.add("protected prefixes", doc.GetProtected()...)
	f.add("format level", fmt.Sprint(doc.GetLevel()))
	f.add("log generation", fmt.Sprint(doc.GetGeneration()))
}

// ClaimTexts returns the claims that a binding demands, as in groups=dev|ops.
func ClaimTexts(claims map[string][]string) (texts []string) {
	for _, claim := range slices.Sorted(maps.Keys(claims)) {
		texts = append(texts, claim+"="+strings.Join(claims[claim], "|"))
	}
	return texts
}

// timeText returns "" for the zero time.
func timeText(t dsv.Time) string {
	if t.IsZero() {
		return ""
	}
	return t.UTC().Format(time.RFC3339)
}
