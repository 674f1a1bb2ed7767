package control

import (
	"strings"

	"google.golang.org/protobuf/proto"

	"github.com/dsvault/dsv/internal/access/auth"
	"github.com/dsvault/dsv/internal/meta/metapb"
)

// Summary says in a few words what a valid setting does.
func Summary(s *metapb.Setting) string {
	what := s.GetType() + " " + s.GetId()
	switch {
	case s.GetType() == auth.LogoutType:
		logout, _ := logoutOf(s) // Validate has read it.
		return "log out " + auth.TargetOf(logout).String()
	case IsRevocation(s) && s.GetType() == auth.TokenType:
		return "revoke " + what
	case IsRevocation(s):
		return "delete " + what
	case s.GetType() != auth.TokenType:
		var item metapb.PolicyItem
		_ = proto.Unmarshal(s.GetValue(), &item) // Validate has read it.
		return "set " + what + " (" + item.GetName() + ")"
	}
	var token metapb.Token
	_ = proto.Unmarshal(s.GetValue(), &token) // Validate has read it.
	summary := "create " + what + " (" + token.GetName() + ")"
	if len(token.GetVerbs()) == 0 {
		return summary
	}
	return summary + ": " + strings.Join(token.GetVerbs(), ",") + " in /" + strings.Join(token.GetPrefixes(), " /")
}
