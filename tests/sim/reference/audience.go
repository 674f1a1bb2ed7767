package reference

import (
	"regexp"
	"slices"

	"github.com/dsvault/dsv/internal/meta/metapb"
)

var audienceOfACluster = regexp.MustCompile(`^dsv(-[0-9a-f]{12})?$`)

// keepsAudience reports whether a CONFIG may say that the cluster has its own audience, and agrees with the one before it.
func keepsAudience(old, d *metapb.ConfigDocument) bool {
	return (!d.OwnAudience || d.Level >= 9) && (old == nil || old.OwnAudience == d.OwnAudience)
}

// keepsClustersApart reports whether an item admits no JWT that the nodes of another cluster see.
func (m *Machine) keepsClustersApart(item *metapb.PolicyItem) bool {
	if m.config.Level < 9 {
		return true
	}
	own := "dsv"
	if m.config.OwnAudience {
		own = "dsv-" + m.configRow.ClusterId[:12]
	}
	isForeign := func(audience string) bool { return audience != own && audienceOfACluster.MatchString(audience) }
	return !audienceOfACluster.MatchString(soleAudience(item.GetIssuer())) && !slices.ContainsFunc(item.GetBinding().GetAudiences(), isForeign)
}
