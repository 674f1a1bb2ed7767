package meta

import (
	"slices"

	"github.com/dsvault/dsv"
)

// validProtected reports whether the protected prefixes are well-formed, and in their shortest sorted form.
func (c Config) validProtected() bool {
	if len(c.Protected) == 0 {
		return true
	}
	if c.Level < ProtectedLevel || len(c.Protected) > dsv.MaxProtected {
		return false
	}
	for _, prefix := range c.Protected {
		if ns, _ := dsv.ParseNamespace(prefix); ns.String() != prefix {
			return false
		}
	}
	return slices.Equal(c.Protected, c.Protected.With())
}

// keepsProtected reports whether c protects all that the CONFIG before it did.
func (c Config) keepsProtected(before Config) bool {
	return slices.Equal(c.Protected, c.Protected.With(before.Protected...))
}
