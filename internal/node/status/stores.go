package status

import (
	"slices"
	"strings"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/protocol/health"
)

// storeInMemory is the dsv.MemberStatus.Store of a member that keeps nothing over a restart.
const storeInMemory = "memory"

// memoryWarning returns a finding if some members keep nothing over a restart, or else nil.
func memoryWarning(members []dsv.MemberStatus) *health.Finding {
	var inMemory []string
	for _, m := range members {
		if m.Store == storeInMemory {
			inMemory = append(inMemory, string(m.Node))
		}
	}
	if inMemory == nil {
		return nil
	}
	slices.Sort(inMemory)
	return health.StoreInMemory.Newf("the cluster tolerates fewer failures than its margin suggests: "+
		"a restart or a power cut loses all shards of %s, whose store.driver is memory", strings.Join(inMemory, ", "))
}
