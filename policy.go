package dsv

import (
	"strings"
	"time"
)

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

// Rule grants rights (Verbs) on some secrets. Prefix is a namespace with all below it, or a pattern such as shop:DB,
// shop/*/dev or shop except shop/prod.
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

// IsEndToEndAudience reports whether an audience is [EndToEndAudience], or ends in a dot followed by it. Clients never
// send a JWT whose only audience is such a one to a node.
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
	Role          string              `json:"role"` // the role, or a text for display with all Roles and Variables
	RoleID        string              `json:"role_id"`
	Roles         []string            `json:"roles"`                     // Their rights add up.
	RoleIDs       []string            `json:"role_ids"`                  // one for each of Roles
	Variables     map[string]string   `json:"variables,omitempty"`       // the claim that fills each {name} in the rules of Roles
	Audiences     []string            `json:"audiences"`                 // A JWT needs one of them.
	Claims        map[string][]string `json:"claims"`                    // A JWT needs each claim, with one of its values.
	NameClaim     string              `json:"name_claim,omitempty"`      // names the caller; "" for sub
	TTLSeconds    int64               `json:"ttl_seconds"`               // how long a login lasts
	MaxAgeSeconds int64               `json:"max_age_seconds,omitempty"` // of a JWT; 0 means 2 h for Kubernetes, and else any age
	// MaxTTLSeconds is how long after a login renewals can keep its token valid. Without it or PeriodSeconds, the
	// expiry is fixed.
	MaxTTLSeconds int64 `json:"max_ttl_seconds,omitempty"`
	// PeriodSeconds replaces TTLSeconds, and allows renewals without limit unless MaxTTLSeconds is set.
	PeriodSeconds int64 `json:"period_seconds,omitempty"`

	// Expires is the end of a temporary binding, whose length is TTLSeconds. Such a binding admits no login. It adds its
	// role to Token, or else to the logins of the person or the group in Claims. For a person it has a NameClaim.
	Expires Time   `json:"expires,omitzero"`
	Reason  string `json:"reason,omitempty"`
	Token   string `json:"token,omitempty"` // an id; Issuer is then the word token
}

// TemporaryRole is a role that a caller has from a temporary binding.
type TemporaryRole struct {
	Role    string `json:"role"`
	Binding string `json:"binding"` // ISSUER/NAME
	Expires Time   `json:"expires"`
	Reason  string `json:"reason"`
}

// Identity describes the caller of a request.
type Identity struct {
	Caller   string   `json:"caller"` // the id under which histories list the caller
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

	Temporary []TemporaryRole `json:"temporary,omitempty"` // those of Roles that end by themselves
}

// The kinds of [Rights].
const (
	RightsOfToken   = "token"
	RightsOfLogin   = "login"
	RightsOfBinding = "binding"
	RightsOfRole    = "role"
)

// Rights says what one token, login, binding or role may do with one secret, and why.
type Rights struct {
	Kind    string              `json:"kind"`
	ID      string              `json:"id"`
	Name    string              `json:"name"`             // ISSUER/NAME for a binding
	Verbs   []string            `json:"verbs"`            // those of all rules with the effect RuleAllows
	Rules   []RuleEffect        `json:"rules"`            // those that concern the secret, and a few others
	Omitted int                 `json:"omitted"`          // how many more rules there are
	Claims  map[string][]string `json:"claims,omitempty"` // that a binding demands of a JWT
	Notes   []string            `json:"notes,omitempty"`  // anything else that matters, for display
	Expires Time                `json:"expires"`
}

// The effects that a rule can have on a secret.
const (
	RuleAllows    = "allows"
	RuleExcepts   = "excepts"   // An exception in the rule covers the secret.
	RuleUnfilled  = "unfilled"  // Nothing fills one of its variables, so it allows nothing.
	RuleElsewhere = "elsewhere" // It is about other secrets.
)

// RuleEffect says what one rule does for one secret.
type RuleEffect struct {
	Rule
	Role   string `json:"role,omitempty"` // "" for a token's own prefixes
	Number int    `json:"number"`         // of the rule in its role, from 1
	Effect string `json:"effect"`
	Detail string `json:"detail,omitempty"` // for display: the exception, or the claims on which the effect depends

	// Expires and Reason are those of the temporary binding that gives the role, if one does. Detail names them too.
	Expires Time   `json:"expires,omitzero"`
	Reason  string `json:"reason,omitempty"`
}

// Subject names whose [Rights] are requested. At most one field is set. The zero Subject stands for the caller.
type Subject struct {
	Token   string // an id
	Binding string // ISSUER/NAME
	Role    string
}

// MaxJWT is the length of the longest JWT that can log in, in bytes.
const MaxJWT = 16 << 10

// LoginRequest asks for a short-lived token in exchange for a JWT.
type LoginRequest struct {
	Issuer  string // the issuer's name in the cluster; "" selects it by the JWT
	Binding string // the binding's name; "" selects all bindings that admit the JWT
	JWT     Secret
}

// Login describes a token. It has the token itself if that was just created.
type Login struct {
	Token    Secret `json:"-"`
	Accessor string `json:"accessor"` // identifies this one token, and is no secret
	Caller   string `json:"caller"`   // the id in histories; the same for all logins of one name through one binding
	Name     string `json:"name"`
	Role     string `json:"role,omitempty"` // the role, if Roles has only one
	Issuer   string `json:"issuer,omitempty"`
	Binding  string `json:"binding,omitempty"` // the first of Bindings
	Expires  Time   `json:"expires"`
	// Roles has the names of all roles, whose rights add up.
	Roles []string `json:"roles,omitempty"`
	// Bindings has the names of all bindings that have admitted the login. The first gives the Caller.
	Bindings []string `json:"bindings,omitempty"`
	// IssuerKind is the Kind of the issuer, after a login with a JWT.
	IssuerKind string `json:"issuer_kind,omitempty"`
	// TTL is the seconds that are left by the node's clock. It is 0 only for a token that never expires.
	TTL int64 `json:"ttl_seconds"`
	// Metadata has service_account_name, service_account_namespace and service_account_uid after a pod's login.
	Metadata map[string]string `json:"metadata,omitempty"`
	// Replica is as in [AuditFacts], after a login with a JWT.
	Replica string `json:"replica,omitempty"`
}

// CodeLoginRefused is the code of a login that was refused, with KindDenied. The error's Faults have the reasons.
const CodeLoginRefused Code = "login_refused"

// The reasons for which a login is refused, as the Code of a Fault. The Fault's Name is the claim, if there is one.
const (
	ReasonMalformed      Code = "jwt_malformed"
	ReasonAlgorithm      Code = "unsupported_algorithm"
	ReasonUnknownIssuer  Code = "unknown_issuer"
	ReasonUnknownBinding Code = "unknown_binding"
	ReasonAmbiguous      Code = "ambiguous_binding" // the bindings that admit the JWT cannot be combined: name one
	ReasonIssuer         Code = "wrong_issuer"
	ReasonKey            Code = "unknown_key"
	ReasonSignature      Code = "wrong_signature"
	ReasonExpired        Code = "jwt_expired"
	ReasonNotYetValid    Code = "jwt_not_yet_valid"
	ReasonTooOld         Code = "jwt_too_old"
	ReasonAudience       Code = "wrong_audience"
	ReasonClaimMissing   Code = "claim_missing"
	ReasonClaim          Code = "claim_mismatch"
	ReasonLoggedOut      Code = "logged_out"        // an admin has logged the caller out since the JWT was issued
	ReasonCredentials    Code = "wrong_credentials" // of AppRole
)

// LoginRefused returns the error of a login that is refused for one or more reasons.
func LoginRefused(first Fault, more ...Fault) *Error {
	return &Error{Kind: KindDenied, Code: CodeLoginRefused, Detail: first.Detail, Faults: append([]Fault{first}, more...)}
}

// ChildRequest asks for a child of the caller's token.
type ChildRequest struct {
	// Life is how long the child lasts: an hour if it is 0, and never longer than 24 hours or its parent.
	Life time.Duration
	// Roles are those of the parent's roles that the child keeps. Without any, it keeps all.
	Roles []string
	// Verbs are the only rights that the child's rules grant. Without any, they grant the same as the parent's.
	Verbs []string
	// Namespace, unless it is zero, is the only one in and below which the child has rights. Such a child cannot observe.
	Namespace Namespace
}

// TokenRef names a token by exactly one of its fields. Whoever has the text may act for the token. Only the token
// itself and its parent can use the accessor.
type TokenRef struct {
	Token    Secret
	Accessor string
}

// TokenQuery selects one page of tokens, in the order of their ids.
type TokenQuery struct {
	// Where has conditions that must all hold, such as "name^=ci-", "verb has all read,list" or "expires<now+7d".
	Where []string
	After string // The Next of the previous page.
	Limit int    // The most tokens on the page. 0 means MaxTokenPage.
	Count bool   // TokenPage.Total is wanted.
}

// MaxTokenPage is the most tokens on one page.
const MaxTokenPage = 200

// TokenPage is the answer to a TokenQuery.
type TokenPage struct {
	Tokens []Token `json:"tokens"`
	Next   string  `json:"next"`            // It is empty on the last page.
	Total  *int    `json:"total,omitempty"` // How many tokens match on all pages, if that was asked.
}
