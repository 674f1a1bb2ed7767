package control

import (
	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/access/auth"
	"github.com/dsvault/dsv/internal/format"
	"github.com/dsvault/dsv/internal/meta"
	"github.com/dsvault/dsv/internal/meta/metapb"
)

// checkAudiences refuses a binding with the audience of another cluster, and an end-to-end issuer with that of any.
func checkAudiences(conf meta.Config, item *metapb.PolicyItem) error {
	if !conf.Level.Has(format.Audience) {
		return nil
	}
	if i := item.GetIssuer(); i.GetIssuer() == "" && dsv.IsClusterAudience(i.GetAudience()) {
		return auth.ErrOrdinaryAudience
	}
	return auth.CheckAudiences(auth.ItemPath(item), item.GetBinding().GetAudiences(), conf.Audience())
}
