package auth

import (
	"iter"
	"maps"
	"slices"
)

// Change puts one setting into a [TokenSet], or removes it.
type Change struct {
	Type string
	ID   string
	// Value is nil to remove the setting, and a Grant for TokenType. A value of another type must never change, and
	// those of equal settings must be deeply equal.
	Value any
}

// With returns the snapshot of a later revision, with the changes made in their order. A grant that
// [Grant.Validate] refuses removes its token.
func (s *TokenSet) With(revision uint64, changes []Change) *TokenSet {
	later := &TokenSet{revision: revision, grants: s.grants, others: copyOf(s.others)}
	var copiedBuckets [len(s.grants)]bool
	copiedTypes := map[string]bool{}
	for _, c := range changes {
		if c.Type == TokenType {
			i := bucketOf(c.ID)
			if !copiedBuckets[i] {
				copiedBuckets[i] = true
				later.grants[i] = copyOf(s.grants[i])
			}
			changeGrant(later.grants[i], c)
			continue
		}
		if !copiedTypes[c.Type] {
			copiedTypes[c.Type] = true
			later.others[c.Type] = copyOf(s.others[c.Type])
		}
		if c.Value == nil {
			delete(later.others[c.Type], c.ID)
		} else {
			later.others[c.Type][c.ID] = c.Value
		}
	}
	return later
}

func changeGrant(bucket map[string]*grantEntry, c Change) {
	g, granted := c.Value.(Grant)
	if !granted || g.Validate() != nil {
		delete(bucket, c.ID)
		return
	}
	g.Prefixes = slices.Clone(g.Prefixes)
	bucket[g.ID] = &grantEntry{Grant: g}
}

// copyOf differs from maps.Clone in that the copy is never nil, and has no room left over from deleted entries.
func copyOf[V any](m map[string]V) map[string]V {
	c := make(map[string]V, len(m))
	maps.Copy(c, m)
	return c
}

// Lookup returns a setting other than a token. V is the type of the values of settingType.
func Lookup[V any](s *TokenSet, settingType, id string) (V, bool) {
	value, found := s.others[settingType][id].(V)
	return value, found
}

// All yields the ids and values of all settings of a type other than tokens, in no fixed order.
func All[V any](s *TokenSet, settingType string) iter.Seq2[string, V] {
	return func(yield func(string, V) bool) {
		for id, value := range s.others[settingType] {
			if !yield(id, value.(V)) {
				return
			}
		}
	}
}
