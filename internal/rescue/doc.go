// Package rescue gives copies of what a node has applied: for a log that is made anew, and for
// backups. Both sides of the conversation are here.
//
// After the topics of the log were deleted or cut short, the operator's tool asks the nodes for the
// state that each has (Node.Report), has one node send it (Node.State), and writes it into new
// topics, after a CONFIG that names its place and SHA-256. So nobody has to trust the node that sent
// it. The topics are a new generation of the log: "<cluster>.log.1" after "<cluster>.log".
//
// A node that finds a new generation takes it (Follow). If it has the state that CONFIG names, it
// goes on after it. Else it drops its own and reads that state from the log. Its shards stay; those
// that it lacks are made again.
//
// A backup has one node's metadata and shards (Node.Backup). A node that begins with one (Restore)
// waits for a log that was made anew.
package rescue
