package setup

import (
	"bytes"
	"slices"

	"github.com/dsvault/dsv/internal/meta"
	"github.com/dsvault/dsv/internal/meta/metapb"
)

// ChainContinues reports whether all begins with the CONFIGs of first. It compares each: an attacker with a
// replaced key can sign a true later CONFIG after a forged one.
func ChainContinues(all, first []*metapb.Config) bool {
	return len(all) >= len(first) && slices.Equal(meta.Fingerprints(all[:len(first)]), meta.Fingerprints(first))
}

// ChainFingerprint returns the fingerprint of the last CONFIG which has replaced a key of the operator, "" if none has.
func ChainFingerprint(all []*metapb.Config) (last string) {
	var before meta.Config
	for i, sum := range meta.Fingerprints(all) {
		now, _ := meta.Accept(before, all[i])
		if i > 0 && !slices.EqualFunc(now.Operators, before.Operators, bytes.Equal) {
			last = sum
		}
		before = now
	}
	return last
}

// ChainHasKey reports whether one of some CONFIGs has a public key, of a member or of the operator.
func ChainHasKey(configs []*metapb.Config, key []byte) bool {
	return slices.ContainsFunc(configs, func(c *metapb.Config) bool { return bytes.Contains(c.GetDocument(), key) })
}
