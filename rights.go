package dsv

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
	Rules   []RuleEffect        `json:"rules"`            // those that bear on the secret, and a few others
	Omitted int                 `json:"omitted"`          // how many more rules there are
	Claims  map[string][]string `json:"claims,omitempty"` // that a binding demands of a JWT
	Notes   []string            `json:"notes,omitempty"`  // what else counts, for people
	Expires Time                `json:"expires"`
}

// The effects that a rule can have on a secret.
const (
	RuleAllows    = "allows"
	RuleExcepts   = "excepts"   // An exception has the secret.
	RuleUnfilled  = "unfilled"  // Nothing fills one of its variables, so it allows nothing.
	RuleElsewhere = "elsewhere" // It is about other secrets.
)

// RuleEffect says what one rule does for one secret.
type RuleEffect struct {
	Rule
	Role   string `json:"role,omitempty"` // "" for a token's own prefixes
	Number int    `json:"number"`         // of the rule in its role, from 1
	Effect string `json:"effect"`
	Detail string `json:"detail,omitempty"` // for people: the exception, or the claims on which the effect depends
}

// Subject names whose [Rights] are asked for. At most one field is set, and none stands for the caller.
type Subject struct {
	Token   string // an id
	Binding string // ISSUER/NAME
	Role    string
}
