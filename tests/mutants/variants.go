package main

// variant is the product with one mistake.
type variant struct {
	name  string
	edits []edit
	// seed is the first one that is tried, and then every fourth: the remainder by 4 chooses the cluster.
	// Odd ones have 2 of 4 shards, and those of 2, 6, 10 … have a hostile node. Where a variant
	// needs a rare fault, this is a seed that has it early.
	seed uint64
	// fixed, if it is set, is run in place of the random simulation, which cannot model the fault.
	fixed *schedule
}

// edit replaces a text that stands exactly once in a file. The file is named from the root of the module.
type edit struct{ file, old, new string }

// schedule is a test whose steps are written down, and the reason why it is needed.
type schedule struct{ pkg, test, why string }

var variants = []variant{
	// Writes.

	// A holder acknowledges a shard that is not on its disk yet.
	{name: "ack-before-sync", edits: []edit{
		{"internal/replica/stage.go", "storeError(r.change(ctx, store.ReadWrite,", "storeError(Transact(ctx, r.cfg.Store, store.ReadWrite, noSync,"}},
		fixed: &schedule{"./internal/replica", "TestFailedDiskIsNeverAcknowledged", "the simulation's disks keep what was not synced"}},
	// Coordinator and log are both content with w-1 acknowledgements.
	{name: "commit-below-w", seed: 1, edits: []edit{
		{"internal/txn/runner.go", "need: r.rep.Quorum().W,", "need: r.rep.Quorum().W - 1,"},
		{"internal/meta/commit.go", "< conf.Q.W {", "< conf.Q.W-1 {"}}},
	// The caller is told "nothing took effect" after COMMIT was handed to the log.
	{name: "no-effect-after-commit", seed: 1, edits: []edit{
		{"internal/txn/outcome.go", "if a.handed {", "if a.handed { return Result{Tx: a.tx}, cause }; if a.handed {"}}},
	// The holders are asked to drop their shards after COMMIT was handed to the log.
	{name: "revoke-after-commit", seed: 1, edits: []edit{
		{"internal/txn/outcome.go", "if a.handed {", "if a.handed { a.revoke();"}}},

	// What a record does.

	// A COMMIT counts without the 32 bytes that its transaction id is made of.
	{name: "commit-without-32-bytes", edits: []edit{
		{"internal/meta/commit.go", "return nil, VoidPreimage, nil", ""}},
		fixed: &schedule{"./internal/txn", "TestForeignCommit", "the simulation's hostile node cannot get w acknowledgements"}},
	// The acknowledgement of a store counts though it is not the one in force.
	{name: "replaced-store-counts", seed: 2, edits: []edit{
		{"internal/meta/commit.go", " && string(id) == string(a.GetStoreId())", ""}}},
	// Nobody checks the signatures of acknowledgements in a COMMIT.
	{name: "unsigned-ack-counts", seed: 2, edits: []edit{
		{"internal/meta/commit.go", "ok && signed(root)", "ok || signed(root)"}}},
	// A copy of a COMMIT decides its transaction again.
	{name: "decided-twice", seed: 2, edits: []edit{
		{"internal/meta/commit.go", "return nil, VoidSeen, err", ""}}},
	// The log does not look whether an idempotency key has an answer already.
	{name: "idempotency-key-ignored", seed: 1, edits: []edit{
		{"internal/meta/commit.go", `if p.GetIdempotencyKey() == "" {`, "if true {"}}},
	// A node dates records by its own clock.
	{name: "own-clock-decides", seed: 1, edits: []edit{
		{"internal/replica/apply.go", "AppendTime: rec.AppendTime", "AppendTime: time.Now().UnixMicro()"}}},
	// The effect of records is committed first, and the position in a second transaction.
	{name: "position-apart-from-effect", edits: []edit{
		{"internal/replica/apply.go", "run := meta.NewRun(tx)", "via := &struct{ store.Txn }{tx}; run := meta.NewRun(via)"},
		{"internal/replica/apply.go", "if err := run.Flush();", `if err = tx.CommitNoSync(); err != nil { return nil, err }
			if via.Txn, err = r.begin(ctx, store.ReadWriteReserve); err != nil { return nil, err }
			tx = via.Txn
			if err := run.Flush();`}},
		fixed: &schedule{"./internal/replica", "TestCrashAfterEachCommit", "the simulation crashes a node only while all its goroutines wait"}},

	// Reads.

	// A node says 404 from its own state, which may lag.
	{name: "404-from-lagging-state", seed: 1, edits: []edit{
		{"internal/coordinator/read.go", "if r.confirmed && !r.needsShards() {", "if r.confirmed && !r.needsShards() || r.match.err == errNotFound {"}}},
	// A reader ignores the transactions that holders have staged.
	{name: "reader-without-staged", seed: 1, edits: []edit{
		{"internal/coordinator/read_confirm.go", "range a.Staged {", "range a.Staged[:0] {"}}},
	// A reader ignores the place of the newest change of the secret.
	{name: "reader-without-decided", seed: 1, edits: []edit{
		{"internal/coordinator/read_gather.go", "max(r.decided, answer.Decided,", "max(r.decided,"}}},
	// A reader ignores the place of the newest change of owners.
	{name: "reader-without-owners", seed: 49, edits: []edit{
		{"internal/coordinator/read_gather.go", "r.decided, answer.Decided, answer.OwnersChangedAt", "r.decided, answer.Decided"}}},
	// Stores acknowledge before a change of owners is known.
	{name: "ack-before-owners-known", seed: 77, edits: []edit{
		{"internal/replica/stage.go", "if durable {", "if false {"}}},
	// A reader needs one answer less for each member that gossip takes for dead.
	{name: "gossip-decides", seed: 7, edits: []edit{
		{"internal/coordinator/read.go", "r.replies >= r.k:", `r.replies >= r.k-crowd.Count(r.c.cfg.Probe.Members(), func(m dsv.MemberStatus) bool { return m.State == "dead" }):`}}},

	// Shards.

	// Combine takes shards of any share set. No reader gives it such, so this one keeps those of the version before.
	{name: "combine-ignores-share-set", seed: 1, edits: []edit{
		{"internal/shard/combine.go", "check(q, shards[rank], set, rank, digests[rank])", "Parse(shards[rank])"},
		{"internal/coordinator/read_gather.go", "r.dropShards()\n\tclear(r.states)", "clear(r.states)"}}},
	// A shard that a holder hands out is not checked against its digest.
	{name: "digest-not-checked", seed: 2, edits: []edit{
		{"internal/shard/format.go", "!bytes.Equal(sum[:], digest)", "false && !bytes.Equal(sum[:], digest)"}}},
	// A shard that was made again is not checked against its digest.
	{name: "remade-digest-not-checked", seed: 2, edits: []edit{
		{"internal/shard/helpers.go", "!bytes.Equal(sum[:], digest)", "false && !bytes.Equal(sum[:], digest)"}}},
	// What can commit no more stays staged.
	{name: "staged-for-ever", seed: 1, edits: []edit{
		{"internal/replica/decide.go", "if len(late) == 0 {", "if len(late) >= 0 {"}}},
}
