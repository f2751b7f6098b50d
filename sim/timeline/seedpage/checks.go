package seedpage

import "github.com/weirmq/weir/sim/spec"

// meaning is what it means that a checker fails.
type meaning struct {
	headline string       // for a reader who does not know the checker
	promise  spec.Promise // that it breaks, if any
	rules    []int        // of docs/internals/protocol.md, which are there to prevent it
}

// ScenarioOracle stands for the assertions of a scenario of weirtest.
const ScenarioOracle = "scenario"

// meanings is by workload.Result.Oracle.
var meanings = map[string]meaning{
	// The log.
	"history:Lost": {
		"A record that clients had been shown is missing from the log", spec.AckedDurable, []int{6}},
	"history:Moved": {
		"A record is at another offset than clients were told", spec.AckedDurable, []int{21}},
	"history:OffsetReused": {
		"Two different records were given the same offset", spec.AckedDurable, []int{24}},
	"history:Resurrected": {
		"A producer was told that its write had definitely failed, but the record is in the log",
		spec.DefiniteError, []int{30}},
	"history:Duplicated": {
		"A record is in the log more often than its producer can have caused", spec.StoredOnce, []int{26}},
	"history:Torn": {
		"Only a part of a batch is in the log, or another record is inside it", spec.WholeBatch, []int{17}},
	"history:Phantom": {
		"The log has a record that nobody sent", spec.NothingMadeUp, []int{12}},
	"history:Misplaced": {
		"A record is in another partition than it was sent to", spec.NothingMadeUp, nil},
	"history:NotASlice": {
		"A fetch skipped or repeated a record", spec.ReadPrefix, []int{67}},
	"history:RealTime": {
		"A response contradicts one that a client had received before the request was sent",
		spec.FreshMarks, []int{28}},
	"history:NotLinear": {
		"No order of the operations explains what the clients saw", spec.FreshMarks, []int{28}},
	"history:Undeleted": {
		"A record was served after its deletion had been confirmed", spec.StaysDeleted, []int{36}},
	"history:OutOfSequence": {
		"An idempotent producer's batches are out of order in the log, or one is missing", spec.StoredOnce, []int{26}},
	"history:ShownEarly": {
		"A client was shown a record before that was durable", spec.AckedDurable, []int{29}},
	"history:MarkRegressed": {
		"A partition's start, stable or end offset went backwards", spec.FreshMarks, []int{28}},
	"history:BeyondMark": {
		"A fetch returned records above the offsets that it reported itself", spec.MarksInOrder, []int{67}},
	"history:inconsistent-offsets": {
		"Clients saw two different records at one offset", spec.AckedDurable, []int{24}},
	"history:duplicate": {
		"Clients saw one record at two offsets", spec.StoredOnce, []int{26}},
	"history:lost-write": {
		"Consumers read past an acknowledged record without seeing it", spec.AckedDurable, []int{6}},
	"history:unseen": {
		"An acknowledged record was never read, and is not in the log", spec.AckedDurable, []int{6}},
	"history:aborted-read": {
		"A consumer read a record of a failed write or of an aborted transaction", spec.Isolation, []int{67}},
	"history:precommitted-read": {
		"A transaction read its own write before it had committed", spec.Isolation, nil},
	"history:poll-skip": {
		"A consumer missed a record between two fetches", spec.ReadPrefix, []int{67}},
	"history:int-poll-skip": {
		"One fetch left out a record", spec.ReadPrefix, []int{67}},
	"history:nonmonotonic-poll": {
		"A consumer's fetch went back to records that it had read", spec.ReadPrefix, []int{67}},
	"history:int-nonmonotonic-poll": {
		"One fetch returned records out of order", spec.ReadPrefix, []int{67}},
	"history:nonmonotonic-send": {
		"A later write got a lower offset than an acknowledged one", spec.AckOrder, []int{21}},
	"history:int-send-skip": {
		"Another record is inside a batch", spec.WholeBatch, nil},
	"history:int-nonmonotonic-send": {
		"The records of one batch or transaction are out of order", spec.WholeBatch, nil},
	"history:G0": {
		"Transactions wrote around each other, so no order of them explains the logs", "", nil},
	"history:G0-process": {
		"The order of the writes contradicts the order of one client's requests", spec.AckOrder, nil},
	"history:G0-realtime": {
		"The order of the writes contradicts the order in which they were acknowledged", spec.AckOrder, nil},
	"history:G1c": {
		"Transactions read each other's writes in a cycle", spec.Isolation, nil},
	"history:G1c-process": {
		"Reads and writes form a cycle with the order of one client's requests", spec.Isolation, nil},
	"history:G1c-realtime": {
		"Reads and writes form a cycle with the order in which they happened", spec.Isolation, nil},
	"history:Undecided": {
		"A checker reached its limit before it had a verdict", "", nil},
	"history:Vacuous": {
		"The clients did too little for the run to prove anything", "", nil},
	"history:Malformed": {
		"The recorded history contradicts itself", "", nil},

	// Groups, topics and transactions.
	"history:StaleOffset": {
		"A group's committed offset is not its latest commit", spec.FreshOffset, []int{29}},
	"history:StaleGeneration": {
		"A coordinator served an old generation of a group after a newer one", "", []int{29}},
	"history:TwoLeaders": {
		"The members of one generation of a group were told different leaders", "", []int{29}},
	"history:StaleMetadata": {
		"A broker described a topic as it no longer was", spec.FreshMetadata, []int{28}},
	"history:ReusedProducerID": {
		"Two producers were given the same id and epoch", "", []int{1}},
	"history:NotAtomic": {
		"One part of a committed transaction is visible, and another is not", spec.Atomicity, nil},
	"history:ZombieCommit": {
		"A producer committed a transaction after another had replaced it", spec.ZombiesFenced, nil},
	"history:Reprocessed": {
		"Committed transactions did not consume their input exactly once", spec.Atomicity, nil},
	"history:UnstableRead": {
		"The last stable offset passed a transaction that was still open", spec.Isolation, nil},
	"history:Hanging": {
		"A transaction never ended, and blocks the consumers that read committed records", "", []int{61}},
	"history:TwoOwners": {
		"Two members of a group had the same partition at once", "", []int{29}},
	"history:EpochRegressed": {
		"The epoch of a group or of a member went backwards", "", []int{29}},
	"history:MemberLost": {
		"A coordinator forgot what it had told a member", "", []int{29}},
	"history:StaleMemberServed": {
		"A coordinator accepted a member that was removed or out of date", "", nil},
	"history:ShareRedelivered": {
		"A share group delivered a record again after it had been settled", "", []int{29}},
	"history:ShareTwoHolders": {
		"A share group delivered a record while another member had its lock", "", nil},
	"history:ShareNotHolder": {
		"A member of a share group settled a record without having its lock", "", nil},
	"history:ShareCount": {
		"A share group counted the deliveries of a record wrongly", "", nil},
	"history:ShareSkipped": {
		"A share group passed a record that no member had finished", "", []int{66}},
	"history:ShareBeforeStart": {
		"A share group delivered a record from before its start", "", []int{66}},
	"history:ShareOffset": {
		"A share group's start offset went backwards, or its lag is wrong", "", nil},

	// Compaction and tenants.
	"history:LatestValueLost": {
		"Compaction removed the latest value of a key", "", []int{52}},
	"history:RemovedEarly": {
		"Compaction removed a record before it was allowed to", "", []int{53}},
	"history:DeletedKeyBack": {
		"A deleted key has its old value again", "", []int{53}},
	"history:NotConfined": {
		"A tenant saw or reached something that is not its own", "", []int{85}},
	"history:LimitExceeded": {
		"A tenant has more partitions than its limit allows", "", nil},

	// MQTT and queues.
	"history:MQTTLost": {
		"An MQTT message did not reach a subscriber that was due to get it", "", []int{73}},
	"history:MQTTDuplicated": {
		"An MQTT message was stored or delivered more often than its QoS allows", "", []int{74}},
	"history:MQTTOrder": {
		"An MQTT message overtook an earlier one of the same publisher", "", nil},
	"history:MQTTUnwanted": {
		"An MQTT client got a message that none of its subscriptions explains", "", nil},
	"history:MQTTSession": {
		"An MQTT session ended early, outlived a clean start or had two connections", "", []int{72}},
	"history:MQTTStale": {
		"An MQTT subscriber was left with an old retained message", "", []int{75}},
	"history:MQTTWill": {
		"The will of an MQTT client was published without a cause, or not at all", "", []int{74}},
	"history:QueueLost": {
		"A queue lost a message that it had confirmed", "", []int{79}},
	"history:QueueReturned": {
		"A queue delivered a message again after it had confirmed its deletion", "", []int{77}},
	"history:QueueTwoHolders": {
		"A queue delivered a message while another consumer had its lease", "", []int{77}},
	"history:QueueDuplicated": {
		"A queue stored a message too often, or its delivery count went backwards", "", []int{79}},
	"history:QueueOrder": {
		"A message of a FIFO queue overtook an unfinished one of its group", "", nil},
	"history:QueueEarly": {
		"A queue delivered a message before its delay had passed", "", []int{84}},
	"history:QueueOverdue": {
		"A queue delivered a message past its time to live or its limit of deliveries", "", nil},
	"history:QueueReceipt": {
		"A queue accepted a receipt that was out of date or not its own", "", []int{78}},

	// Checks during the run.
	"online:AckedDurable": {
		"A broker acknowledged a record that was not yet on durable storage, so a crash could lose it",
		spec.AckedDurable, []int{6}},
	"online:AckedFenced": {
		"A broker answered a client after another had taken over its WAL", spec.AckedDurable, []int{6}},
	"online:LeaseNested": {
		"A broker still relied on its lease after the controller had fenced it", "", []int{3}},
	"online:UploadedDurable": {
		"A broker uploaded a record before that was durable in its WAL", "", []int{32}},
	"online:UnacknowledgedLost": {
		"A broker acknowledged a batch, but had lost an earlier one with acks=0 of the same connection", "", nil},
	"online:State": {
		"A broker would answer with a state that contradicts what clients were already told", "", []int{28}},
	"online:StaleBroker": {
		"A broker that had been replaced answered a request from its old state", "", []int{28}},
	"online:Leak": {
		"A node did not return memory or a slot that it had borrowed", "", nil},
	"online:Answer": {
		"A client got a response that no correct broker may give", "", nil},
	"online:FenceWord": {
		"A broker took over a WAL without fencing its writer properly", "", []int{7}},
	"online:NoForeignWrite": {
		"A broker wrote into the WAL of another", "", []int{8}},
	"online:DetachConfirmed": {
		"A broker attached a volume to which another could still write", "", []int{7}},
	"online:WALEnd": {
		"The recorded end of a WAL is wrong", "", []int{56}},
	"online:TrimAllowed": {
		"A broker deleted records that no request and no retention limit allowed it to",
		spec.DeletedByOrder, []int{36}},
	"online:ProducerEpoch": {
		"A producer's id or epoch contradicts one that was granted earlier", "", []int{1}},
	"online:NodeEnded": {
		"A node exited although no fault explains that", "", []int{54}},
	"online:Outage": {
		"A node did not ride out an outage that all nodes shared", "", []int{54}},
	"online:RetryStorm": {
		"A broker repeated a PUT without backing off", "", nil},
	"online:Budget": {
		"A broker sent more PUTs than its request budget allows", "", nil},
	"online:RaftPromise": {
		"A controller did not keep a vote or an entry that it had promised to keep", "", nil},
	"online:OneCluster": {
		"The nodes formed two clusters", "", []int{57}},
	"online:StoreIdentity": {
		"A node served from a bucket or a data directory that was not its own", "", []int{48, 57}},
	"online:Restore": {
		"A cluster that was restored from the bucket contradicts the original", "", []int{51}},
	"online:Backup": {
		"A backup failed, or is not the cluster as of one moment", "", []int{124, 125}},
	"online:Undelete": {
		"An undeleted topic differs from what its client was told", "", []int{126}},
	"online:Journal": {
		"A diskless server applied metadata that its journal does not have", "", []int{63}},
	"online:FalseLoss": {
		"A broker recorded an intact object as lost", "", []int{59}},
	"online:Import": {
		"An imported topic differs from its source", "", []int{113}},
	"online:Interop": {
		"A message did not pass from one protocol to another as it should", "", nil},
	"online:Model": {
		"A broker behaved otherwise than the reference model of its protocol", "", nil},
	"online:ZonalList": {
		"The list of zonal stores changed unsafely", "", []int{110}},
	"online:RelaySecret": {
		"A password was written to the bucket", "", nil},
	"online:ResidentLost": {
		"An application never received a message that had been acknowledged", spec.AckedDurable, nil},
	"online:DNSFallback": {
		"A node did not fall back on a known address while DNS failed", "", nil},
	"online:ScaleIn": {
		"The autoscaler terminated an instance that was still needed", "", []int{40}},
	"online:FleetSize": {
		"The autoscaler launched more instances than its maximum", "", nil},

	// Audits of the storage.
	"disk:Audit": {
		"An acknowledged record is lost: an audit of the WALs and the objects did not find it in its place",
		spec.AckedDurable, []int{6, 24}},
	"fsck:lost": {
		"Records are lost: the log has offsets that are in no WAL and no object", spec.AckedDurable, []int{33}},
	"fsck:twice": {
		"Offsets or an idempotent batch are stored twice", spec.StoredOnce, []int{26}},
	"fsck:differs": {
		"A WAL and an object have different records at the same offsets", spec.AckedDurable, []int{32}},
	"fsck:stray": {
		"A WAL has records of a leader epoch that the metadata never gave to it", "", []int{22}},
	"fsck:state": {
		"A partition's stored state, such as its producers, is missing or does not match its log", "", []int{26}},
	"fsck:missing-object": {
		"The metadata refers to an object that is not in the store", "", []int{34}},
	"fsck:object": {
		"An object does not have the bytes that were committed", "", []int{119}},
	"fsck:batch": {
		"A stored record batch is malformed", "", nil},
	"fsck:frame": {
		"A durable part of a WAL is not what was written", "", []int{11}},
	"fsck:superblock": {
		"The header of a WAL is damaged, or contradicts the metadata", "", []int{10}},
	"fsck:fence": {
		"The fence of a WAL contradicts who has written it", "", []int{7}},
	"fsck:reused-space": {
		"A WAL overwrote space before it had recorded that space as free", "", []int{14}},
	"fsck:evidence": {
		"A WAL ends before a position that is known to have been durable", "", []int{16}},
	"fsck:metadata": {
		"The stored metadata contradicts itself", "", []int{21}},
	"fsck:metadata-log": {
		"The log of the metadata is unreadable, or contradicts itself", "", nil},
	"fsck:identity": {
		"The disks and the bucket do not belong to the same cluster", "", []int{48}},
	"fsck:quarantine": {
		"The quarantined copy of damaged data is missing or wrong", "", []int{38}},
	"fsck:leak": {
		"The store has objects that nothing refers to and nothing will delete", "", []int{34}},
	"fsck:owed": {
		"A node stopped cleanly while records were still pending upload", "", []int{40}},
	"fsck:unreadable": {
		"An audit could not read a part of the storage", "", nil},
	"store:Orphans": {
		"Objects that nothing refers to were never deleted", "", []int{34}},
	"readback": {
		"Reading the logs back at the end failed, or gave different results", spec.AckedDurable, nil},
	"beyond:Excuse": {
		"After a corruption, a broker failed where the damage does not explain it, or hid the damage", "", []int{38}},

	// Progress.
	"liveness": {
		"The faults had ended, but the cluster did not finish its work", "", nil},
	"liveness:Service": {
		"Clients were not served although enough of the cluster was healthy", "", nil},
	"liveness:Health": {
		"Clients were not served, and the health check did not say so", "", nil},
	"liveness:Rest": {
		"The cluster never came to rest after the faults", "", nil},
	"liveness:Retention": {
		"Records outlived their retention", "", []int{36}},
	"liveness:Compaction": {
		"Compaction never finished", "", []int{52}},
	"liveness:HiddenLoss": {
		"An object was lost, and no broker reported it", "", []int{59}},
	"liveness:LossStays": {
		"A partition stayed blocked after the operator had accepted its loss", "", []int{60}},
	"liveness:ZoneLocal": {
		"Records kept crossing zones although zone routing was on", "", nil},
	ScenarioOracle: {
		"An assertion or a step of the test's own scenario failed", "", nil},
	"panic": {
		"The code panicked", "", nil},
	"world": {
		"The simulation could not go on", "", nil},
}

// invariantRules has the rule of docs/internals/protocol.md that a runtime assertion guards.
var invariantRules = map[string]int{
	"AckedDurable":           6,
	"AckOrder":               13,
	"DuplicateWaits":         29,
	"LeaseNested":            3,
	"FenceWord":              6,
	"GrantByLeader":          2,
	"OneHolder":              5,
	"OneWriter":              21,
	"NoForeignWrite":         8,
	"RangesTile":             21,
	"SealFinal":              24,
	"EndNotBelowCommitted":   24,
	"CommitContiguous":       31,
	"CoveredOnce":            33,
	"TrimBelowCommit":        33,
	"ReuseAfterSuperblock":   14,
	"ObjectReferencedExists": 35,
	"GarbageForever":         34,
	"DeletedByOwner":         9,
	"TombstoneStays":         20,
	"SequenceImmutable":      19,
	"TailEvidence":           16,
	"RecoveredIsSynced":      18,
	"StateAtStart":           26,
	"LogOrder":               21,
	"FailClosed":             38,
	"OffsetNeverReused":      39,
	"LogStartGrows":          36,
	"UploadDurable":          32,
	"OneFrameInFlight":       13,
	"IDNeverReused":          1,
	"MoveTarget":             40,
}
