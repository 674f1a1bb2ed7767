package dsv

import "strings"

// TreeOptions say which secrets of a tree of namespaces to list.
type TreeOptions struct {
	Below string // only this namespace and those below it; "" = all that the caller may list

	// ListOptions apply to each namespace, except that After and Limit are about the whole list. SyncMarks,
	// LastChange and History are only for the list of one namespace.
	ListOptions
}

// Start returns where a page begins: after a secret, or after a whole namespace if the key is zero. It refuses options
// that a tree does not have.
func (o TreeOptions) Start() (Path, error) {
	if o.SyncMarks || o.LastChange || o.History {
		return Path{}, Invalid("options", "has SyncMarks, LastChange or History, which are only for one namespace")
	}
	if o.After == "" {
		return Path{}, nil
	}
	var after Path
	var err error
	if ns, key, hasKey := strings.Cut(o.After, ":"); hasKey {
		after, err = ParsePath(ns, key)
	} else {
		after.NS, err = ParseNamespace(ns)
	}
	if err != nil {
		return Path{}, Invalid("after", "must be the field next of the page before")
	}
	return after, nil
}

// MaxErased is how many namespaces with secrets one call can erase.
const MaxErased = 256

// EraseOptions say how much to erase.
type EraseOptions struct {
	Recursive bool // also the namespaces below; without it, a secret in one of those gives CodeNotEmpty
}

// Erased says that nothing is left of a namespace.
type Erased struct {
	Namespace Namespace `json:"namespace"`
	Purged    int       `json:"purged"` // the secrets that this request has purged, without rotation records
}
