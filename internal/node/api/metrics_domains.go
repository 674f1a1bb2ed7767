package api

import (
	"slices"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/base/metrics"
	"github.com/dsvault/dsv/internal/protocol/placement"
)

// addDomainMetrics adds the series of one failure domain. A series that does not apply is 0 rather than absent, so that
// an alerting rule sees it change.
func addDomainMetrics(add metrics.Add, d dsv.Domain) {
	flags := func(name, help, label string, all, set []string) {
		for _, word := range all {
			value := 0.0
			if slices.Contains(set, word) {
				value = 1
			}
			add(name, help, value, map[string]string{"kind": d.Kind, "domain": d.Name, label: word})
		}
	}
	add("dsv_domain_shards", "The most shards of one version that a failure domain holds.",
		float64(d.Shards), map[string]string{"kind": d.Kind, "domain": d.Name})
	flags("dsv_domain_loss", "1 if the loss of a failure domain would now have this cost.", "cost", placement.Costs, d.Costs)
	flags("dsv_domain_exposes", "1 if control of a failure domain gives this away.", "what", placement.Exposures, d.Exposes)
}
