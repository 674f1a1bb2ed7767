// Package health describes what is wrong with a node or a cluster, and decides which requests a node refuses for it.
//
// A [Kind] is one thing that can be wrong. It has a stable id, a [Severity], a runbook and its [Effect]s. All kinds
// are declared in catalog.go. A [Finding] is one occurrence of a kind, with its cause. Code tells findings apart by
// their kinds, and never by their texts.
//
// A [Monitor] runs the detectors of one node. It has three gates, which findings close:
//
//	CanAuthenticate   the node may verify tokens
//	CanRead           the node may answer from its copy of a partition
//	CanWrite          the node may begin a write to a partition
//
// An [Assessment] orders findings by cause and effect, and knows since when each holds. A [Journal] logs its changes.
// The status, the console, the metrics and /readyz all show that one assessment, so they cannot disagree. /readyz needs
// no token, so it leaves out the texts, which can name namespaces.
//
// dsvctl uses the same catalog. It adds what it finds by comparing the members with [Amend], gives the doctor's results
// the advice of their kinds, and prints both with [Lines].
//
// # Adding a finding
//
// Declare its kind in catalog.go, and give a detector to [Monitor.Register]. The effects of the kind then close
// the gates, fail /readyz and list it in the status, with no change to any caller. Give it a next step in next.go,
// and a line in causes.go if another kind can explain it.
package health
