package status

import (
	"maps"
	"slices"
	"strings"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/server/health"
)

// storeInMemory is the dsv.MemberStatus.Store of a member that keeps nothing over a restart.
const storeInMemory = "memory"

// storeWarnings returns why the margin promises more than the members' stores keep.
func storeWarnings(st dsv.Status) []*health.Finding {
	servers := groups{}
	var inMemory []string
	for _, m := range st.Members {
		if m.StoreServer != "" {
			servers.add(m.Store+" "+m.StoreServer, m.Node)
		}
		if m.Store == storeInMemory {
			inMemory = append(inMemory, string(m.Node))
		}
	}

	var found []*health.Finding
	for _, server := range slices.Sorted(maps.Keys(servers)) {
		nodes := slices.Sorted(slices.Values(servers[server]))
		if danger := dangerOfSharing(st.Quorum, len(nodes)); danger != "" {
			found = append(found, health.DatabaseShared.Newf("the margin is not what it seems: "+
				"%s share one database server (%q), and fail together with it. %s", strings.Join(nodes, ", "), server, danger))
		}
	}
	if inMemory != nil {
		slices.Sort(inMemory)
		found = append(found, health.StoreInMemory.Newf("the margin is not what it seems: "+
			"a restart or a power cut loses all shards of %s, whose store.driver is memory", strings.Join(inMemory, ", ")))
	}
	return found
}

// dangerOfSharing returns what is at stake if one server has the stores of so many nodes, or "" if nothing is.
func dangerOfSharing(q dsv.Quorum, nodes int) string {
	switch {
	case nodes < 2:
		return ""
	case nodes > q.N-q.K:
		return "Its loss destroys secrets for good, and a failover to a lagging replica the newest writes"
	case nodes > q.W-q.K: // An acknowledged write may have only w shards.
		return "Its loss, or a failover to a lagging replica, can destroy acknowledged writes"
	case nodes >= q.K:
		return "Whoever can write to it counts as having enough nodes to read secrets"
	}
	return ""
}
