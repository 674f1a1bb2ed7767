package main

import "github.com/dsvault/dsv/internal/base/hook"

// point says how a fail point along a write is played.
type point struct {
	name  hook.Point
	roles []string
	story story // that leads there
}

// The gateway, n1, takes the request and is a holder as well. The holder is n2.
var gateway, holder, both = []string{"gateway"}, []string{"holder"}, []string{"gateway", "holder"}

// story is what has to happen so that a point is reached.
type story int

const (
	written   story = iota // a write
	refused                // a write that two other holders fail to store
	orphaned               // a write whose COMMIT is lost
	missed                 // a write that this holder fails to store
	destroyed              // all versions of a secret are destroyed
	restarted              // the node is killed and started
	grouped                // several writes at once, which form a group
)

// inRequest has the points in the goroutine of a request. A panic there must not end the node.
var inRequest = []point{
	{hook.BeforePrepare, gateway, written},
	{hook.AmidPrepare, gateway, written},
	{hook.AfterPrepare, gateway, written},
	{hook.BeforeAcks, gateway, written},
	{hook.AfterAcks, gateway, written},
	{hook.BeforeCommit, gateway, written},
	{hook.AfterCommit, gateway, written},
	{hook.BeforeDecision, gateway, written},
	{hook.AfterDecision, gateway, written},
	{hook.BeforeResponse, gateway, written},
	{hook.AfterResponse, gateway, written},
	{hook.BeforeAbort, gateway, refused},
	{hook.AfterAbort, gateway, refused},
}

// others has the points where a panic ends the node.
var others = []point{
	{hook.BeforeStore, both, written},
	{hook.BeforeSync, both, written},
	{hook.BeforeSignature, both, written},
	{hook.AfterSignature, both, written},
	{hook.BeforeUnstage, both, refused},
	{hook.BeforeApply, both, written},
	{hook.AfterApply, both, written},
	{hook.BeforeExpire, holder, orphaned},
	{hook.AfterExpire, holder, orphaned},
	{hook.BeforeClear, holder, destroyed},
	{hook.AmidClear, holder, destroyed},
	{hook.BeforeRepair, holder, missed},
	{hook.AfterRepair, holder, missed},
	{hook.BeforeJoin, holder, restarted},
	{hook.AfterJoin, holder, restarted},

	// A group has a goroutine of its own. Each of these points is hit only with two writes or more.
	{hook.GroupBeforePrepare, gateway, grouped},
	{hook.GroupAmidPrepare, gateway, grouped},
	{hook.GroupBeforeStore, both, grouped},
	{hook.GroupBeforeSignature, both, grouped},
	{hook.GroupBeforeCommit, gateway, grouped},
	{hook.GroupAfterCommit, gateway, grouped},
	{hook.GroupAmidApply, both, grouped},
}

// stops has the points where "drop" is a store that fails. The node must end by itself then.
var stops = map[hook.Point]bool{hook.BeforeSync: true, hook.AfterApply: true}
