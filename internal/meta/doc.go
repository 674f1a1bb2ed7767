// Package meta is the replicated state machine of secrets. It decides what the records of the log mean: which
// transactions commit, which versions a secret has, and when each was current. It holds no values, only metadata.
// Start with Applier, which applies records to the store. The Lookup functions, Newest, AsOf, History and List read
// the result.
//
// # How a write reaches this package
//
// Kafka orders the records, so the nodes need no consensus protocol of their own. Each node applies every partition
// in order. The effect of a record depends only on the earlier records of its partition, and on the append times
// that the broker gave them. The package uses no clock, randomness, network or goroutine, so all nodes decide alike.
//
// A write is a two-phase commit in which the log makes the decision. The gateway, which is the node that received
// the request, describes the write in a PREPARE and sends that to the partition's n holders, each with its own
// shards. A holder stores them and signs an acknowledgement. With w acknowledgements, the gateway appends a COMMIT
// that carries them and the PREPARE. Applying the COMMIT commits or rejects the transaction, on every node.
//
// The other records are:
//
//   - GROUP has several COMMITs.
//   - CONFIG is signed by the operator, and sets the members, the holders, the quorum and the level.
//   - JOIN activates a node's store. Only the acknowledgements of active stores count.
//   - BARRIER only advances the clocks. A node that has applied its own has applied every record before it.
//   - MARK, CONFIRM and the chunks of a snapshot make a checkpoint: see checkpoint.go.
//
// An invalid record is void: it keeps its offset, but has no effect.
//
// # Time
//
// All times are microseconds. A partition has two clocks, which follow the append times as docs/design/protocol.md
// describes. T dates versions, and E decides deadlines. E never runs faster than real time, unless the broker's
// clock jumps ahead, and runs slower while records come less often than every 5 s. Outcomes are kept for 24 h of E.
// So a client has at least 24 hours to repeat a request under its idempotency key, or to look up an operation. The
// outcomes of the last 17,000 records are always available.
//
// No record sets T back. After a broker's clock has jumped ahead, a log rebuild does that with a Redating,
// which must know every field of a row that has a log time.
//
// # What a record does
//
// Each record first advances the clocks. Then up to 64 outcomes that are older than 24 h are removed. Later records
// remove the rest, which readers already ignore. Then the record itself takes effect. A void record changes only the
// clocks, the offset and the counters.
//
// # Levels
//
// Every kind, field and rule of records belongs to a format level, and package format has the table. A record's version
// is its level. It counts only after a CONFIG that has this level or a higher one, and until then it is void on every
// node, whether or not the node understands it.
//
// # How a COMMIT is decided
//
// docs/design/protocol.md says when a COMMIT is void. A void COMMIT leaves no row. Any other is final: the
// transaction commits if it passes these checks in turn, and is rejected otherwise.
//
//  1. Its idempotency key has no stored outcome. A rejection is an outcome too, except for CodeOvertaken. If there is
//     one, the code is CodeDuplicate, or idempotency_key_reused if the requests differ in keys, kinds, if_version,
//     named versions or options.
//  2. Each operation meets the precondition of its kind, finds the version that it expects, and may change the
//     metadata as it asks.
//  3. Each secret that a check names has the version that the check says. The checks are the request's
//     request.Meta.Preconditions, or the version that a request.Update has compared its value with.
//
// Operations count from 0 in dsv.ShareSet, and from 1 in
// TxStatus.FailedOp.
//
// # Rows
//
// Every key begins with 'm', the partition (2 bytes, big endian) and a kind. "ns"
// and "key" are names, which never contain 0x00. Times in keys are 8 bytes, big
// endian, with the sign bit flipped, so that they sort. Values are messages of
// metapb, marshalled deterministically, unless said otherwise.
//
//	h                           HeadRow: offset, clocks, counters, digest
//	c                           Config: the active CONFIG
//	j                           StoresRow: the active store of each node
//	t T0 nonce                  TxRow: the outcome of a transaction
//	i sha256(ns, caller, key)   idempotency key; value: the txid, 26 bytes
//	s ns 00 key                 SecretRow
//	v ns 00 key 00 number       VersionRow; number: 8 bytes, big endian
//	u caller                    value: the name of a caller who has logged in, as text; from level 4 on
//	k                           CheckpointRow: the progress of the newest checkpoint
//	n ns 00 key 00 number i     Interval: the i-th (4 bytes) of a version that has a later one
//	l ns 00 key                 LabelsRow, if the secret has labels
//	a ns 00                     Limits of the namespace, if it has any
//	x ns 00 time key            the index of SecretRow.expires_us; value: the byte 1
//	d time hash                 the index of SecretRow.due_us; value: ns 00 key; hash: 20 bytes of its SHA-256
//	o e path /                  Mount that is enabled, in the partition of the path's first segment
//	o d path /                  Mount that is disabled
//	o h                         MountsRow
//
// The hash of an i row is over each part, preceded by its length (4 bytes).
//
// No row grows with history, and a record writes a bounded number of rows: what
// one record changes must fit one transaction of the store, or every node would
// stop at it for good. limits_test.go tries the largest.
//
// # State digest
//
// The digest shows whether two nodes hold the same rows. It is the sum, modulo 2^256, of SHA-256(key length (2 bytes),
// key, value) over all rows of the partition but the head, plus the hash of the head's fields (digest.go). Each write
// updates it. It detects faults, not attacks: somebody who can choose the rows can construct two snapshots with the
// same digest.
package meta
