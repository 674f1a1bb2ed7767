// Package node assembles the processes of a cluster, and runs them from start to end: a node ([Serve]), a keeper
// ([RunKeeper]) and the embedded broker ([RunBroker]).
//
// A [Node] starts sealed: its ports are open, and it answers every request with the reason why it cannot serve yet.
// It then collects its root key, opens its store with that key, reads the log, and becomes ready. A Node never goes
// back to an earlier step. To follow a rebuilt log, to get a new root key, or when its database has gone back in time,
// it fails, and Serve starts another Node in the same process.
//
// Node only connects the parts and orders their start and end. These parts do the work:
//
//   - credentials has the certificates and the shared keys.
//   - dataDir lays out the data directory, and guards the writes to it.
//   - backend opens the store that store.driver names, and removes earlier ones.
//   - rootKey collects the root key, keeps the keepers supplied with shares of it, and rotates it.
//   - custodians keeps the key custodians' shares of the root key up to date.
//   - membership knows the members and their addresses.
//   - logFollower connects the replica to the log, and notices when another log has replaced it.
//   - peerMonitor polls the other members for the state of their replicas.
//   - fileWatcher rereads the node's files, and finds what would make the next start fail.
//
// This is the only package that knows the whole replica. unseal.go gives the gateway, the peers and the others the
// parts of it that they use.
package node
