package placement

import (
	"fmt"
	"slices"
	"strings"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/base/lists"
)

// Join returns a text like "n1, n2".
func Join(ids []dsv.NodeID) string {
	return strings.Join(lists.Map(ids, func(id dsv.NodeID) string { return string(id) }), ", ")
}

// Describe returns a text like "zone a (n1, n2, k1): its loss stops writes".
func Describe(d dsv.Domain) string {
	return fmt.Sprintf("%s %s (%s): %s", d.Kind, d.Name, Join(slices.Concat(d.Nodes, d.Keepers)), DescribeImpact(d))
}

// DescribeImpact says what the loss of a domain costs, and what the domain exposes.
func DescribeImpact(d dsv.Domain) string {
	text := "its loss " + loss(d)
	if slices.Contains(d.Exposes, dsv.ExposesSecrets) {
		text += fmt.Sprintf("; it holds %d shards, enough to read secrets", d.Shards)
	}
	if slices.Contains(d.Exposes, dsv.ExposesRootKeys) {
		text += "; its keepers are enough to unseal any node"
	}
	return text
}

func loss(d dsv.Domain) string {
	var effects []string
	stopped := applicable([]string{dsv.CostWrites, dsv.CostReads, dsv.CostUnsealing}, lists.Set(d.Costs))
	if len(stopped) > 0 {
		list := strings.Join(stopped, " and ")
		effects = append(effects, "stops "+strings.Replace(list, " and ", ", ", len(stopped)-2))
	}
	switch {
	case slices.Contains(d.Costs, dsv.CostData):
		effects = append(effects, "can destroy secrets of any age")
	case slices.Contains(d.Costs, dsv.CostRecentData):
		effects = append(effects, "can destroy acknowledged writes")
	case len(effects) == 0:
		return "costs nothing"
	default:
		effects = append(effects, "destroys nothing")
	}
	return strings.Join(effects, ", and ")
}
