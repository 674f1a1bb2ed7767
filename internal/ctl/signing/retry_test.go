package signing

import (
	"context"
	"testing"
	"testing/synctest"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/access/auth"
)

func TestASettingOutlastsAFailover(t *testing.T) {
	unknown := dsv.E(dsv.KindUnknownOutcome, dsv.CodeOutcomeUnknown, "unknown")
	exists := dsv.E(dsv.KindConflict, dsv.CodeExists, "exists")
	for name, c := range map[string]struct {
		kind    string
		answers []error // The last one is repeated.
		want    error
	}{
		"a later try succeeds":        {auth.RoleType, []error{unknown, unknown, nil}, nil},
		"the first try made a token":  {auth.TokenType, []error{unknown, exists}, nil},
		"somebody else made the role": {auth.RoleType, []error{unknown, exists}, unknown},
		"a refusal is not repeated":   {auth.TokenType, []error{exists, nil}, exists},
		"the time runs out":           {auth.TokenType, []error{unknown}, unknown},
	} {
		synctest.Test(t, func(t *testing.T) {
			tries := 0
			put := func(context.Context, dsv.Setting) (dsv.SettingApplied, error) {
				tries++
				return dsv.SettingApplied{}, c.answers[min(tries, len(c.answers))-1]
			}
			if _, err := putSetting(t.Context(), put, dsv.Setting{Type: c.kind}, 0); err != c.want {
				t.Errorf("%s: got %v, want %v", name, err, c.want)
			}
		})
	}
}
