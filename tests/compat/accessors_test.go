package compat

import (
	"testing"
	"time"

	"github.com/dsvault/dsv"
)

// watchAccessors has the old nodes give out a child token. The check is that its accessor still names it. The tree's
// nodes may spell it differently only if the release had no check digits.
func (old *oldCluster) watchAccessors(t *testing.T) check {
	t.Helper()
	s := old.site
	parentToken := old.samples[0].activeToken
	child, err := s.client(t, parentToken, s.endpoints...).CreateChildToken(t.Context(), time.Hour)
	must(t, err)
	return check{"accessors", func(t *testing.T) {
		found, err := s.client(t, parentToken, s.endpoints...).LookupChild(t.Context(), dsv.TokenRef{Accessor: child.Accessor})
		must(t, err)
		if s.level7 && found.Accessor != child.Accessor {
			t.Errorf("the accessor %s has become %s", child.Accessor, found.Accessor)
		}
	}}
}
