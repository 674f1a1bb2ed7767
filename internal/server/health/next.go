package health

import "github.com/dsvault/dsv/internal/divergence"

// CheckDatabaseLogin is the next step for a node that cannot open its database at its start.
const CheckDatabaseLogin = "Read the database's error in that node's log. " +
	"Check the node's user and password, the server, and the network to it."

// This sets, for each kind, the one step that an operator should take now. Anybody can read the steps in /readyz.
func init() {
	advise("Read the last error in the node's log.", ReplicaFailed)
	advise("Do not restart the node yet: look at what is mounted at its data directory.",
		StoreGone, StoreDeleted, OtherDisk)
	advise("Make room on that disk, but delete nothing in the data directory.",
		DiskFull, DiskLow, DiskFillsUp, NoRoomToReopen)
	advise("Look for disk errors in the kernel's log of that machine.", DiskHangs, DiskHangsAlone, ShardsDamaged)
	advise("Install the version of DSV that the other nodes run.", VersionTooOld)
	advise("Read the log of that node, which names the cause.", ApplyRetrying, MemberStalled)
	advise("Keep that node's disk, which may have records that the others lack. Its log names the cause.", MemberDiverged)
	advise("Wait: the node goes on by itself.", Starting, Unconfigured, NoTokens, CatchingUp, NotJoined, TokensUnread)
	advise("Run dsvctl status at another node, and follow its first finding. A cluster that has never run needs dsvctl init.",
		StartStalled)
	advise("Start the keepers that are down. If all run and the node stays sealed, let the key custodians run dsvctl unseal.",
		RootKeyMissing)
	advise("Give the node its member.key from the cluster directory.", MemberKeyMismatch)
	advise("Check that the data disk is mounted, before you change anything else.", EmptyDisk)
	advise("Run dsvctl member add or dsvctl member replace.", NotMember)
	advise("Disable the node's service.", MemberRemoved)
	advise(divergence.Next, MembersDisagree, SettingsDiverged, DigestsDiffer)
	advise("Put the brokers of the other nodes into log.brokers. If they are there, remove the obstacle that the node's log names.",
		ReadsOldLog, LeftBehind)
	advise("Check this node's connection to Kafka.", TokensStale, LogCutOff)
	advise("Check that node's connection to Kafka. Stop no other node meanwhile.", LogThroughPeers)
	advise("Let that node reach Kafka again. Until then, read with --consistency local.", MemberUnjoined)
	advise("Read what the node's log says about its store.", CacheStale, CacheDrift)
	advise("Check the brokers: their processes, disks and in-sync replicas.", LogDown, PartitionSilent)
	advise("Check that the brokers run, and the node's addresses, certificates and login for them.", LogUnreached)
	advise("Start all nodes and brokers. If it stays, run dsvctl log rebuild --close.",
		PartitionStopped, LogDamaged, AllPartitionsStopped, LogTruncated)
	advise("Let dsvctl log rebuild or log move finish, or run it again if it was interrupted.", LogClosed)
	advise("Check that the brokers have their disks. If the topics are gone for good, run dsvctl log rebuild.",
		LogLost, TopicsMissing, TopicsGone)
	advise("With dsv-kafka, run dsvctl install --dir DIR. Otherwise give the nodes the right Delete on the topics.", TrimRefused)
	advise("With dsv-kafka, run dsvctl install --dir DIR. Otherwise undo the change in Kafka.",
		TopicsUnusable, TopicsChanged)
	advise("Remove the obstacle that dsvctl status or the node's log names.", NewLogUnfollowed)
	advise("Ask again in a minute. If it stays, check the load of that node and of Kafka.",
		Lagging, MemberSlow, MemberUnsure)
	advise("Start the brokers that are down, and stop no other.", BrokersOutOfSync)
	advise("Correct the brokers' clocks. If the log stays over a minute ahead, run dsvctl log rebuild --close.", LogClockAhead)
	advise("Check the time service on the nodes and the brokers.", ClockSkew)
	advise("Start the nodes that are down.", HoldersUnconfirmed, NoWriteQuorum)
	advise("Start the nodes that are down, and keep all disks.", NoReadQuorum, Unreadable, UnreadableClaimed)
	advise("Find out who started this node on another disk.", StoreReplaced)
	advise("Wait: the node repairs its shards by itself. Replace no other disk meanwhile.", StoreFilling, MissingShards)
	advise("Check the brokers, and ask dsvctl operation for the outcome.", WriteUndecided)
	advise("Check the node's database, and the network to it.", DatabaseAway)
	advise("Find out why the database has lost commits.", DatabaseRolledBack)
	advise("Find the other process that uses this node's namespace.", StoreFenced)
	advise("Move nodes or keepers to other zones. Until then, keep recent backups outside that zone.", ZoneUnsafe)
	advise("Give each node the same block zones in its dsv.yaml, with all nodes and keepers.", ZonesUnclear)
	advise("Give each node a database server of its own. Until then, fail over only to a synchronous replica.", DatabaseShared)
	advise("Move the node's store to a disk or a database.", StoreInMemory)
	advise("Delete the old store, then restart the node.", RetiredStoreRemains)
	advise("Find out whether a second process runs with this node's identity.", KeeperAlarm)
	advise("Run dsvctl certs renew --dir DIR, with --push if SSH reaches the machines.", CertificateExpires)
	advise("Correct the file that the node's log names, before the node restarts.", FileRefused)
	advise("Give the audit log more room.", AuditDropping)
	advise("Keep that node's disk until its audit records are copied.", AuditUncopied)
	advise("Check the disk and the permissions of that node's audit directory.", AuditFailing)
	advise("Check that the node reaches the issuer, and trusts its certificate.", IssuerKeys)
	advise("Give its client a new credential, and end this one with the command that dsvctl status names.", CredentialExposed)
	advise("Install a released dsvnode, or one from make build.", BadgerUnpatched)
	advise("Wait, if it has just started. Unless it was stolen, dsvctl status --addr with its address shows the progress.", MemberSealed)
	advise("Start what is down, or check its network. Stop no other node meanwhile.", MemberDown)
	advise("Stop no other node until it is back.", MemberStopping)
	advise("Wait, if the disk is new: the node repairs its shards. Otherwise read the runbook before you mount anything.",
		MemberEmpty)
	advise("Run dsvctl status --addr with the address of that node.", MemberWarns)
	advise("Let dsvctl member finish, or run it again if it was interrupted.", Learner)
	advise("Start or fix the keeper, and restart no other keeper.", KeeperDown)
	advise("Copy keepers.yaml from that node's data directory into its configuration.", KeepersStale)
	advise("Run dsvctl keepers reshare again.", KeepersDiffer)
	advise("Restart nothing: look at the keepers in dsvctl status --addr of that node.", RootKeyAtRisk)
	advise("Plan for a pause of writes whenever a node stops.", NoSpareHolder)
	advise("Give each node the same people.pub.", CustodiansDiffer)
	advise("Give each node and keeper the newest ca.crt.", CAsDiffer)
	advise("Upgrade the remaining nodes, one at a time.", VersionsDiffer)
	advise("Upgrade dsvctl, also in all backup jobs. Then run dsvctl log upgrade, once no node has to go back.", LevelBehind)
	advise("Give new values to what dsvctl secret list --stolen names.", SecretsExposed)
	advise("Ask again in a minute.", ExposureUncounted)
	advise("Run the backup job, and read why it failed. Set one up if there is none.", BackupOld)
	advise("Wipe its disks and its Kafka when the practice is over.", Practice)
}

func advise(step string, kinds ...*Kind) {
	for _, k := range kinds {
		k.next = step
	}
}
