package main

import "github.com/dsvault/dsv/tests/kit/overlay"

// hooks are edits of the product. They show the simulation each key that is made, each message, row and record,
// and what a record does.
var hooks = []overlay.Edit{
	before("internal/shard/seal.go", "type sealer struct {", "var OnSeal, OnPart = func(value, key []byte, shares [][]byte) {}, func(own Shard, weighted, masked []byte, secrets map[int][]byte) {}\n\n"),
	after("internal/shard/seal.go", "\tdefer crypt.Wipe(keyShares)\n", "OnSeal(value.Reveal(), key[:], keyShares)\n"),
	after("internal/shard/helpers.go", "\taddTimes(part, own.KeyShare, h.factors[at])\n", "weighted := bytes.Clone(part)\n"),
	before("internal/shard/helpers.go", "\treturn append(part, own.Fragment...), nil\n", "if len(h.ranks) > 1 { OnPart(own, weighted, part, secrets) }\n"),

	before("internal/wire/wire.go", "func Few(", "var OnMessage = func([]byte, proto.Message) {}\n\n"),
	after("internal/wire/wire.go", "func Unmarshal(b []byte, m proto.Message, repeated int) error {\n", "OnMessage(b, m)\n"),

	before("internal/commitlog/append.go", "func (p *producer) add(", "var OnAppend = func(dsv.Partition, []byte) {}\n\n"),
	before("internal/commitlog/append.go", "\treturn l.producer.add(", "OnAppend(p, body)\n"),

	before("internal/store/store.go", "func Value(", "var OnPut, OnCommit = func(key, value []byte) {}, func() {}\n\n"),
	after("internal/store/badger/txn.go", "func (t *txn) Put(key, value []byte) error {\n", "store.OnPut(key, value)\n"),
	after("internal/store/badger/txn.go", "\tt.s.snapshots.show(at, t.s.db)\n", "store.OnCommit()\n"),

	before("internal/state/shard_cipher.go", "const saltSize", "var OnShard = func([]byte) {}\n\n"),
	after("internal/state/shard_cipher.go", "rank int, shard []byte) []byte {\n", "OnShard(shard)\n"),

	before("internal/server/replica/apply.go", "type entry struct {", `var (
		OnTxn        = func(tx store.Txn) store.Txn { return tx }
		BeforeRecord = func(tx store.Txn, logScope string, rec commitlog.Record) {}
		AfterRecord  = func(store.Txn, commitlog.Record, meta.Effects) {}
	)

	`),
	before("internal/server/replica/apply.go", "\tout := &applied{confs: map[dsv.Partition]meta.Config{}}\n", "tx = OnTxn(tx)\n"),
	after("internal/server/replica/apply.go", "\t\tnewest[rec.Partition] = rec\n", "BeforeRecord(tx, a.log.Scope, rec.Record)\n"),
	after("internal/server/replica/apply.go", "\tout.heads = append(out.heads, eff.Head)\n", "defer AfterRecord(tx, rec.Record, eff)\n"),
	after("internal/server/replica/apply.go", "\tout.heads = append(out.heads, setting.Head)\n", "defer AfterRecord(tx, rec.Record, meta.Effects{Head: setting.Head})\n"),

	before("internal/state/snapshot.go", "func DropSnapshot(", "var OnDropSnapshot = func() {}\n\n"),
	after("internal/state/snapshot.go", "func DropSnapshot(ctx context.Context, st store.Store, p dsv.Partition) error {\n", "OnDropSnapshot()\n"),
}
