package main

import "github.com/dsvault/dsv/tests/overlay"

// hooks are edits of the product. They show the simulation each key that is made, each message, row and record,
// and what a record does.
var hooks = []overlay.Edit{
	before("internal/shard/seal.go", "// sealer is where randomness", "var OnSeal, OnPart = func(value, key []byte, shares [][]byte) {}, func(own Shard, weighted, masked []byte, secrets map[int][]byte) {}\n\n"),
	after("internal/shard/seal.go", "\tdefer crypt.Wipe(keyShares)\n", "OnSeal(value.Reveal(), key[:], keyShares)\n"),
	after("internal/shard/helpers.go", "\taddTimes(part, own.KeyShare, h.factors[at])\n", "weighted := bytes.Clone(part)\n"),
	before("internal/shard/helpers.go", "\treturn append(part, own.Fragment...), nil\n", "if len(h.ranks) > 1 { OnPart(own, weighted, part, secrets) }\n"),

	before("internal/wire/wire.go", "// Few reports whether", "var OnMessage = func([]byte, proto.Message) {}\n\n"),
	after("internal/wire/wire.go", "func Unmarshal(b []byte, m proto.Message, repeated int) error {\n", "OnMessage(b, m)\n"),

	before("internal/commitlog/append.go", "func (p *producer) add(", "var OnAppend = func(dsv.Partition, []byte) {}\n\n"),
	before("internal/commitlog/append.go", "\treturn l.producer.add(", "OnAppend(p, body)\n"),

	before("internal/store/store.go", "// Value is Get for", "var OnPut, OnCommit = func(key, value []byte) {}, func() {}\n\n"),
	after("internal/store/badger/txn.go", "func (t *txn) Put(key, value []byte) error {\n", "store.OnPut(key, value)\n"),
	after("internal/store/badger/txn.go", "\tt.s.snapshots.show(at, t.s.db)\n", "store.OnCommit()\n"),

	before("internal/replica/apply.go", "// entry is a record of the log", `var (
		OnShard      = func([]byte) {}
		OnDropState = func() {}
		OnTxn        = func(tx store.Txn) store.Txn { return tx }
		BeforeRecord = func(tx store.Txn, logScope string, rec commitlog.Record) {}
		AfterRecord  = func(store.Txn, commitlog.Record, meta.Effects) {}
	)

	`),
	after("internal/replica/state.go", "func DropState(ctx context.Context, st store.Store, p dsv.Partition) error {\n", "OnDropState()\n"),
	after("internal/replica/rows.go", "rank int, shard []byte) []byte {\n", "OnShard(shard)\n"),
	before("internal/replica/apply.go", "\tout := &applied{confs: map[dsv.Partition]meta.Config{}}\n", "tx = OnTxn(tx)\n"),
	after("internal/replica/apply.go", "\t\tnewest[rec.Partition] = rec.Record\n", "BeforeRecord(tx, r.cfg.Log.Scope, rec.Record)\n"),
	after("internal/replica/apply.go", "\tout.heads = append(out.heads, eff.Head)\n", "defer AfterRecord(tx, rec.Record, eff)\n"),
	after("internal/replica/settings.go", "\tout.heads = append(out.heads, head)\n", "if err == nil { defer AfterRecord(tx, rec, meta.Effects{Head: head}) }\n"),
}
