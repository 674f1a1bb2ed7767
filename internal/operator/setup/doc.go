// Package setup makes a new cluster, for `dsvctl init`. Start with Run. It writes the certificates,
// keys and configuration files of all processes into one directory, and then the first records
// into the log. Open is for the commands that work in that directory later.
//
// docs/reference/files.md says which file belongs on which machine, and Layout has their paths. Folders
// have mode 0700. Paths inside dsv.yaml are relative, so a folder can be copied to its machine as it is.
// These files are the directory's own memory:
//
//	cluster.yaml            the topology with all defaults, the first CONFIG, and the cluster
//	                        id that follows from it
//	log.config              the CONFIGs that commands here have seen or sent; a log that lacks
//	                        one is not used, and a log made anew has their keys
//	log.number              the number of the last log that was made anew here, or begun
//	restored                the nodes that dsvctl restore had backups of, until they follow their first log
//	log.progress            that the log has had its first records; with it, or with
//	                        admin.token alone, an empty log is refused
//
// Run on an existing directory refuses a topology that differs from cluster.yaml, and a log of
// another cluster or one that has lost its first records.
package setup
