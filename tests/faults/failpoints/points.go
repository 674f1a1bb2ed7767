package main

import (
	"slices"
	"strings"

	"github.com/dsvault/dsv/tests/kit/overlay"
)

// point is a place between two durable actions.
type point struct {
	name  string
	roles []string
	story story // that leads there
	// The anchor stands once in the file, and code takes its place. In code, @ is the anchor, and HIT
	// is the call of the point: it is true for "drop".
	file, anchor, code string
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

const hangUp = "if conn, _, err := c.W.(http.Hijacker).Hijack(); err == nil { _ = conn.Close() }"

// coordinator has the points in the goroutine of a request. A panic there must not end the node.
var coordinator = []point{
	{"before-stage", gateway, written, "server/txn/attempt.go", "a.stageAll()", "if !HIT { @ }"},
	{"amid-stage", gateway, written, "server/txn/attempt.go", "a.stageAtHolder(rank)", "if rank == 3 && HIT { break }; @"},
	{"after-stage", gateway, written, "server/txn/attempt.go", "watch := time.Tick(", "if HIT { return a.giveUp(a.noQuorum(true)) }; @"},
	{"before-acks", gateway, written, "server/txn/attempt.go", "a.onAck(m)", "if !HIT { @ }"},
	{"after-acks", gateway, written, "server/txn/attempt.go", "if a.probe != probeAnswered && !a.r.rep.Log().Good() {", "if HIT { return a.noQuorum(true) }; @"},
	{"before-commit", gateway, written, "server/txn/attempt.go", "a.phases.enter(phaseCommit)", "if HIT { a.step = stepCommitting; return nil }; @"},
	{"after-commit", gateway, written, "server/txn/attempt.go", "\t\ta.step = stepCommitting", "@; if HIT { return replica.ErrLogSilent }"},
	{"before-decision", gateway, written, "server/txn/attempt.go", "return a.settle(e)", "if HIT { continue }; @"},
	{"after-decision", gateway, written, "server/coordinator/write.go", "res, err := c.cfg.Runner.Run(ctx, todo)", "@; if err == nil && HIT { err = fail.Err }"},
	{"before-answer", gateway, written, "server/api/v1/write.go", "return c.written(success, w)", "if HIT { " + hangUp + "; return nil }; @"},
	{"after-answer", gateway, written, "server/api/v1/write.go", "return c.json(status, w)", "defer func() { c.W.(http.Flusher).Flush(); if HIT { " + hangUp + " } }(); @"},
	{"before-revoke", gateway, refused, "server/txn/outcome.go", "a.revoke()", "if !HIT { @ }"},
	{"after-revoke", gateway, refused, "server/txn/outcome.go", "return Result{Tx: a.tx}, cause", "if HIT { cause = fail.Err }; @"},
}

// others has the points where a panic ends the node.
var others = []point{
	{"before-store", both, written, "server/replica/stage_store.go", "for _, row := range st.rows {", "if HIT { return fail.Err }; @"},
	{"before-sync", both, written, "store/badger/txn.go", "return t.s.sync(at)", "if fail.Stages(t.wrote) && HIT { return t.s.fail(fail.Err) }; @"},
	{"before-signature", both, written, "server/replica/stage.go", "if err != nil || !durable {", "if durable && HIT { err = fail.Err }; @"},
	{"after-signature", both, written, "server/replica/stage.go", "return s.signer.acknowledge(q.Digest), nil", "ack := s.signer.acknowledge(q.Digest); if HIT { return nil, fail.Err }; return ack, nil"},
	{"before-unstage", both, refused, "server/replica/stage.go", "defer s.latch.lock(t)()", "if HIT { return nil }; @"},
	{"before-apply", both, written, "server/replica/apply.go", "if err := commit(); err != nil {", "if len(out.events) > 0 && HIT { return nil, store.ErrExpired }; @"},
	{"after-apply", both, written, "server/replica/apply.go", "a.publish(out)", "if len(out.events) > 0 && HIT { return fail.Err }; @"},
	{"before-sweep", holder, orphaned, "server/replica/decide.go", "out.unstaged = late", "if HIT { return fail.Err }; @"},
	{"after-sweep", holder, orphaned, "server/replica/decide.go", "return sweepSome(tx, late, out)\n\t\t})", "@; if err == nil && HIT { err = fail.Err }"},
	{"before-clear", holder, destroyed, "server/replica/decide.go", "out.clearing = more", "if HIT { return fail.Err }; @"},
	{"amid-clear", holder, destroyed, "server/replica/decide.go", "if err != nil {\n\t\t\ts.clearing.Store(true)", "if err == nil && s.clearing.Load() && HIT { err = fail.Err }; @"},
	{"before-refill", holder, missed, "repair/remake.go", "if err := r.rep.Shards().StoreRepaired(", "if HIT { return left }; @"},
	{"after-refill", holder, missed, "repair/remake.go", "return jobs\n\t}\n\treturn left", "return jobs\n\t}\n\tif HIT { return jobs }; return left"},
	{"before-join", holder, restarted, "server/replica/join.go", "joinAt.Store(math.MaxInt64)", "if HIT { return }; @"},
	{"after-join", holder, restarted, "server/replica/join.go", "joinAt.Store(at)", "if at > 0 && HIT { at = 0 }; @"},

	// A group has a goroutine of its own. Each of these points is hit only with two writes or more.
	{"group-before-stage", gateway, grouped, "server/txn/group.go", "g.stageAll()", "if len(g.members) < 2 || !HIT { @ }"},
	{"group-amid-stage", gateway, grouped, "server/txn/group.go", "g.stage(holder)", "if len(g.members) > 1 && holder == g.members[0].holders[3] && HIT { break }; @"},
	{"group-before-store", both, grouped, "server/replica/stage_group.go", "if err := s.store(ctx, checked...); err != nil {", "if len(checked) > 1 && HIT { return nil, fail.Err }; @"},
	{"group-before-signature", both, grouped, "server/replica/stage_group.go", "acks := make([]*metapb.Ack, len(requests))", "if len(durable) > 1 && HIT { return nil, fail.Err }; @"},
	{"group-before-commit", gateway, grouped, "server/txn/group.go", "g.r.rep.Append(attempts[0].tx.Partition, record, nil) != nil", "(n < 2 || !HIT) && @"},
	{"group-after-commit", gateway, grouped, "server/txn/group.go", "commits = commits[n:]", "if n > 1 && HIT { return }; @"},
	{"group-amid-apply", both, grouped, "meta/group.go", "all.Grouped[i] = m.eff.VerdictOf(0)", "if i == 0 && len(commits) > 1 && HIT { return store.ErrExpired }; @"},
}

// stops has the points where "drop" is a store that fails. The node must end by itself then.
var stops = map[string]bool{"before-sync": true, "after-apply": true}

// edits puts in these points.
func edits() []overlay.Edit {
	list := []overlay.Edit{
		// Five versions are cleared in three steps.
		{File: "internal/server/replica/decide.go", Old: "const clearAtOnce = 1000", New: "const clearAtOnce = 2"},
		// A checkpoint whose writer has ended is given up sooner.
		{File: "internal/server/replica/checkpoint.go", Old: "markAgain = 5 * time.Minute", New: "markAgain = 10 * time.Second"},
		// The point group-amid-apply needs this import.
		{File: "internal/meta/group.go", Old: "import (", New: `import "github.com/dsvault/dsv/internal/store"; import (`},
		// Hundreds of nodes need less room.
		{File: "internal/config/config.go", Old: "BallastBytes: 64 << 20", New: "BallastBytes: 1 << 20"},
		// A node shows its newest digest, and not that of each 256th record.
		{File: "internal/server/status/log.go", Old: "if p.DigestAt > 0 {", New: "if p.DigestAt, p.Digest = p.Head.Offset, p.Head.Digest; true {"},
	}
	for _, p := range slices.Concat(coordinator, others) {
		code := strings.NewReplacer("@", p.anchor, "HIT", `fail.Hit("`+p.name+`")`).Replace(p.code)
		list = append(list, overlay.Edit{File: "internal/" + p.file, Old: p.anchor, New: code})
	}
	return list
}
