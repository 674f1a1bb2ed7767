package meta

import (
	"fmt"
	"slices"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/format"
)

// maxProtectedBytes bounds all protected prefixes together, since reports and backups carry every CONFIG.
const maxProtectedBytes = 4 << 10

// CheckProtected returns a KindInvalid error for prefixes that no CONFIG can have.
func CheckProtected(prefixes dsv.Protected) error {
	size := 0
	for _, prefix := range prefixes {
		size += len(prefix)
		if _, err := dsv.ParseNamespace(prefix); err != nil && prefix != "" {
			return dsv.Invalid("prefix", fmt.Sprintf("%.80q %s", prefix, dsv.AsError(err).Detail))
		}
	}
	if len(prefixes) > dsv.MaxProtected || size > maxProtectedBytes {
		return dsv.Invalid("", fmt.Sprintf("a cluster has at most %d protected prefixes, of %d bytes in all: "+
			"protect a namespace above several of them", dsv.MaxProtected, maxProtectedBytes))
	}
	return nil
}

// validProtected reports whether the protected prefixes are well-formed, and in their shortest sorted form.
func (c Config) validProtected() bool {
	if !c.Level.Has(format.Protected) {
		return len(c.Protected) == 0
	}
	return CheckProtected(c.Protected) == nil && slices.Equal(c.Protected, c.Protected.With())
}

// keepsProtected reports whether c protects all that the CONFIG before it did.
func (c Config) keepsProtected(before Config) bool {
	return slices.Equal(c.Protected, c.Protected.With(before.Protected...))
}
