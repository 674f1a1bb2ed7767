// Package policyfile turns what users write about roles, issuers and bindings into settings. The flags of dsvctl and
// the file of dsvctl access apply fill the same specs. [Read] reads such a file, and [Plan] compares it with a cluster.
package policyfile

import (
	"bytes"
	"cmp"
	"crypto/x509"
	"errors"
	"fmt"
	"maps"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/access/auth"
	"github.com/dsvault/dsv/internal/access/jwt"
	"github.com/dsvault/dsv/internal/base/textfile"
	"github.com/dsvault/dsv/internal/ctl/oidc"
)

// RoleSpec describes a role.
type RoleSpec struct {
	Rules []RuleSpec `yaml:"rules"`
}

// RuleSpec describes a rule.
type RuleSpec struct {
	Prefix string `yaml:"prefix"` // "/" for all namespaces, so that a forgotten prefix grants nothing
	Verbs  Values `yaml:"verbs"`
}

// Item returns the role with a name.
func (s RoleSpec) Item(name string) (Item, error) {
	role := dsv.Role{PolicyItem: dsv.PolicyItem{Name: name}}
	for i, rule := range s.Rules {
		if rule.Prefix == "" {
			return Item{}, fmt.Errorf("rule %d has no prefix: name a namespace, or / for all of them", i+1)
		}
		// A variable that is not set, as in shop:$KEY, must not grant the whole namespace.
		if ns, key, found := strings.Cut(rule.Prefix, ":"); found && ns != "" && key == "" {
			return Item{}, fmt.Errorf("in rule %d (%.80q), the key is empty: for the whole namespace, leave out the colon", i+1, rule.Prefix)
		}
		if pattern, err := auth.ParsePattern(rule.Prefix); err == nil { // The cluster stores this spelling. validated reports a fault.
			rule.Prefix = pattern.String()
		}
		role.Rules = append(role.Rules, dsv.Rule{Prefix: rule.Prefix, Verbs: ExpandVerbs(rule.Verbs)})
	}
	return roleItem(role).validated()
}

// IssuerTypes are the values of IssuerSpec.Type.
var IssuerTypes = []string{"github", "gitlab", "kubernetes", "spiffe", "oidc"}

// presets has the kind and the usual iss of each type.
var presets = map[string]struct{ kind, url string }{
	"github":     {dsv.IssuerJWT, "https://token.actions.githubusercontent.com"},
	"gitlab":     {dsv.IssuerJWT, "https://gitlab.com"},
	"kubernetes": {dsv.IssuerKubernetes, "https://kubernetes.default.svc.cluster.local"},
	"spiffe":     {dsv.IssuerSPIFFE, ""},
	"oidc":       {dsv.IssuerJWT, ""},
}

// IssuerSpec describes an issuer. Its keys are found by discovery unless another source is given.
type IssuerSpec struct {
	Type        string `yaml:"type"` // "" for the issuer's name if that is a type, and else oidc
	URL         string `yaml:"url"`
	TrustDomain string `yaml:"trust_domain"`
	JWKSURL     string `yaml:"jwks_url"`
	KeysFile    string `yaml:"keys_file"`
	CAFile      string `yaml:"ca_file"`
	Keys        string `yaml:"keys"` // the text, in place of KeysFile
	CA          string `yaml:"ca"`   // the text, in place of CAFile
	EndToEnd    bool   `yaml:"end_to_end,omitempty"`
	Audience    string `yaml:"audience"` // of an end-to-end issuer

	dir string // against which relative file names are resolved
}

// Item returns the issuer with a name. It reads the spec's files, and contacts no server.
func (s IssuerSpec) Item(name string) (Item, error) {
	usualType := name
	if s.EndToEnd {
		usualType = strings.TrimSuffix(name, "-e2e")
		s.Audience = cmp.Or(s.Audience, dsv.EndToEndAudience)
	}
	preset, known := presets[cmp.Or(s.Type, usualType)]
	if !known && s.Type != "" {
		return Item{}, errors.New("the type must be one of " + strings.Join(IssuerTypes, ", "))
	}
	issuer := dsv.Issuer{
		PolicyItem: dsv.PolicyItem{Name: name},
		Kind:       cmp.Or(preset.kind, dsv.IssuerJWT),
		Issuer:     cmp.Or(strings.TrimPrefix(s.TrustDomain, "spiffe://"), s.URL, preset.url),
		JWKSURL:    s.JWKSURL,
		EndToEnd:   s.EndToEnd,
		Audience:   s.Audience,
	}
	discovers := s.JWKSURL == "" && s.KeysFile == "" && s.Keys == ""
	switch spiffe := issuer.Kind == dsv.IssuerSPIFFE; {
	case spiffe && (s.TrustDomain == "" || s.URL != "" || discovers):
		return Item{}, errors.New("a SPIFFE issuer needs a trust domain in place of a URL, " +
			"and its bundle as a keys file or a JWKS URL")
	case !spiffe && s.TrustDomain != "":
		return Item{}, errors.New("a trust domain needs the type spiffe")
	case issuer.Issuer == "":
		return Item{}, errors.New("the URL is missing: give the iss claim of the issuer's JWTs")
	case issuer.Kind == dsv.IssuerKubernetes && discovers && s.URL == "":
		return Item{}, errors.New("give the cluster's public issuer URL, " +
			"or a keys file from: kubectl get --raw /openid/v1/jwks")
	case discovers:
		issuer.DiscoveryURL = oidc.DiscoveryURL(issuer.Issuer)
	}

	var err error
	issuer.Keys, err = s.readPublic("keys", s.Keys, s.KeysFile, func(text []byte) error { return checkKeys(text, issuer.Kind) })
	if err != nil {
		return Item{}, err
	}
	if issuer.CA, err = s.readPublic("ca", s.CA, s.CAFile, checkCA); err != nil {
		return Item{}, err
	}
	item := issuerItem(issuer)
	item.checkReplace = func(last Item) error { return s.checkDefaults(issuer, last) }
	return item.validated()
}

// checkDefaults refuses an update in which a default would change whose JWTs count. With a forgotten URL, the bindings
// of a private GitLab would admit whoever owns the same project path on the public one.
func (s IssuerSpec) checkDefaults(next dsv.Issuer, last Item) error {
	old, exists := last.Value.(dsv.Issuer)
	switch {
	case !exists:
		return nil
	case s.URL == "" && s.TrustDomain == "" && next.Issuer != old.Issuer:
		return fmt.Errorf("the %v has the URL %.200q, which this would reset to the default %s: give the URL explicitly",
			last.Ref, old.Issuer, next.Issuer)
	case s.Type == "" && next.Kind != old.Kind:
		return fmt.Errorf("the %v has the type %.20q, which this would reset to the default %s: give the type explicitly",
			last.Ref, old.Kind, next.Kind)
	}
	return auth.CheckSameMode(&next, &old)
}

// maxPublicFile leaves room for the rest of a setting.
const maxPublicFile = 60 << 10

// readPublic returns the text of a field, which is given inline or by the name of a file, or "" for neither.
func (s IssuerSpec) readPublic(field, inline, name string, check func([]byte) error) (string, error) {
	switch {
	case inline != "" && name != "":
		return "", fmt.Errorf("%s and %[1]s_file are both given: keep one of them", field)
	case len(inline) > maxPublicFile:
		return "", fmt.Errorf("%s is larger than %d KiB", field, maxPublicFile>>10)
	case inline != "":
		return publicText(field, []byte(inline), check)
	case name == "":
		return "", nil
	}
	if !filepath.IsAbs(name) {
		name = filepath.Join(s.dir, name)
	}
	text, err := textfile.ReadAtMost(name, maxPublicFile)
	if _, tooLarge := errors.AsType[*textfile.TooLargeError](err); tooLarge && field == "ca" {
		return "", fmt.Errorf("%w: give only the issuer's own CA. A public one needs no file, since nodes trust those of their system", err)
	}
	if err != nil {
		return "", err
	}
	return publicText(name, text, check)
}

// publicText checks a text that every observer of the cluster will see, and returns the form in which it is stored.
func publicText(name string, text []byte, check func([]byte) error) (string, error) {
	// A checkout with other line ends must not change the issuer, since that would invalidate its logins.
	text = bytes.ReplaceAll(text, []byte("\r\n"), []byte("\n"))
	text = bytes.TrimSpace(textfile.PEM(text))
	if privateKey.Match(text) {
		return "", fmt.Errorf("%s has a private key, and was not sent: give the public part alone", name)
	}
	if err := check(text); err != nil {
		return "", fmt.Errorf("%s: %w", name, err)
	}
	return string(text), nil
}

// privateKey finds a private key in PEM, and a private or symmetric one in a JWK.
var privateKey = regexp.MustCompile(`PRIVATE KEY-----|"[dk]"\s*:`)

func checkKeys(text []byte, kind string) error {
	use := jwt.UseSignature
	if kind == dsv.IssuerSPIFFE {
		use = jwt.UseSVID
	}
	set, err := jwt.ParseKeySet(text, use)
	if err != nil || len(set.Keys) > 0 {
		return err
	}
	faults := []error{errors.New("it has no usable key")}
	for _, id := range slices.Sorted(maps.Keys(set.Unusable)) {
		faults = append(faults, fmt.Errorf("key %.64q: %w", id, set.Unusable[id]))
	}
	return errors.Join(faults...)
}

func checkCA(text []byte) error {
	if !x509.NewCertPool().AppendCertsFromPEM(text) {
		return errors.New("it has no certificate in PEM form")
	}
	return nil
}
