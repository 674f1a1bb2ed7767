package meta

import (
	"bytes"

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
		if ns, err := dsv.ParseNamespace(string(bytes.TrimSuffix(key[prefixLen:], []byte{0}))); err == nil {
			l[ns] = string(r.GetValue())
		}
	}
}
