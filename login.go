package dsv

// MaxJWT is the length of the longest JWT that can log in, in bytes.
const MaxJWT = 16 << 10

// LoginRequest asks for a short-lived token in exchange for a JWT.
type LoginRequest struct {
	Issuer  string // the issuer's name in the cluster; "" selects it by the JWT
	Binding string // the binding's name; "" selects all bindings that admit the JWT
	JWT     Secret
}

// Login describes a token, and has the token itself where a login has just made it.
type Login struct {
	Token    Secret `json:"-"`
	Accessor string `json:"accessor"` // identifies this one token, and is no secret
	Caller   string `json:"caller"`   // as history has it; the same for all logins of one name through one binding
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
}

// CodeLoginRefused is the code of a login that was refused, with KindDenied. The error's Faults have the reasons.
const CodeLoginRefused Code = "login_refused"

// The reasons for which a login is refused, as the Code of a Fault. The Fault's Name is the claim, if there is one.
const (
	ReasonMalformed      Code = "jwt_malformed"
	ReasonAlgorithm      Code = "unsupported_algorithm"
	ReasonUnknownIssuer  Code = "unknown_issuer"
	ReasonUnknownBinding Code = "unknown_binding"
	ReasonAmbiguous      Code = "ambiguous_binding" // the bindings that admit the JWT cannot add up: name one
	ReasonIssuer         Code = "wrong_issuer"
	ReasonKey            Code = "unknown_key"
	ReasonSignature      Code = "wrong_signature"
	ReasonExpired        Code = "jwt_expired"
	ReasonNotYetValid    Code = "jwt_not_yet_valid"
	ReasonTooOld         Code = "jwt_too_old"
	ReasonAudience       Code = "wrong_audience"
	ReasonClaimMissing   Code = "claim_missing"
	ReasonClaim          Code = "claim_mismatch"
	ReasonLoggedOut      Code = "logged_out"        // an administrator has logged the caller out since the JWT was issued
	ReasonCredentials    Code = "wrong_credentials" // of AppRole
)

// LoginRefused returns the error of a login that is refused for one or more reasons.
func LoginRefused(first Fault, more ...Fault) *Error {
	return &Error{Kind: KindDenied, Code: CodeLoginRefused, Detail: first.Detail, Faults: append([]Fault{first}, more...)}
}
