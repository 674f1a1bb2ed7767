package auth

import (
	"iter"
	"reflect"
)

// Len returns the number of settings of all types.
func (s *TokenSet) Len() int {
	n := 0
	for _, bucket := range s.grants {
		n += len(bucket)
	}
	for _, ofType := range s.others {
		n += len(ofType)
	}
	return n
}

// Keys yields the type and the id of every setting, in no fixed order.
func (s *TokenSet) Keys() iter.Seq2[string, string] {
	return func(yield func(settingType, id string) bool) {
		for _, bucket := range s.grants {
			for id := range bucket {
				if !yield(TokenType, id) {
					return
				}
			}
		}
		for settingType, ofType := range s.others {
			for id := range ofType {
				if !yield(settingType, id) {
					return
				}
			}
		}
	}
}

// Compare reports whether the set has the setting that c names, and whether it has it with the value of c.
func (s *TokenSet) Compare(c Change) (found, equal bool) {
	if c.Type != TokenType {
		value, found := s.others[c.Type][c.ID]
		return found, found && reflect.DeepEqual(value, c.Value)
	}
	g, found := s.grants[bucketOf(c.ID)][c.ID]
	return found, found && reflect.DeepEqual(g.Grant, c.Value)
}
