// Package commitlog appends records to the ordered log of a cluster, which is
// Apache Kafka, and reads them back. It also has the embedded broker that stands
// in for Kafka on one machine; both are spoken to by the same client code.
//
// Init makes the topics of a new cluster. Open connects to them; New and Connect do it in
// two steps, if the caller cannot wait. Then Append adds a record, and Start and Poll read every
// partition from given positions. Silent and Good tell how the log is doing.
//
// A record body is bytes: it goes in, and comes out at every reader of the
// partition with the offset and the append time the broker gave it. Nothing is
// skipped or repaired: where the log is not the one that was read before, the
// partition stops and is reported as diverged. A reader that has got records
// from elsewhere says so with Skip, and Poll goes on after them.
//
// # Topics
//
// A cluster has two topics. "<cluster>.log" has a fixed number of partitions,
// which are the partitions 0..P-1 of this package; "<cluster>.control" has one,
// which is the pseudo partition Control. wantedSettings lists how both must be set.
// With more than one broker they need replication 3 or more.
//
// Kafka acknowledges from the page cache: without flush.messages=1 a power cut of
// all brokers at once loses acknowledged records. No node compresses. A compressed
// batch is read like any other, unless it is damaged or too large: then its partition stops
// on all nodes. With compression.type=uncompressed the broker refuses such a batch.
// Init makes topics so, and Open refuses any other.
//
// A managed service may fix some settings. Config.Managed leaves those to it, and
// Log.Reliances tells which promises then rest on the service. So it does for a setting
// that the brokers do not report.
//
// # The value of a Kafka record
//
// The Kafka key is empty, there are no headers, and the value is
//
//	offset  size  what
//	     0     1  format version, 1
//	     1    16  incarnation of the process that appended it
//	    17    12  nonce
//	    29   n+16 the body of n bytes, sealed with AES-256-GCM
//
// The key of the seal is HKDF-SHA256(cluster log key, no salt,
// "dsv commitlog record v1" || incarnation), 32 bytes. The nonce begins at 96
// random bits, whose last 64 are one big-endian counter over all partitions of the
// process. The additional data is, in this order, the version byte, and then each
// after its length as 4 bytes big-endian: cluster id, topic name, the Kafka
// partition number as 4 bytes big-endian, incarnation. A record that was
// altered, comes from another cluster, or was moved to another partition or
// topic therefore does not open. A copy inside its own partition does open: the
// reader of bodies must bear with repetition.
//
// A record that is not of this form, or does not open, or carries a Kafka key
// or headers, or is a transaction marker, is void: it is delivered without a
// body, because it has an offset and an append time like any
// other. Whether a record is void depends on its bytes and place alone, so all
// readers agree.
//
// # The embedded broker
//
// Broker runs franz-go's kfake with a data directory, a sync after every batch
// and a lock file. Its files are kfake's: per partition a directory of segment
// files of Kafka record batches as on the wire, plus JSON files for topics and
// producers. kfake has no usable LogAppendTime, so the broker sets the two
// timestamps of a batch when it takes it in its order, stores it as CreateTime,
// and marks it as LogAppendTime (attribute bit 3, with a new CRC) when it
// serves it; the bytes on disk thus differ from those served in that bit and
// the CRC. It stamps whatever it takes, whatever the topic says.
package commitlog
