// Package txn runs transactions for the coordinator. Start with New and
// Runner.Run.
//
// A transaction sends each holder PREPARE and its shards. Holders judge, store and acknowledge.
// Once w of them have, it hands COMMIT to the log: one record that carries PREPARE and the
// acknowledgements. Only then can the transaction take effect, and only the applied record
// decides. So an error before COMMIT means that nothing took effect, and holders are asked to
// drop what they stored. Afterwards the outcome is what the log says, or unknown for now.
//
// Transactions that wait at one node share these steps: queue.go forms groups, and group.go runs them.
package txn
