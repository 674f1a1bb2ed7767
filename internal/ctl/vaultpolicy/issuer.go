package vaultpolicy

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/dsvault/dsv/internal/access/auth"
	"github.com/dsvault/dsv/internal/base/textfile"
	"github.com/dsvault/dsv/internal/ctl/policyfile"
)

// method is a mount of Vault for logins.
type method struct {
	Type     string
	Accessor string

	path   string // below auth/
	config methodConfig
	tuning tuning
	roles  map[string]loginRole

	appRoles map[string]appRole
	refusal  error // why the AppRoles could not be read
}

type methodConfig struct {
	DiscoveryURL string   `json:"oidc_discovery_url"`
	DiscoveryCA  string   `json:"oidc_discovery_ca_pem"`
	JWKSURL      string   `json:"jwks_url"`
	JWKSCA       string   `json:"jwks_ca_pem"`
	Keys         []string `json:"jwt_validation_pubkeys"`
	BoundIssuer  string   `json:"bound_issuer"`
	DefaultRole  string   `json:"default_role"`
	Algorithms   []string `json:"jwt_supported_algs"`

	KubernetesIssuer string   `json:"issuer"`
	KubernetesKeys   []string `json:"pem_keys"`
}

func (m *method) isKubernetes() bool { return m.Type == "kubernetes" }

func (m *method) isAppRole() bool { return m.Type == "approle" }

func (m *method) takesJWTs() bool { return m.Type == "jwt" || m.Type == "oidc" || m.isKubernetes() }

func (t *translation) checkLoginOptions() error {
	for _, option := range []map[string]string{t.options.IssuerURLs, t.options.KeysFiles, t.options.Audiences} {
		for path := range option {
			isNamed := func(m method) bool { return m.path == path && m.takesJWTs() }
			if !slices.ContainsFunc(t.source.methods, isNamed) {
				return fmt.Errorf("the source has no JWT or Kubernetes login at %.100q", "auth/"+path)
			}
		}
	}
	return nil
}

// addMethod adds the issuer and the bindings of a method. It fails only if the options for it are wrong.
func (t *translation) addMethod(m method) error {
	about := "auth/" + m.path
	switch {
	case m.path == "token", m.isAppRole():
		return nil
	case !m.takesJWTs():
		t.omit(about, "logins by %s are not imported: use dsvctl token create for programs, and single sign-on for people", m.Type)
		return nil
	}
	issuer, err := t.issuerOf(m)
	if err != nil {
		return err
	}
	if issuer.URL == "" {
		t.omit(about, "Vault does not know the claim iss of its JWTs: give --issuer-url %s=URL", m.path)
		return nil
	}
	name := inNamespace(t.source.Namespace, m.path)
	if _, err := issuer.Item(name); err != nil {
		if t.options.IssuerURLs[m.path] != "" || t.options.KeysFiles[m.path] != "" {
			return fmt.Errorf("the issuer for %s: %v", about, err)
		}
		t.omit(about, "it gives no valid issuer: %v", err)
		return nil
	}
	t.File.Issuers[name] = issuer
	if m.isKubernetes() && issuer.Keys == "" {
		t.note(about, "the nodes must reach %s without credentials. Otherwise give --keys-file %s=FILE", issuer.URL, m.path)
	}
	if len(m.config.Algorithms) > 0 {
		t.note(about, "jwt_supported_algs does not come: DSV takes each algorithm that it knows for the issuer's keys")
	}
	var others []string
	for _, role := range slices.Sorted(maps.Keys(m.roles)) {
		if err := t.addBinding(auth.BindingPath(name, role), m, issuer, m.roles[role]); err != nil {
			t.omit(about+"/role/"+role, "%v", err)
		} else if !strings.EqualFold(role, m.config.DefaultRole) {
			others = append(others, role)
		}
	}
	if m.config.DefaultRole != "" && len(others) > 0 {
		t.addExcess(excessDefaultRole, about, fmt.Sprintf("its clients must name the role %s, or they may also get %s",
			m.config.DefaultRole, strings.Join(others, ", ")))
	}
	return nil
}

func (t *translation) issuerOf(m method) (policyfile.IssuerSpec, error) {
	c := m.config
	issuer := policyfile.IssuerSpec{Type: "oidc", URL: cmp.Or(c.BoundIssuer, c.DiscoveryURL)}
	if m.isKubernetes() {
		issuer.Type = "kubernetes"
		if c.KubernetesIssuer != "kubernetes/serviceaccount" { // Those tokens never expire, and DSV refuses them.
			issuer.URL = c.KubernetesIssuer
		}
	}
	given := t.options.IssuerURLs[m.path]
	if given != "" && c.BoundIssuer != "" && given != c.BoundIssuer {
		return issuer, fmt.Errorf("auth/%s takes only the issuer %.200q: leave out its --issuer-url", m.path, c.BoundIssuer)
	}
	issuer.URL = cmp.Or(given, issuer.URL)

	keys := slices.Concat(c.Keys, c.KubernetesKeys)
	switch file := t.options.KeysFiles[m.path]; {
	case file != "":
		text, err := textfile.Read(file)
		if err != nil || len(text) == 0 {
			return issuer, cmp.Or(err, fmt.Errorf("%s is empty", file))
		}
		issuer.Keys = string(text)
	case len(keys) > 0:
		issuer.Keys = strings.Join(keys, "\n")
	case c.JWKSURL != "":
		issuer.JWKSURL = c.JWKSURL
		issuer.CA = c.JWKSCA
	default:
		issuer.CA = c.DiscoveryCA
		if !m.isKubernetes() && issuer.URL != c.DiscoveryURL {
			t.note("auth/"+m.path, "the nodes discover its keys at %s, which Vault does not", issuer.URL)
		}
	}
	return issuer, nil
}
