package auth

func (g *Grant) expired(nowMicros int64) bool {
	return g.ExpiresMicros != 0 && nowMicros >= g.ExpiresMicros
}

// Expired reports whether c adds a token that has expired at nowMicros.
func (c Change) Expired(nowMicros int64) bool {
	g, isToken := c.Value.(Grant)
	return isToken && g.expired(nowMicros)
}

// Expired returns the changes that remove all tokens that have expired at nowMicros.
func (s *TokenSet) Expired(nowMicros int64) []Change {
	var removals []Change
	for _, bucket := range s.grants {
		for id, g := range bucket {
			if g.expired(nowMicros) {
				removals = append(removals, Change{Type: TokenType, ID: id})
			}
		}
	}
	return removals
}
