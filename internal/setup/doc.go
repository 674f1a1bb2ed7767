// Package setup makes a new cluster, for `dsvctl init`. Start with Run. Renew and its
// neighbours change the certificates later, for `dsvctl certs`. It writes the
// certificates, keys and configuration files of all processes into one directory, and then
// the first records into the log.
//
// # The directory
//
//	cluster.yaml            the topology with all defaults, the first CONFIG, and the cluster
//	                        id that follows from it
//	operator-1.key          either signs the next CONFIG, in which it may replace the other one
//	operator-2.key          (0600), until each is in a safe
//	ca/ca.crt ca/ca.key     the certificate authority; keep ca.key away from the cluster
//	keys/log.key            encrypts the log     (0600)
//	keys/gossip.key         encrypts the gossip  (0600)
//	nodes/ID/               one folder for each node: ca.crt, tls.crt, tls.key, log.key,
//	                        gossip.key, member.key (of this node alone), people.pub, dsv.yaml, and kafka-ca.crt, kafka.crt,
//	                        kafka.key, kafka.password as far as the topology names them
//	keepers/ID/             ca.crt, tls.crt, tls.key
//	broker/                 ca.crt, tls.crt, tls.key, and keystore.pem (key and certificate in one
//	                        file, as Apache Kafka reads it)
//	operator/               ca.crt, tls.crt, tls.key, and the same for Kafka
//	people/NAME.key         private keys of people (0600), until each has its own
//	people/people.pub       their public keys, and how many are needed
//	people/cluster.yaml     what NAME.key says of the cluster, for people who made their key
//	admin.token             the text of the administrator's token (0600), made with the log
//	token                   the text of a token for every day, with all rights on secrets
//	log.config              the CONFIGs that commands here have seen or sent; a log that lacks
//	                        one is not used, and a log made anew has their keys
//	log.number              the number of the last log that was made anew here, or begun
//	restored                the nodes that dsvctl restore had backups of
//	log.progress            that the log has had its first records; with it, or with
//	                        admin.token alone, an empty log is refused
//
// Folders have mode 0700. Paths inside dsv.yaml are relative, so a folder can be copied to
// its machine as it is.
//
// # The log
//
// Run makes the topics. The first record of every partition, also of NAME.control, is CONFIG:
// the members, n, k, w, the number of partitions, and public keys. Then NAME.control gets the
// first two tokens: their public keys and rights.
//
// # Running it again
//
// Run on an existing directory continues where the last run stopped, and changes nothing
// that is there already. It refuses a topology that differs from cluster.yaml, and a log of
// another cluster or one that has lost its first records.
package setup
