package login

import (
	"fmt"
	"strings"

	"github.com/dsvault/dsv/internal/base/lists"
	"github.com/dsvault/dsv/internal/protocol/health"
)

// Finding returns the warning about issuers whose keys this node cannot get, or nil. Its text is worded to follow the
// node's name.
func (s *Service) Finding() *health.Finding {
	failures := s.keys.failures()
	if len(failures) == 0 {
		return nil
	}
	first := failures[0]
	effect := "so it cannot confirm logins through that issuer"
	if first.hasKeys {
		effect = "and keeps using the last keys that it fetched"
	}
	var others string
	if len(failures) > 1 {
		names := lists.Map(failures[1:], func(f keyFailure) string { return f.issuer })
		others = fmt.Sprintf(". Other issuers that fail: %.200s", strings.Join(names, ", "))
	}
	return health.IssuerKeys.Newf("cannot get the keys of the issuer %s, %s: %.300v%s", first.issuer, effect, first.err, others)
}
