package status

import (
	"maps"
	"slices"
	"strings"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/health"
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

	// With k shards one server has all that a secret is made of. With more than n-k, the others have too few.
	tooMany := max(2, min(st.K, st.N-st.K+1))
	var found []*health.Finding
	for _, server := range slices.Sorted(maps.Keys(servers)) {
		if nodes := servers[server]; len(nodes) >= tooMany {
			slices.Sort(nodes)
			found = append(found, health.DatabaseShared.Newf("the margin is not what it seems: "+
				"%s share one database server (%q), and fail together with it", strings.Join(nodes, ", "), server))
		}
	}
	if inMemory != nil {
		slices.Sort(inMemory)
		found = append(found, health.StoreInMemory.Newf("the margin is not what it seems: "+
			"a restart or a power cut loses all shards of %s, whose store.driver is memory", strings.Join(inMemory, ", ")))
	}
	return found
}
