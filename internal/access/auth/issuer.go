package auth

import (
	"cmp"
	"strings"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/meta/metapb"
)

// maxText is the longest URL, audience, claim name or claim value of a setting, in bytes.
const maxText = 512

// Issuer is a source of JWTs that the cluster trusts. Its keys and its CA are not parsed here: all nodes must apply a
// setting alike, whatever their libraries accept.
type Issuer = dsv.Issuer

// IssuerSetting returns the setting that creates an issuer, or that updates it from i's revision if i has an id.
func IssuerSetting(i dsv.Issuer) (*Setting, error) {
	body := &metapb.Issuer{
		Kind:         i.Kind,
		Issuer:       i.Issuer,
		DiscoveryUrl: i.DiscoveryURL,
		JwksUrl:      i.JWKSURL,
		Keys:         i.Keys,
		Ca:           i.CA,
	}
	switch {
	case i.EndToEnd:
		body.Issuer = ""
		body.EndToEndIssuer = i.Issuer
		body.Audience = cmp.Or(i.Audience, dsv.EndToEndAudience)
	case i.Audience != "":
		return nil, dsv.Invalid("audience", "is only for an end-to-end issuer: an ordinary one has its audiences in its bindings")
	}
	return itemSetting(i.PolicyItem, &metapb.PolicyItem{Name: i.Name, Body: &metapb.PolicyItem_Issuer{Issuer: body}})
}

func parseIssuer(m *metapb.PolicyItem) (*Issuer, error) {
	body := m.GetIssuer()
	i := &Issuer{
		PolicyItem:   itemOf(m),
		Kind:         body.GetKind(),
		Issuer:       body.GetIssuer(),
		DiscoveryURL: body.GetDiscoveryUrl(),
		JWKSURL:      body.GetJwksUrl(),
		Keys:         body.GetKeys(),
		CA:           body.GetCa(),
	}
	if i.Issuer == "" && body.GetEndToEndIssuer() != "" {
		i.EndToEnd = true
		i.Issuer = body.GetEndToEndIssuer()
		i.Audience = body.GetAudience()
		if err := checkEndToEndAudience(i.Kind, i.Audience); err != nil {
			return nil, err
		}
	}
	if i.Name == "token" {
		return nil, dsv.Invalid("name", "is reserved: Vault's clients expect their own routes under auth/token")
	}
	err := cmp.Or(checkIssuerName("name", i.Name), checkText("issuer", i.Issuer), checkKind(i), checkKeySource(i))
	if err != nil {
		return nil, err
	}
	return i, nil
}

func checkKind(i *Issuer) error {
	switch i.Kind {
	case dsv.IssuerJWT, dsv.IssuerKubernetes:
		return nil
	case dsv.IssuerSPIFFE:
		if strings.Trim(i.Issuer, "abcdefghijklmnopqrstuvwxyz0123456789-_.") != "" {
			return dsv.Invalid("issuer", "must be a trust domain, like example.org")
		}
		return nil
	}
	return dsv.Invalid("kind", "must be jwt, kubernetes or spiffe")
}

func checkKeySource(i *Issuer) error {
	sources := 0
	for _, source := range []string{i.DiscoveryURL, i.JWKSURL, i.Keys} {
		if source != "" {
			sources++
		}
	}
	switch {
	case sources != 1:
		return dsv.Invalid("keys", "need exactly one source: discovery, a JWKS URL, or the keys themselves")
	case i.DiscoveryURL != "":
		return checkURL("discovery_url", i.DiscoveryURL)
	case i.JWKSURL != "":
		return checkURL("jwks_url", i.JWKSURL)
	case i.CA != "":
		return dsv.Invalid("ca", "is of no use with keys that are not fetched")
	}
	return nil
}

func checkURL(field, url string) error {
	rest, secure := strings.CutPrefix(url, "https://")
	host, _, _ := strings.Cut(rest, "/")
	if !secure || host == "" || strings.ContainsAny(host, "@ ") {
		return dsv.Invalid(field, "must be an https:// URL without a user name")
	}
	return checkText(field, url)
}

func checkText(field, text string) error {
	if text == "" || len(text) > maxText || strings.ContainsFunc(text, isControl) {
		return dsv.Invalid(field, "must be 1 to 512 bytes, without control characters")
	}
	return nil
}

func isControl(r rune) bool { return r < ' ' || 0x7f <= r && r <= 0x9f }
