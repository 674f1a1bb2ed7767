package dsv

import "strings"

// Policy says who may log in, and with which rights.
type Policy struct {
	Roles    []Role    `json:"roles"`
	Issuers  []Issuer  `json:"issuers"`
	Bindings []Binding `json:"bindings"`
}

// PolicyItem is what roles, issuers and bindings have in common.
type PolicyItem struct {
	ID        string `json:"id"` // A name that is deleted and created again gets another id.
	Name      string `json:"name"`
	Revision  uint64 `json:"revision"` // 1 when it is created, and one more with each update
	Updated   Time   `json:"updated"`
	UpdatedBy string `json:"updated_by"`
}

// Rule allows verbs on some secrets. Prefix is a namespace with all below it, or a pattern such as shop:DB, shop/*/dev
// or shop except shop/prod.
type Rule struct {
	Prefix string   `json:"prefix"` // "" for all namespaces
	Verbs  []string `json:"verbs"`
}

// Role is a named list of rules. Its callers may do what any of the rules allows.
type Role struct {
	PolicyItem
	Rules []Rule `json:"rules"`
}

// The kinds of issuers.
const (
	IssuerJWT        = "jwt"
	IssuerKubernetes = "kubernetes"
	IssuerSPIFFE     = "spiffe"
)

// Issuer is a source of JWTs that the cluster trusts. It has exactly one of DiscoveryURL, JWKSURL and Keys.
type Issuer struct {
	PolicyItem
	Kind         string `json:"kind"`
	Issuer       string `json:"issuer"`                  // the exact claim iss, or a SPIFFE trust domain
	DiscoveryURL string `json:"discovery_url,omitempty"` // of the OpenID configuration document
	JWKSURL      string `json:"jwks_url,omitempty"`      // of a JSON Web Key Set or a SPIFFE bundle
	Keys         string `json:"keys,omitempty"`          // a JSON Web Key Set, a SPIFFE bundle, or public keys in PEM
	CA           string `json:"ca,omitempty"`            // PEM, trusted for the URLs in place of the system's roots

	// EndToEnd says that its logins are for end-to-end mode alone. It is fixed when the issuer is created, as is Audience.
	EndToEnd bool `json:"end_to_end,omitempty"`
	// Audience is the sole claim aud of an end-to-end issuer's JWTs. No gateway may see a JWT that has it.
	Audience string `json:"audience,omitempty"`
}

// EndToEndAudience is the audience of an end-to-end issuer, and the one that its clients ask for, unless another is named.
const EndToEndAudience = "dsv-e2e"

// IsEndToEndAudience reports whether an audience is [EndToEndAudience], or ends in a dot and that. Clients give no
// gateway a JWT that has only such an audience.
func IsEndToEndAudience(audience string) bool {
	return strings.HasSuffix("."+audience, "."+EndToEndAudience)
}

// EndToEndKindSuffix follows the kind of an end-to-end issuer in the HTTP API, so that clients of earlier releases cannot
// take it for an ordinary one, and export it as such. Package client removes it.
const EndToEndKindSuffix = "-e2e"

// Binding gives roles to certain JWTs of an issuer. Its name is unique among the bindings of that issuer.
type Binding struct {
	PolicyItem
	Issuer        string              `json:"issuer"`
	IssuerID      string              `json:"issuer_id"`
	Role          string              `json:"role"` // the role, or a text for people with all Roles and Variables
	RoleID        string              `json:"role_id"`
	Roles         []string            `json:"roles"`                     // Their rights add up.
	RoleIDs       []string            `json:"role_ids"`                  // one for each of Roles
	Variables     map[string]string   `json:"variables,omitempty"`       // the claim that fills each {name} in the rules of Roles
	Audiences     []string            `json:"audiences"`                 // A JWT needs one of them.
	Claims        map[string][]string `json:"claims"`                    // A JWT needs each claim, with one of its values.
	NameClaim     string              `json:"name_claim,omitempty"`      // names the caller; "" for sub
	TTLSeconds    int64               `json:"ttl_seconds"`               // how long a login lasts
	MaxAgeSeconds int64               `json:"max_age_seconds,omitempty"` // of a JWT; 0 means 2 h for Kubernetes, and else any age
	// MaxTTLSeconds is how long after a login renewals can keep its token valid. Without it or a period, the end is fixed.
	MaxTTLSeconds int64 `json:"max_ttl_seconds,omitempty"`
	// PeriodSeconds takes the place of TTLSeconds, and lets renewals go on for ever unless MaxTTLSeconds is set.
	PeriodSeconds int64 `json:"period_seconds,omitempty"`
}

// Identity describes the caller of a request.
type Identity struct {
	Caller   string   `json:"caller"` // as histories name it
	Name     string   `json:"name"`
	Role     string   `json:"role,omitempty"` // the role, if Roles has only one
	Roles    []string `json:"roles,omitempty"`
	Issuer   string   `json:"issuer,omitempty"`   // of a login
	Binding  string   `json:"binding,omitempty"`  // the first of Bindings
	Bindings []string `json:"bindings,omitempty"` // of a login
	Accessor string   `json:"accessor,omitempty"` // of the token, as in a Login
	Rules    []Rule   `json:"rules"`
	Expires  Time     `json:"expires"`

	EndToEnd  bool      `json:"end_to_end,omitempty"`
	Protected Protected `json:"protected,omitempty"` // all such prefixes of the cluster
}
