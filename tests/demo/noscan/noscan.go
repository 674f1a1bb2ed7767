// Package noscan keeps a node from repairing shards in the background. A node that has missed a write repairs the shard
// about a second after its start, so only without that scan does a repair prove anything about reads.
package noscan

import "github.com/dsvault/dsv/internal/base/hook"

func init() {
	hook.Attach(func(h *hook.Handlers) { h.SkipRepairScan = true })
}
