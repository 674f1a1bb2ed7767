package auth

import (
	"cmp"
	"slices"
	"time"
)

// ShortLife is the longest life of a token whose expiry needs no announcement: whoever made it has meant it to end.
const ShortLife = 24 * time.Hour

// ExpiringToken is a token that will soon expire.
type ExpiringToken struct {
	ID, Name  string
	Expires   time.Time
	Successor string // the id of a later token with the same name that lasts longer, or ""
}

// Expiring returns the tokens that are valid now and expire within a time, the earliest first. It leaves out those that
// were made for ShortLife or less. A token with a successor still counts, since its service may not have got that yet.
func (s *TokenSet) Expiring(now time.Time, within time.Duration) []ExpiringToken {
	var ending []*Grant
	for _, bucket := range s.grants {
		for _, g := range bucket {
			endsSoon := !g.expired(now.UnixMicro()) && g.expired(now.Add(within).UnixMicro())
			if endsSoon && g.ExpiresMicros-g.CreatedMicros > ShortLife.Microseconds() {
				ending = append(ending, &g.Grant)
			}
		}
	}
	if len(ending) == 0 {
		return nil
	}
	newest := s.newestNamedLike(ending)
	found := make([]ExpiringToken, len(ending))
	for i, g := range ending {
		found[i] = ExpiringToken{ID: g.ID, Name: g.Name, Expires: time.UnixMicro(g.ExpiresMicros)}
		if next := newest[g.Name]; g.Name != "" && !next.expired(g.ExpiresMicros) {
			found[i].Successor = next.ID
		}
	}
	slices.SortFunc(found, func(a, b ExpiringToken) int { return cmp.Or(a.Expires.Compare(b.Expires), cmp.Compare(a.ID, b.ID)) })
	return found
}

// newestNamedLike returns, for the name of each of some grants, the newest grant with that name.
func (s *TokenSet) newestNamedLike(grants []*Grant) map[string]*Grant {
	newest := map[string]*Grant{}
	for _, g := range grants {
		newest[g.Name] = g
	}
	for _, bucket := range s.grants {
		for _, g := range bucket {
			if known := newest[g.Name]; known != nil && g.CreatedMicros > known.CreatedMicros {
				newest[g.Name] = &g.Grant
			}
		}
	}
	return newest
}
