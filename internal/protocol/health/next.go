package health

// CheckDatabaseLogin is the next step for a node that cannot open its database at its start.
const CheckDatabaseLogin = "Read the database's error in that node's log. " +
	"Check the node's user and password, the server, and the network to it."

// This sets, for each kind, the one step that an operator should take now. Anybody can read the steps in /readyz.
func init() {
	setNextStep("Read the last error in the node's log.", ReplicaFailed)
	setNextStep("Do not restart the node yet, because its open files may hold the last copy of some shards. "+
		"Check what is mounted at its data directory, and whether the store was moved.",
		StoreGone, StoreDeleted, OtherDisk)
	setNextStep("Free space on that disk or enlarge it, but delete nothing in the data directory.",
		DiskFull, NoRoomToReopen)
	setNextStep("Purge secrets that nobody needs, free other space on that disk, or enlarge it. "+
		"Delete nothing in the data directory.", DiskLow, DiskFillsUp)
	setNextStep("If a caller writes by mistake, revoke it, and purge what it has written with dsvctl secret purge -r.",
		HeavyWriters)
	setNextStep("Look for disk errors in that machine's kernel log. "+
		"Replace the disk only when dsvctl nodes may-stop says yes.", DiskHangs, DiskHangsAlone, ShardsDamaged)
	setNextStep("Install the version of DSV that the other nodes run.", VersionTooOld)
	setNextStep("Read the log of that node, which names the cause.", ApplyRetrying, MemberStalled)
	setNextStep("Keep that node's disk, which may have records that the others lack. Its log names the cause.", MemberDiverged)
	setNextStep("Wait: the node continues by itself.", Starting, Unconfigured, NoTokens, CatchingUp, NotJoined, TokensUnread)
	setNextStep("Run dsvctl status against another node, and fix its first finding. If the cluster has never run, run dsvctl init.",
		StartStalled)
	setNextStep("Start the keepers that are down. If you cannot, or the node stays sealed, ask the key custodians to run dsvctl unseal.",
		RootKeyMissing)
	setNextStep("Copy nodes/ID/member.key from the cluster directory to the node, and restart it.", MemberKeyMismatch)
	setNextStep("Check whether the data disk is mounted before you change anything. If the disk is new, start and unseal the other nodes.", EmptyDisk)
	setNextStep("Add the node to the cluster with dsvctl member add or dsvctl member replace.", NotMember)
	setNextStep("Disable the node's service, and keep its disk until dsvctl status says HEALTHY.", MemberRemoved)
	setNextStep("Keep every disk, and follow the runbook before you rebuild the log. "+
		"Either side may have the only copy of the newest records: the majority is not necessarily right.",
		MembersDisagree, SettingsDiverged, DigestsDiffer)
	setNextStep("Keep every disk. Unless they were stolen, add their addresses to --addr, and ask again.", MembersNotCompared)
	setNextStep("Set log.brokers to the brokers that the other nodes use. If it has them already, fix the problem that the node's log reports.",
		ReadsOldLog, LeftBehind)
	setNextStep("Check this node's connection to Kafka.", TokensStale, LogCutOff)
	setNextStep("Check that node's connection to Kafka. Stop no other node meanwhile.", LogThroughPeers)
	setNextStep("Restore that node's connection to Kafka. Until then, read with --consistency local.", MemberUnjoined)
	setNextStep("Look for errors about the store in the node's log, and check its disk or database. "+
		"dsvctl store verify checks all nodes.", CacheStale, CacheDrift)
	setNextStep("Check the brokers: their processes, disks and in-sync replicas.", LogDown, PartitionUnresponsive)
	setNextStep("Check that the brokers are running, and that the node has the right addresses, certificates and credentials for them.", LogUnreached)
	setNextStep("Start all nodes and brokers. If the problem remains, run dsvctl log rebuild --close.",
		PartitionStopped, LogDamaged, AllPartitionsStopped, LogTruncated)
	setNextStep("Let dsvctl log rebuild or log move finish, or run it again if it was interrupted.", LogClosed)
	setNextStep("Check that the brokers' disks are mounted. If the topics are gone for good, run dsvctl log rebuild.",
		LogLost, TopicsMissing, TopicsGone)
	setNextStep("If you use dsv-kafka, run dsvctl install --dir DIR. "+
		"Otherwise grant the nodes the Delete permission on the topics in Kafka's ACLs.", TrimRefused)
	setNextStep("If you use dsv-kafka, run dsvctl install --dir DIR. Otherwise undo the change to the topics or their ACLs in Kafka.",
		TopicsUnusable, TopicsChanged)
	setNextStep("Fix the problem that dsvctl status or the node's log reports. The node then switches to the new log.", NewLogUnfollowed)
	setNextStep("Check again in a minute. If the problem remains, check the load and the network of that node and of Kafka.",
		Lagging, MemberUnsure)
	setNextStep("Start that broker, once its disk has room. If it runs, open its port in the firewall. "+
		"Do not stop another broker meanwhile.", BrokerDown)
	setNextStep("Check the disk and the load of that machine. Do not stop another broker meanwhile.", BrokerSlow)
	setNextStep("Check the disk and the load of the broker that leads, and then those of the others.", LogSlow)
	setNextStep("Start that machine, or fix its network. Do not stop or restart anything else meanwhile.", MachineDown)
	setNextStep("Fix the network or the firewall of that machine. Do not stop or restart anything else meanwhile.", MachineCutOff)
	setNextStep("Check the routes and the firewalls between those machines.", LinkDown)
	setNextStep("Look for disk errors in that machine's kernel log, and for other programs that keep the disk busy. "+
		"Do not stop another machine meanwhile.", DiskSlow)
	setNextStep("Start the brokers that are down, once their disks have room. Do not stop any other broker.", BrokersOutOfSync)
	setNextStep("Free space on that disk or enlarge it, but do not delete any of Kafka's files.", BrokerDiskLow)
	setNextStep("Correct the brokers' clocks. If the log stays over a minute ahead, run dsvctl log rebuild --close.", LogClockAhead)
	setNextStep("Check that NTP is running on the nodes and the brokers.", ClockSkew)
	setNextStep("Start the nodes that are down.", HoldersUnconfirmed, NoWriteQuorum)
	setNextStep("Start the nodes that are down, and keep all disks.", NoReadQuorum, Unreadable, UnreadableClaimed)
	setNextStep("Find out who started this node with another disk, and stop any second process. If you cannot explain it, "+
		"treat the node as compromised.", StoreReplaced)
	setNextStep("Wait: the node repairs its shards by itself. Do not replace another disk until it has finished.", StoreFilling, MissingShards)
	setNextStep("Check the brokers, then run dsvctl operation ID to see whether the write took effect. "+
		"If several nodes keep reporting this while Kafka works, run dsvctl log rebuild --close.", WriteUndecided)
	setNextStep("Check the node's database, and the network to it.", DatabaseUnreachable)
	setNextStep("Find out whether the database was restored or failed over, or a proxy sends reads to a replica. "+
		"The node repairs its shards by itself.", DatabaseRolledBack)
	setNextStep("Two processes run as this node and use the same database. Find the other one, and stop it permanently.", StoreFenced)
	setNextStep("Move nodes or keepers to other zones. Until then, keep recent backups outside that zone.", ZoneUnsafe)
	setNextStep("Put the same zones block, which lists all nodes and keepers, into each node's dsv.yaml.", ZonesUnclear)
	setNextStep("Give each node a database server of its own. Until then, fail over only to a synchronous replica.", DatabaseShared)
	setNextStep("Move the node's store to a disk or a database.", StoreInMemory)
	setNextStep("Delete the old store, then restart the node.", RetiredStoreRemains)
	setNextStep("Find out whether a second process runs with this node's identity. "+
		"The alarm is harmless if you gave the node a new or older disk, and ends when you restart the node.", KeeperAlarm)
	setNextStep("Run dsvctl certs renew --dir DIR --push. Without SSH, leave out --push and copy the new files yourself. "+
		"Brokers other than dsv-kafka need a restart by hand.", CertificateExpires)
	setNextStep("Change the authority, beginning with dsvctl certs authority add --dir DIR.", BrokerPassesAsNode)
	setNextStep("Correct the file that the node's log names, before the node restarts.", FileRefused)
	setNextStep("Raise audit.max_bytes and restart the nodes one at a time, or free disk space. "+
		"dsvctl audit list --since 10m shows who causes the most records.", AuditDropping)
	setNextStep("Save the evidence with dsvctl audit export --out FILE, then run dsvctl audit verify for the details.", AuditCheckFailed)
	setNextStep("Keep that node's disk until its audit records are copied. If their number does not fall, start the nodes that are down, "+
		"and free disk space or raise audit.max_bytes on the others.", AuditUncopied)
	setNextStep("Check the disk and the permissions of that node's audit directory.", AuditFailing)
	setNextStep("Check that the node reaches the issuer, and trusts its certificate.", IssuerKeys)
	setNextStep("Give the client a new credential, and revoke the exposed one with the command that dsvctl status shows.", CredentialExposed)
	setNextStep("Wait if the node has just started. To see its progress, run dsvctl status --addr with its address, "+
		"unless the node may have been stolen.", MemberSealed)
	setNextStep("Start the nodes that are down, or check their network. Do not stop another node meanwhile.", MemberDown)
	setNextStep("Do not stop another node until this one is back.", MemberStopping)
	setNextStep("If the disk is new, wait while the node repairs its shards. Otherwise do not mount the disk yet, "+
		"since that would hide the newest shards: follow the runbook.",
		MemberEmpty)
	setNextStep("Run dsvctl status --addr with the address of that node.", MemberWarns)
	setNextStep("Let dsvctl member finish, or run it again if it was interrupted.", Learner)
	setNextStep("Start or fix the keeper, and do not restart another keeper meanwhile.", KeeperDown)
	setNextStep("Copy the keepers from keepers.yaml in that node's data directory into its dsv.yaml. If none of you changed the keepers, "+
		"somebody else has an admin token.", KeepersStale)
	setNextStep("Run dsvctl keepers reshare again.", KeepersDiffer)
	setNextStep("Do not restart any node or running keeper. Run dsvctl status --addr with that node's address, "+
		"and start or fix the keepers that hold no share.", RootKeyAtRisk)
	setNextStep("Expect writes to pause whenever a node stops.", NoSpareHolder)
	setNextStep("Give each node the same people.pub: dsvctl install --dir DIR --replace people.pub.", CustodiansDiffer)
	setNextStep("Give each node and keeper the newest ca.crt: dsvctl certs push --dir DIR.", CAsDiffer)
	setNextStep("Upgrade the remaining nodes, one at a time.", VersionsDiffer)
	setNextStep("Upgrade dsvctl everywhere, including the backup jobs. When you are sure that you will not roll back, "+
		"run dsvctl log upgrade.", LevelBehind)
	setNextStep("Upgrade dsvctl everywhere, including the backup jobs, and run dsvctl log upgrade.", LevelTooOld)
	setNextStep("List the affected secrets with dsvctl secret list --stolen, and give them new values.", SecretsExposed)
	setNextStep("Check again in a minute.", ExposureUncounted)
	setNextStep("Find out why the backup jobs fail: run journalctl -u 'dsv-backup*' on their machines, or read the CronJob's log. "+
		"If there are no jobs, set them up.", BackupOld)
	setNextStep("Give more nodes a place for backups.", NoSpareBackup)
	setNextStep("Change the bucket or the share as the finding says. Backups go on meanwhile.", BackupsStay, BackupsLoseAudit)
	setNextStep("Replace each token with a new one from dsvctl token create, then revoke the old one with dsvctl token revoke ID.", TokenExpires)
	setNextStep("Wipe this cluster's disks and its Kafka when you have finished practising.", Practice)
}

func setNextStep(step string, kinds ...*Kind) {
	for _, k := range kinds {
		k.next = step
	}
}
