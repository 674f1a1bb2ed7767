package auth

import (
	"fmt"

	"github.com/dsvault/dsv"
)

// BelongsToACluster reports whether an audience is the own one of some cluster, or the shared one.
func BelongsToACluster(audience string) bool {
	return audience == dsv.SharedAudience || dsv.IsClusterAudience(audience)
}

// CheckAudiences refuses a binding that would admit the JWTs which the nodes of another cluster see. own is the audience
// of this cluster. Nodes use this rule when they apply the log, so changing it needs a new format level.
func CheckAudiences(path string, audiences []string, own string) error {
	for _, audience := range audiences {
		if BelongsToACluster(audience) && audience != own {
			return dsv.Invalid("", fmt.Sprintf("the binding %s cannot have the audience %s, since other clusters see the JWTs for it: "+
				"leave it out, and the binding gets this cluster's audience %s", path, audience, own))
		}
	}
	return nil
}
