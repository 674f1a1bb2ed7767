package meta

import (
	"slices"
	"strings"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/meta/metapb"
)

// LimitRows has the encoded limits of the namespaces in a state. They have no history, so a Diff cannot tell which of
// two states has the later ones.
type LimitRows map[dsv.Namespace]string

// Add takes a piece of the state.
func (l LimitRows) Add(piece *metapb.State) {
	for _, r := range piece.GetRows() {
		key := r.GetKey()
		if len(key) <= prefixLen || key[prefixLen-1] != kindLimits {
			continue
		}
		if ns, err := dsv.ParseNamespace(strings.TrimSuffix(string(key[prefixLen:]), "\x00")); err == nil {
			l[ns] = string(r.GetValue())
		}
	}
}

// Differing returns, in order, the namespaces that have other limits in other, or that have some in only one state.
func (l LimitRows) Differing(other LimitRows) (namespaces []string) {
	for _, rows := range []LimitRows{l, other} {
		for ns := range rows {
			if l[ns] != other[ns] {
				namespaces = append(namespaces, ns.String())
			}
		}
	}
	slices.Sort(namespaces)
	return slices.Compact(namespaces)
}
