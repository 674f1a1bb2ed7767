// Package node assembles a node ([Serve]) or the embedded broker ([RunBroker]), and runs it from start to stop. Start
// reading at Node.unseal in unseal.go, which lists the steps of a node's start.
//
// A node's store is encrypted under a root key that is never on its disk in the clear. So a [Node] starts sealed: its
// ports are open, and it answers every request with the reason why it cannot serve yet. It then collects the root key
// from its keepers or the key custodians, opens its store with that key, catches up with the Kafka log, compares its
// state with the other members, and becomes ready. A Node never goes back to an earlier step. To follow a rebuilt log,
// to get a new root key, or when its database was rolled back, it fails, and Serve starts another Node in the same
// process.
//
// Node only connects the parts, and orders their start and stop. These parts do the work:
//
//   - credentials has the certificates and the shared keys.
//   - dataDir defines the layout of the data directory, and guards the writes to it.
//   - backend opens the store that store.driver names, and removes old ones.
//   - rootKey collects the root key, keeps the keepers supplied with shares of it, and rotates it.
//   - custodians keeps the key custodians' shares of the root key up to date.
//   - membership knows the members and their addresses.
//   - logFollower connects the replica to the log, and notices when another log has replaced it.
//   - peerMonitor polls the other members for the state of their replicas.
//   - fileWatcher rereads the node's files, and finds what would make the next start fail.
//
// # The way of a request
//
// Other packages serve the requests: new.go builds the API, and openGateway in unseal.go the parts behind it.
// A write passes these steps:
//
//   - api authenticates and authorizes the HTTP request, and api/v1's call.write takes it.
//   - gateway's Secrets.Write checks it, and Secrets.transact carries it out. The node that has received a request is
//     called its gateway.
//   - txn's Runner.Run splits the value into shards. Then group.run takes over on another goroutine, and runs the
//     two-phase commit for one write or several.
//   - peer's Peers.Prepare, or PrepareGroup for several writes, sends each holder its shards. A holder is a node that
//     stores shards of the secret.
//   - holder's Holder.AuthorizePrepare checks the caller again there, and Holder.Prepare decides whether to stage.
//   - replica is a node's copy of the data. Its Stager.Stage has storePrepares write the shards, and signs for them.
//   - commitlog appends the COMMIT that txn makes of those signatures to Kafka, and delivers it to every node.
//   - replica's applyInStoreTxn has the state machine in meta decide the COMMIT, and publish wakes txn at the gateway.
//
// Both steps of the replica end in a store.Txn, which by default is that of store/badger. datadir_store.go opens it.
//
// A read usually appends nothing to the log. It passes these steps:
//
//   - api/v1's call.get takes the request, after the pipeline of api.
//   - gateway's Secrets.Get looks the version up in this node's replica, and Secrets.read has the holders confirm it.
//   - peer's Gathering asks the holders, where the request arrives in Peers.Serve.
//   - holder's Holder.Fetch authorizes the caller again, and records the shard in the audit log. The gateway's own
//     shard comes from Holder.FetchOwn.
//   - replica's Shards.Fetch reads the shard and what is staged, on one snapshot of the store.
//   - shard verifies k shards at the gateway, and combines them into the value.
//
// This is the only package that knows the whole replica. unseal.go gives the others the parts of it that they use.
package node
