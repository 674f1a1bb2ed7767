package vault

import (
	"cmp"
	"net/http"
	"slices"
	"time"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/node/api"
)

// serverVersion is the release of Vault whose KV engine this package matches. Clients parse it to choose features.
const serverVersion = "1.15.0+dsv"

// buildDate stands for the time of the build, which some clients require. DSV's builds are reproducible, and record none.
const buildDate = "1970-01-01T00:00:00Z"

// Cluster is what anybody may know about the cluster.
type Cluster struct {
	Name, ID  string
	Quorum    dsv.Quorum
	Members   int
	Reachable int // members that are connected to this node, itself included
}

// health is GET and HEAD sys/health. Its status says whether this node can serve reads.
func (c *call) health() error {
	query := c.query()
	active := statusOverride(query, "activecode", http.StatusOK)
	inactive := statusOverride(query, "sealedcode", http.StatusServiceUnavailable)
	if query.err != nil {
		return query.err
	}
	readable := c.readyFor("read")
	status := inactive
	if readable {
		status = active
	}
	cluster := c.protocol.cluster()
	return sendJSON(c.Call, status, object{
		"initialized":                  true,
		"sealed":                       c.CheckSeal() != nil,
		"standby":                      false,
		"performance_standby":          false,
		"replication_performance_mode": "disabled",
		"replication_dr_mode":          "disabled",
		"server_time_utc":              time.Now().Unix(),
		"version":                      serverVersion,
		"cluster_name":                 cluster.Name,
		"cluster_id":                   cluster.ID,
		"dsv": object{
			"readable":  readable,
			"writable":  c.readyFor("write"),
			"quorum":    cluster.Quorum,
			"members":   cluster.Members,
			"reachable": cluster.Reachable,
		},
	})
}

func statusOverride(query *params, name string, standard int) int {
	status := cmp.Or(query.integer(name), standard)
	if status < 200 || status > 599 {
		query.refuse(name, "expected a status from 200 to 599")
	}
	return status
}

func (c *call) readyFor(need string) bool {
	return !slices.ContainsFunc(c.Checks(need), func(check api.Check) bool { return !check.OK })
}

// sealStatus is GET sys/seal-status. The threshold and the shares are those of values, and not of a root key.
func (c *call) sealStatus() error {
	cluster := c.protocol.cluster()
	return sendJSON(c.Call, http.StatusOK, object{
		"type":          "shamir",
		"initialized":   true,
		"sealed":        c.CheckSeal() != nil,
		"t":             cluster.Quorum.K,
		"n":             cluster.Members,
		"progress":      cluster.Reachable,
		"nonce":         "",
		"recovery_seal": false,
		"migration":     false,
		"version":       serverVersion,
		"build_date":    buildDate,
		"cluster_name":  cluster.Name,
		"cluster_id":    cluster.ID,
		"storage_type":  "dsv",
	})
}

// leader is GET sys/leader. Every node serves everything, so no client needs to look for a leader.
func (c *call) leader() error { return sendJSON(c.Call, http.StatusOK, object{"ha_enabled": false}) }

// initialized is GET sys/init. A node does not start before dsvctl init.
func (c *call) initialized() error {
	return sendJSON(c.Call, http.StatusOK, object{"initialized": true})
}
