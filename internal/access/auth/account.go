package auth

import (
	"fmt"
	"strings"
)

// DescribeAccount returns what messages call the token or binding of a [Caller.Account]. The account may be any text.
func (s *TokenSet) DescribeAccount(account string) string {
	kind, id, _ := strings.Cut(account, ":")
	if !IsID(id) {
		return "an unknown caller"
	}
	if kind == "binding" {
		if b := s.Policy().Binding(id); b != nil {
			return fmt.Sprintf("the binding %q (%s)", b.Name, id)
		}
		return "the deleted binding " + id
	}
	if g := s.grants[bucketOf(id)][id]; g != nil {
		return fmt.Sprintf("the token %q (%s)", g.Name, id)
	}
	return "the revoked token " + id
}
