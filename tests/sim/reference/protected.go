package reference

import (
	"slices"
	"strings"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/meta/metapb"
)

// protectsSoundly reports whether a CONFIG may have its protected prefixes, and keeps those of the one before it.
func protectsSoundly(old, d *metapb.ConfigDocument) bool {
	for i, prefix := range d.Protected {
		_, err := dsv.ParseNamespace(prefix)
		if err != nil && prefix != "" || d.Level < 6 || isProtected(prefix, d.Protected[:i]) {
			return false
		}
	}
	for _, prefix := range old.GetProtected() {
		if !isProtected(prefix, d.Protected) {
			return false
		}
	}
	return rises(d.Protected) && len(d.Protected) <= 64 && len(strings.Join(d.Protected, "")) <= 4096
}

func isProtected(name string, prefixes []string) bool {
	return slices.ContainsFunc(prefixes, func(prefix string) bool {
		return prefix == "" || strings.HasPrefix(name+"/", prefix+"/")
	})
}
