package overlay

// Variant is the product with one mistake.
type Variant struct {
	Name  string
	Edits []Edit
	// Seed is the first one that is tried, and then every fourth: the remainder by 4 chooses the cluster.
	// Odd ones have 2 of 4 shards, and those of 2, 6, 10 … have a hostile node. Where a variant
	// needs a rare fault, this is a seed that has it early.
	Seed uint64
	// Fault, if it is set, is the only kind of fault in the runs. Unlike a seed, it outlasts changes of the product.
	Fault string
	// Exact says that it needs faults or checks which only the build of make sim has.
	Exact bool
}

// Variants are known to be wrong.
var Variants = []Variant{
	// Writes.

	// A holder acknowledges a shard that is not on its disk yet.
	{Name: "ack-before-sync", Seed: 77, Exact: true, Edits: []Edit{
		{"internal/node/replica/prepare_store.go", "s.db.update(ctx, mode,", "s.db.transact(ctx, mode, noSync,"}}},
	// Gateway and log are both content with w-1 acknowledgements.
	{Name: "commit-below-w", Seed: 1, Edits: []Edit{
		{"internal/node/txn/attempt.go", "writeQuorum: r.member.Quorum.W,", "writeQuorum: r.member.Quorum.W - 1,"},
		{"internal/meta/commit.go", "< conf.Q.W {", "< conf.Q.W-1 {"}}},
	// The caller is told "nothing took effect" after COMMIT was handed to the log.
	{Name: "no-effect-after-commit", Seed: 1, Edits: []Edit{
		{"internal/node/txn/outcome.go", "if a.commitSent() {", "if a.commitSent() { return Result{Tx: a.txid}, cause }; if a.commitSent() {"}}},
	// The holders are asked to drop their shards after COMMIT was handed to the log.
	{Name: "abort-after-commit", Seed: 1, Edits: []Edit{
		{"internal/node/txn/outcome.go", "if a.commitSent() {", "if a.commitSent() { a.abort();"}}},
	// A write does not know that its group has handed its COMMIT to the log.
	{Name: "group-commits-unnoticed", Seed: 5, Edits: []Edit{
		{"internal/node/txn/attempt.go", "return a.step >= stepCommitting }", "return a.step >= stepCommitting && !a.grouped }"},
		{"internal/node/txn/attempt.go", "type attempt struct {", "type attempt struct { grouped bool;"},
		{"internal/node/txn/group.go", "a.step = stepCommitting", "a.step, a.grouped = stepCommitting, g.shared"}}},
	// The log does not check that an update replaces the version that it was compared with.
	{Name: "update-without-check", Seed: 4, Edits: []Edit{
		{"internal/protocol/request/update.go", "; needsCheck {", "; needsCheck && false {"}}},

	// What a record does.

	// A COMMIT counts without the 32 bytes that its transaction id is made of.
	{Name: "commit-without-32-bytes", Seed: 2, Exact: true, Edits: []Edit{
		{"internal/meta/commit.go", "return nil, VoidPreimage, nil", ""}}},
	// The acknowledgement of a store counts though it is not the active one.
	{Name: "replaced-store-counts", Seed: 2, Edits: []Edit{
		{"internal/meta/commit.go", "bytes.Equal(m.stores.Stores[i].GetStoreId(), a.GetStoreId())", "!bytes.Equal(m.stores.Stores[i].GetStoreId(), nil)"}}},
	// Nobody checks the signatures of acknowledgements in a COMMIT.
	{Name: "unsigned-ack-counts", Seed: 2, Edits: []Edit{
		{"internal/meta/commit.go", "ok && signed(root)", "ok || signed(root)"}}},
	// A copy of a COMMIT decides its transaction again.
	{Name: "decided-twice", Seed: 2, Edits: []Edit{
		{"internal/meta/commit.go", "return nil, VoidSeen, err", ""}}},
	// The log does not look whether an idempotency key has an answer already.
	{Name: "idempotency-key-ignored", Seed: 1, Edits: []Edit{
		{"internal/meta/commit.go", `if p.GetIdempotencyKey() == "" {`, "if true {"}}},
	// A node dates records by its own clock.
	{Name: "own-clock-decides", Seed: 1, Edits: []Edit{
		{"internal/node/replica/apply.go", "AppendTime: rec.AppendTime", "AppendTime: time.Now().UnixMicro()"}}},
	// The effect of records is committed first, and the offset in a second transaction.
	{Name: "offset-apart-from-effect", Seed: 17, Exact: true, Edits: []Edit{
		{"internal/node/replica/apply.go", "machines := meta.NewApplier(tx)", "via := &struct{ store.Txn }{tx}; machines := meta.NewApplier(via)"},
		{"internal/node/replica/apply.go", "if err := machines.Flush();", `if err = tx.CommitNoSync(); err != nil { return nil, err }
			if via.Txn, err = a.db.store.Begin(ctx, store.ReadWriteReserve); err != nil { return nil, err }
			tx = via.Txn
			if err := machines.Flush();`}}},

	// A node that pulls applies what any one holder sends.
	{Name: "pull-believes-one", Seed: 2, Fault: "cut from the log", Edits: []Edit{
		{"internal/node/replica/tally.go", "len(voters) < t.k", "len(voters) < 1"}}},

	// Reads.

	// A node says 404 from its own state, which may lag.
	{Name: "404-from-lagging-state", Seed: 1, Edits: []Edit{
		{"internal/node/gateway/read.go", "if r.confirmed && !r.needsShards() {", "if r.confirmed && !r.needsShards() || r.match.err == errNotFound {"}}},
	// A reader ignores the transactions that holders have staged.
	{Name: "reader-without-staged", Seed: 1, Edits: []Edit{
		{"internal/node/gateway/read_staged.go", "range a.Staged {", "range a.Staged[:0] {"}}},
	// A reader ignores the offset of the newest change of the secret.
	{Name: "reader-without-decided", Seed: 1, Edits: []Edit{
		{"internal/node/gateway/read_gather.go", "max(r.decidedOffset, response.Decided,", "max(r.decidedOffset,"}}},
	// A reader ignores the offset of the newest holder change.
	{Name: "reader-without-holder-change", Seed: 49, Edits: []Edit{
		{"internal/node/gateway/read_gather.go", "r.decidedOffset, response.Decided, response.HoldersChangedAt", "r.decidedOffset, response.Decided"}}},
	// Stores acknowledge before a holder change is confirmed.
	{Name: "ack-before-holders-known", Seed: 77, Edits: []Edit{
		{"internal/node/replica/prepare.go", "if durable {", "if false {"}}},
	// A reader needs one answer less for each member that gossip takes for dead.
	{Name: "gossip-decides", Seed: 7, Edits: []Edit{
		{"internal/node/gateway/read.go", "r.hasEnoughReplies(began):", `(r.hasEnoughReplies(began) || r.replies >= r.k-lists.Count(any(r.secrets.cfg.Status).(interface{ Members() []dsv.MemberStatus }).Members(), func(m dsv.MemberStatus) bool { return m.State == "dead" }) && r.replies < r.k):`},
		{"internal/node/gateway/secrets.go", "type Secrets struct {", "type Secrets struct { cfg Config;"},
		{"internal/node/gateway/secrets.go", "return &Secrets{", "return &Secrets{ cfg: cfg,"},
		{"internal/node/status/status.go", "// New returns a Reporter.", "func (rp *Reporter) Members() []dsv.MemberStatus { return rp.cfg.NodeView.Members() }"}}},

	// Shards.

	// Combine takes shards of any share set. No reader gives it such, so this one keeps those of the version before.
	{Name: "combine-ignores-share-set", Seed: 1, Edits: []Edit{
		{"internal/shard/combine.go", "ok && bytes.Equal(v.digest, digest)", "ok && digest != nil"},
		{"internal/node/gateway/read_gather.go", "r.close()", "if r.gathering != nil { r.gathering.Close() }"}}},
	// A shard that a holder hands out is not checked against its digest.
	{Name: "digest-not-checked", Seed: 2, Edits: []Edit{
		{"internal/shard/format.go", "!bytes.Equal(Digest(encoded), digest)", "false && !bytes.Equal(Digest(encoded), digest)"}}},
	// A shard that was repaired is not checked against its digest.
	{Name: "repaired-digest-not-checked", Seed: 2, Edits: []Edit{
		{"internal/shard/helpers.go", "!bytes.Equal(Digest(out), digest)", "false && !bytes.Equal(Digest(out), digest)"}}},
	// What can commit no more stays staged.
	{Name: "staged-for-ever", Seed: 1, Edits: []Edit{
		{"internal/node/replica/decide.go", "if len(expired) == 0 {", "if len(expired) >= 0 {"}}},
	// The shards of a refused write stay.
	{Name: "refused-shards-stay", Seed: 1, Exact: true, Edits: []Edit{
		{"internal/node/replica/decide.go", "dropShards(tx, out, sets...)", "dropShards(tx, out, sets[:0]...)"}}},
	// The shards of a destroyed version stay.
	{Name: "destroyed-shards-stay", Seed: 1, Exact: true, Edits: []Edit{
		{"internal/node/replica/decide.go", "dropShards(tx, out, set);", "dropShards(tx, out);"}}},

	// Secrecy, and work.

	// PREPARE has the SHA-256 of a value, with which anybody can test a guess.
	{Name: "hash-of-value-in-log", Seed: 1, Exact: true, Edits: []Edit{
		{"internal/protocol/request/prepare.go", "shards[i], op.Digests, op.PaddedSize =", `p.RequestId = dsv.StoreID(shard.Digest(o.Value.Reveal())).String(); shards[i], op.Digests, op.PaddedSize =`}}},
	// A row has its shard in the clear.
	{Name: "shard-not-sealed", Seed: 1, Exact: true, Edits: []Edit{
		{"internal/store/state/shard_cipher.go", "return gcm.Seal(row, zeroNonce[:], shard, aad)", "_, _ = gcm, aad; return append(row, shard...)"},
		{"internal/store/state/shard_cipher.go", "return gcm.Open(nil, zeroNonce[:], row[1+saltSize:], aad)", "_, _ = gcm, aad; return append([]byte{}, row[1+saltSize:]...), nil"}}},
	// Two shares give a data key, whatever k is.
	{Name: "two-shares-are-enough", Seed: 4, Exact: true, Edits: []Edit{
		{"internal/shard/seal.go", "key[:], q.K, q.N)", "key[:], 2, q.N)"}}},
	// Those who help with a lost shard do not hide their own shares.
	{Name: "help-without-masks", Seed: 1, Exact: true, Edits: []Edit{
		{"internal/shard/helpers.go", "own.Rank, rank), 1)", "own.Rank, rank), 0)"}}},
	// One mask hides the shares of all values.
	{Name: "one-mask-for-all", Seed: 1, Exact: true, Edits: []Edit{
		{"internal/shard/helpers.go", "own.Set, own.Rank, rank)", "dsv.ShareSet{}, own.Rank, rank)"}}},
	// The secret that two helpers share is wiped before it is used.
	{Name: "masks-of-zeros", Seed: 1, Exact: true, Edits: []Edit{
		{"internal/node/replica/repair_help.go", "return id.keys.Mask.ECDH(public)", "wiped, err := id.keys.Mask.ECDH(public); clear(wiped); return wiped, err"}}},
	// A holder logs its shards, at the level that is usually off.
	{Name: "shard-is-logged", Seed: 1, Exact: true, Edits: []Edit{
		{"internal/node/replica/prepare.go", "row := s.shards.cipher.Seal(", `s.logger.Debug("staged", "shard", q.Shards[i]); row := s.shards.cipher.Seal(`}}},
	// Holders can guess the 32 bytes of a transaction.
	{Name: "few-random-bytes", Seed: 1, Exact: true, Edits: []Edit{
		{"internal/node/txn/attempt.go", "rand.Read(a.preimage)", "rand.Read(a.preimage[:4])"}}},
	// What a holder was shown for a caller counts at all others, too.
	{Name: "statement-counts-anywhere", Seed: 2, Exact: true, Edits: []Edit{
		{"internal/access/auth/tokenset.go", "[]byte(id), store[:])", "[]byte(id))"},
		{"internal/access/auth/signer.go", "[]byte(s.ID), store[:])", "[]byte(s.ID))"}}},
	// Each record looks through all outcomes for old ones.
	{Name: "record-reads-all-outcomes", Seed: 1, Exact: true, Edits: []Edit{
		{"internal/meta/outcome_gc.go", "\th := m.head\n", "h := m.head\n_, _, _ = m.tx.Scan(rowKey(m.p, kindTx, 0), store.Page{})\n"}}},

	// Disks and logs.

	// A merge deletes the old tables though it could not make a new one, as in Badger's release.
	{Name: "merge-ignores-failure", Seed: 1, Fault: "no descriptor, or no room for a file", Exact: true, Edits: []Edit{
		{".build/badger/levels.go", "cd.failed.Store(&err)", ""}}},
	// MANIFEST names a table that is not synced.
	{Name: "table-not-synced", Seed: 1, Exact: true, Edits: []Edit{
		{".build/badger/table/table.go", "err = mf.Fd.Sync()", ""}}},
	// A failed sync of a write-ahead log counts as a good one.
	{Name: "failed-sync-counts", Seed: 1, Fault: "disk fails", Exact: true, Edits: []Edit{
		{"internal/store/badger/sync.go", "err := s.wal.sync()", "_, err := s.wal.sync(), error(nil)"}}},
	// The nodes go on in hidden topics that show again, while the operator rebuilds the log from what they had.
	{Name: "rebuild-without-leaving", Seed: 1, Fault: "topics hidden", Exact: true, Edits: []Edit{
		{"internal/operator/rebuild/close.go", "lists.Parallel(nodes, func(i int, n *reported) {\n\t\tvar now", "lists.Parallel(nodes[:0], func(i int, n *reported) {\n\t\tvar now"}}},
}
