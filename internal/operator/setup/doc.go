// Package setup makes a new cluster, for `dsvctl init`, and keeps the cluster directory. Start with Run. It writes the
// certificates, keys and configuration files of all processes into one directory, and then the first records into the
// log. Later commands get that directory from Open, and have their own packages: membership, rekey, protect, logadmin,
// rebuild and restore.
//
// docs/reference/files.md says which file belongs on which machine, and Layout has their paths. Folders have mode 0700.
// Paths inside dsv.yaml are relative, so a folder can be copied to its machine as it is. In these files the directory
// keeps its own state:
//
//	cluster.yaml  the topology with all defaults, the first CONFIG, and the cluster id that follows from it
//	log.config    the CONFIGs that commands here have seen or sent. A log that lacks one is refused, and a
//	              rebuilt log has their keys
//	log.number    the generation of the last log rebuild that was begun here
//	restored      the notes of dsvctl restore, until the nodes follow their first log
//	log.progress  whether the log has had its first records. If so, or if admin.token exists without this
//	              file, an empty log is refused
//
// Run on an existing directory refuses a topology that differs from cluster.yaml, and a log of another cluster or one
// that has lost its first records.
package setup
