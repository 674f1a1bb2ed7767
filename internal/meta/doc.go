// Package meta decides what the records of the log mean: which transactions
// commit, which versions a secret has and when each was current. Start with Run,
// which applies records to the store; the Lookup functions, Newest, AsOf, History
// and List read the result.
//
// What a record does depends only on the records before it in its partition, and
// on the append times that the broker gave them. The package uses no clock, no
// randomness, no network and no goroutine, so all nodes decide alike.
//
// # Time
//
// All times are microseconds. docs/design/protocol.md tells how records move the two clocks, T and E.
// E is never faster than real time, unless the broker's clock jumps ahead, and
// slower while records come less often than every 5 s. Outcomes are kept for 24 h
// of E, which is at least 24 hours for a client that repeats a request under its
// idempotency key or asks for an operation. The outcomes of the last 17,000
// records are always there.
//
// No record sets T back. After a broker's clock has jumped ahead, a log rebuild does that with a Redating,
// which must know every field of a row that has a log time.
//
// # What a record does
//
// Each record first moves the clocks. Then outcomes older than 24 h are removed, 64 at most;
// the records after it go on, and every reader ignores them already. Then the record itself
// takes effect. A void record changes only clocks, position and counters.
//
// # Levels
//
// Nodes of two versions of DSV run side by side while a cluster is upgraded, and must decide alike. So
// what is new about records (a kind, a field, a rule) has a level. CONFIG has the level in force, which an
// operator raises once all members understand it (dsvctl log upgrade). Whoever adds something new
//
//   - raises Level by one, and names that level in levels.go,
//   - has its record carry that level as its version, and counts it as void otherwise; a rule without a
//     record asks for the level of the CONFIG in force,
//   - writes it only where that level is in force,
//   - gives a field to ConfigDocument where CONFIG has to say more, never to Config.
//
// Level 2 brought the checks of a PREPARE, the authors (of 32 bytes at most) of deletes, undeletes and destroys, the names of
// revoked tokens, and the rule that only the operator makes administrators. Level 3 brought CodeOvertaken.
// Level 4 brought labels, limits, expiry, flags on versions, purges, imports and extended names: see
// docs/design/protocol-lifecycle.md. In package control it brought roles, issuers, bindings and two verbs.
// Level 5 brought GROUP, which has several COMMITs, and the verb backup.
// Level 6 brought the public keys of revoked tokens, and the mark of a trimmed version that a DESTROY names.
// It also brought the verb manage, names of roles and bindings with a prefix, and children with fewer rights.
// It also brought rules with keys, wildcards, variables and exceptions.
// Likewise several roles, the variables of bindings, logouts, and addresses whose domain has no letter case.
// Likewise the max_ttl and period of bindings, their oldest valid revision, and nomad_namespace as an identity.
// In this package it brought mounts, due dates, OpOptions.if_plain, OpOptions.if_unchanged_since, OpOptions.moved_to and OpResult.replaced too.
// Likewise OpOptions.sync_mark and IMPORT_AMEND.
// It also brought the protected prefixes of a CONFIG, and end-to-end tokens.
// Level 7 brought lasting attachments, if_unchanged_since on every operation, no_destroy, the exposure of an imported version and Replaced.moved.
// It also brought the sync mark of a SET_LIMITS, the check digits of accessors, and end-to-end issuers.
//
// A node stops in front of a CONFIG that the operator has signed and whose level is above its own (ErrTooOld), and
// goes on from there once a later version runs. Only the operator can stop a node in this way.
//
// # How a COMMIT is decided
//
// docs/design/protocol.md tells when it is void; then it leaves no row. Otherwise it is final: the
// transaction commits or is rejected. These are checked in turn:
//
//  1. Its idempotency key has no kept outcome, which a refusal is too, but for CodeOvertaken. If it has, the code is CodeDuplicate,
//     or idempotency_key_reused if the requests differ in keys, kinds, if_version,
//     named versions or options.
//  2. For each operation: the precondition of its kind, the version that it expects, and its change of metadata.
//  3. Each secret that a check names has the version that the check says.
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
//	h                           HeadRow: position, clocks, counters, digest
//	c                           Config: the record in force
//	j                           StoresRow: the store of each node that is in force
//	t T0 nonce                  TxRow: the outcome of a transaction
//	i sha256(ns, caller, key)   idempotency key; value: the txid, 26 bytes
//	s ns 00 key                 SecretRow
//	v ns 00 key 00 number       VersionRow; number: 8 bytes, big endian
//	u caller                    value: the name of a caller who has logged in, as text; from level 4 on
//	k                           CheckpointRow: how far the state of the newest MARK is in the log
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
// The digest shows whether two nodes hold the same rows. It is the sum, modulo
// 2^256, of SHA-256(key length (2 bytes), key, value) over all rows of the
// partition but the head, plus the hash of the head's fields (digest.go). Each
// write updates it. It finds faults, not attacks: whoever may choose rows can make
// two states with one digest.
package meta
