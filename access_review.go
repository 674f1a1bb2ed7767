package dsv

import "time"

// ReviewQuery asks who had which rights in a period.
type ReviewQuery struct {
	// Target is a pattern as in a Rule, without variables and exceptions. "" stands for all namespaces.
	Target string
	Since  time.Time // a year before Until if it is zero
	Until  time.Time // exclusive; now if it is zero
	// Verbs narrows the rights to these, and to those of admins, who can give them.
	Verbs []string
	// Layers are namespaces that the target inherits from, besides those that the cluster has recorded.
	Layers []Namespace
	// WithoutUse leaves out who has used the rights, and the check of the audit log.
	WithoutUse bool
}

// AccessReview says who had which rights in a period, and who has used them.
type AccessReview struct {
	Target string `json:"target"`
	Since  Time   `json:"since"`
	Until  Time   `json:"until"`
	Node   NodeID `json:"node"` // that has computed it
	// KnownSince is when the history of access begins.
	KnownSince Time `json:"known_since"`
	// Complete means that no gap has the kind ReviewHistory or ReviewAudit, and Verified that none has ReviewUnverified.
	Complete bool        `json:"complete"`
	Verified bool        `json:"verified"`
	Gaps     []ReviewGap `json:"gaps"`
	// Witnesses are the members that have the same history of access.
	Witnesses []NodeID    `json:"witnesses"`
	Rights    []HeldRight `json:"rights"`
}

// AddGap notes what the review cannot know or prove.
func (r *AccessReview) AddGap(g ReviewGap) {
	r.Gaps = append(r.Gaps, g)
	if g.Kind == ReviewUnverified {
		r.Verified = false
	} else {
		r.Complete = false
	}
}

// The kinds of a [ReviewGap].
const (
	ReviewHistory    = "history"    // rights may be missing
	ReviewAudit      = "audit"      // logins and uses may be missing
	ReviewUnverified = "unverified" // too few members agree, or an audit chain has a problem
)

// ReviewGap is something that a review cannot know or prove.
type ReviewGap struct {
	Kind   string `json:"kind"`
	From   Time   `json:"from"`   // zero if it has no known start
	Until  Time   `json:"until"`  // zero if it has no end
	Detail string `json:"detail"` // for display
}

// RightsOfOperator is the kind of the [HeldRight] of an operator key.
const RightsOfOperator = "operator"

// EndedByExpiry is the EndedBy of a [HeldRight] that has run out.
const EndedByExpiry = "expiry"

// The values of HeldRight.Used.
const (
	UsedYes     = "yes"
	UsedNo      = "no"
	UsedUnknown = "unknown" // no use shows, but the audit log has a gap
)

// HeldRight is what one rule has allowed a token, a binding or an operator key, for as long as that stayed the same. The
// right of a token is also that of its children.
type HeldRight struct {
	Kind   string              `json:"kind"` // RightsOfToken, RightsOfBinding or RightsOfOperator
	ID     string              `json:"id"`
	Name   string              `json:"name"`
	Verbs  []string            `json:"verbs"`
	Role   string              `json:"role,omitempty"`
	Rule   string              `json:"rule"`             // its pattern; "/" for all namespaces
	Layer  string              `json:"layer,omitempty"`  // the rule reaches the target only through this layer
	Claims map[string][]string `json:"claims,omitempty"` // that a binding demands of a JWT
	Notes  []string            `json:"notes,omitempty"`  // for display

	// From and Until may lie outside the period of the review. Until is zero while the right is held.
	From    Time   `json:"from"`
	Until   Time   `json:"until"`
	Expires Time   `json:"expires"`
	Reason  string `json:"reason,omitempty"` // that was given with it

	GrantedBy     string `json:"granted_by"`
	GrantedByName string `json:"granted_by_name,omitempty"`
	EndedBy       string `json:"ended_by,omitempty"` // a caller, or EndedByExpiry
	EndedByName   string `json:"ended_by_name,omitempty"`

	// Used, LastUsed and Users are about the period of the review. Used is empty if it was not asked for.
	Used     string      `json:"used,omitempty"`
	LastUsed Time        `json:"last_used"`
	Users    []RightUser `json:"users"`
}

// RightUser is somebody who has used a right, or had it through a login.
type RightUser struct {
	Caller    string `json:"caller"`
	Name      string `json:"name"` // empty for callers who were only counted, as in AuditFacts.Summed
	Logins    uint64 `json:"logins"`
	LastLogin Time   `json:"last_login"`
	LoggedOut Time   `json:"logged_out"` // by an admin, after the last login
	Uses      uint64 `json:"uses"`
	LastUsed  Time   `json:"last_used"`
}
