package preflight

import (
	"cmp"
	"slices"
	"time"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/access/auth"
)

// Loss names the verbs that the protection of a prefix takes from a token or a binding.
type Loss struct {
	Prefix string   `json:"prefix"`
	Kind   string   `json:"kind"` // as in dsv.Rights
	ID     string   `json:"id"`
	Name   string   `json:"name"`
	Verbs  []string `json:"verbs"`
}

// Losses returns what the listed tokens and bindings lose if further prefixes are protected.
func Losses(before auth.Listing, added dsv.Protected) []Loss {
	after := before
	after.Protected = before.Protected.With(added...)
	now := time.Now()
	losses := []Loss{}
	for _, prefix := range added {
		tree, err := auth.ParsePrefix(prefix)
		if err != nil {
			continue
		}
		kept := map[string][]string{}
		for _, r := range after.WhoCanAccessTree(tree, now) {
			kept[r.Kind+r.ID] = r.Verbs
		}
		for _, r := range before.WhoCanAccessTree(tree, now) {
			lost := slices.DeleteFunc(r.Verbs, func(verb string) bool { return slices.Contains(kept[r.Kind+r.ID], verb) })
			if len(lost) > 0 {
				losses = append(losses, Loss{Prefix: cmp.Or(prefix, "/"), Kind: r.Kind, ID: r.ID, Name: r.Name, Verbs: lost})
			}
		}
	}
	slices.SortStableFunc(losses, func(a, b Loss) int { return cmp.Or(cmp.Compare(a.Kind, b.Kind), cmp.Compare(a.Name, b.Name)) })
	return losses
}
