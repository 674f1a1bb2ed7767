package dsv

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

// StoreReport is the outcome of a reload, in which a node compares the settings in its memory, and their indexes, with
// those in its store. The node has mended all differences.
type StoreReport struct {
	Node   NodeID `json:"node"`
	Reload uint64 `json:"reload"` // The number of the reload since the node's start.
	Done   bool   `json:"done"`   // While it is false, the fields below are not set.

	Settings    int     `json:"settings"` // How many were read.
	Revision    uint64  `json:"revision"` // The revision of those settings.
	Differences int     `json:"differences"`
	Drift       []Drift `json:"drift,omitempty"` // The first 1,000 differences.
	Took        Millis  `json:"took_ms"`
	Next        Time    `json:"next,omitzero"` // When the node reloads again by itself.
}

// Drift is one setting in which a node's memory or index differed from its store.
type Drift struct {
	Kind DriftKind `json:"kind"`
	Type string    `json:"type"` // The type of the setting, such as "token".
	ID   string    `json:"id"`
}

// DriftKind says how a setting differed.
type DriftKind string

// The kinds of drift.
const (
	DriftMissing DriftKind = "missing" // Only the store had the setting.
	DriftExtra   DriftKind = "extra"   // Only the memory had it.
	DriftChanged DriftKind = "changed" // Both had it, with different contents.
	DriftIndex   DriftKind = "index"   // Its index rows were wrong.
)
