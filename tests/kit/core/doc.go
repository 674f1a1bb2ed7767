// Package core runs the core of a cluster for tests: replicas, peers, transactions, repair and gateways, without
// keepers, gossip and HTTP. It runs inside a testing/synctest bubble on an in-memory network. A test can control all
// that it needs to provoke one particular failure: the log, the links of each node, what a store keeps over a restart,
// and each prepare and log record of a transaction (see ManualTxn).
package core
