package dsv

import "strings"

// SharedAudience is the audience of a cluster that has none of its own: one that was made before format level 9, or by
// dsvnode dev. A JWT for it that one such cluster has seen can log in to the others.
const SharedAudience = "dsv"

const (
	clusterAudiencePrefix = "dsv-"
	clusterAudienceDigits = 12
)

// ClusterAudience returns the audience that belongs to the cluster with an id, such as dsv-3f9a2c71b04e.
func ClusterAudience(clusterID string) string {
	return clusterAudiencePrefix + clusterID[:min(len(clusterID), clusterAudienceDigits)]
}

// IsClusterAudience reports whether an audience has the form that [ClusterAudience] gives it.
func IsClusterAudience(audience string) bool {
	digits, found := strings.CutPrefix(audience, clusterAudiencePrefix)
	return found && len(digits) == clusterAudienceDigits && strings.Trim(digits, "0123456789abcdef") == ""
}

// EndToEndAudienceFor returns the audience that an end-to-end client asks for if its settings have the given one. That
// is [EndToEndAudience] in place of none, and in place of a cluster's, which is for ordinary logins. Clusters can share
// an end-to-end audience, because no node sees those JWTs.
func EndToEndAudienceFor(configured string) string {
	if configured == "" || IsClusterAudience(configured) {
		return EndToEndAudience
	}
	return configured
}
