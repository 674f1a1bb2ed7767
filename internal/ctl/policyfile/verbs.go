package policyfile

import (
	"slices"

	"github.com/dsvault/dsv/internal/access/auth"
)

// A preset must keep its verbs in later releases, or an unchanged access file would change a cluster's rights.
const (
	reader = auth.Read | auth.List | auth.History | auth.Watch
	writer = reader | auth.Create | auth.Update | auth.Delete | auth.Undelete
	owner  = writer | auth.Destroy | auth.Import | auth.Audit
)

// VerbPresets are the names that stand for several verbs. Nodes do not know them.
var VerbPresets = map[string]auth.Verb{"reader": reader, "writer": writer, "owner": owner}

// ExpandVerbs replaces each preset by its verbs. It keeps all other names, so that their parser can refuse a wrong one.
func ExpandVerbs(names []string) []string {
	var ofPresets auth.Verb
	for _, name := range names {
		ofPresets |= VerbPresets[name]
	}
	if ofPresets == 0 {
		return names
	}
	verbs := ofPresets.Names()
	for _, name := range names {
		if VerbPresets[name] == 0 && !slices.Contains(verbs, name) {
			verbs = append(verbs, name)
		}
	}
	return verbs
}
