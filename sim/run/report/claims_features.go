package report

import (
	"github.com/weirmq/weir/fault/mutant"
	"github.com/weirmq/weir/sim/check"
	"github.com/weirmq/weir/sim/internal/resident"
	"github.com/weirmq/weir/sim/internal/zonalstores"
	"github.com/weirmq/weir/sim/messaging/interop"
	"github.com/weirmq/weir/sim/messaging/modelclient"
	"github.com/weirmq/weir/sim/messaging/msgcheck"
	"github.com/weirmq/weir/sim/messaging/queueclient"
	"github.com/weirmq/weir/sim/run"
	"github.com/weirmq/weir/sim/workload"
)

// work returns the sum of some of a seed's counts of work.
func work(names ...string) func(*run.Result) int {
	return func(r *run.Result) (sum int) {
		for _, name := range names {
			sum += r.Work[name]
		}
		return sum
	}
}

// featureClaims are about what is built on the log.
var featureClaims = []claim{{
	ID: "compaction", Title: "Compaction keeps each key's latest value", Checker: "Key ledger",
	Method: "A record may be missing only for a later committed record with its key, and a tombstone only after " +
		"delete.retention.ms. A deleted key must not return. After the faults, no superseded record may remain.",
	Checkers: []string{
		"history:LatestValueLost", "history:RemovedEarly", "history:DeletedKeyBack", "liveness:Compaction",
	},
	Unit: "removed records", checked: work(check.WorkCompacted, check.WorkTombstonesExpired),
	faults:  []faultClass{crashes, store, pauses, clocks},
	mutants: []mutant.ID{"tombstone-unmapped", "tombstone-early"},
}, {
	ID: "import", Title: "An import has the source's records at their offsets", Checker: "Source log",
	Method: "Two copiers race each other and a promotion. Below the promoted end, every read must equal the generated " +
		"source, and above it hold only weir's own records. A group's own offset is never replaced.",
	Checkers: []string{"online:Import"},
	Unit:     "appends", checked: work(workload.WorkImportAppends),
	faults:  []faultClass{crashes, store, pauses},
	mutants: []mutant.ID{"import-end-unchecked", "import-seal-ignored"},
}, {
	ID: "retention", Title: "Retention deletes exactly what has expired", Checker: "Trim monitor",
	Method: "Each batch below a log start offset must be outside a limit that was in force, or named by DeleteRecords. " +
		"A clock fault excuses only its own size. After the faults, expired batches must leave.",
	Checkers: []string{"online:TrimAllowed", "liveness:Retention"},
	Unit:     "expired batches", checked: work(workload.WorkExpired),
	faults:  []faultClass{crashes, store, pauses, clocks},
	mutants: []mutant.ID{"retention-too-eager", "retention-never-due", "lowest-flag-wins"},
}, {
	ID: "merging", Title: "Merging objects loses no record", Checker: "Disk audit, fsck",
	Method:   "While objects are copied and put under manifests, fsck must find every acknowledged record of every topic.",
	Checkers: []string{"disk:Audit", "fsck:lost", "fsck:missing-object", "fsck:object"},
	Unit:     "merges", checked: work(workload.WorkMerged, workload.WorkManifests),
	faults:  []faultClass{crashes, store, pauses},
	mutants: []mutant.ID{"merge-trims-live"},
}, {
	ID: "restore", Title: "A restore has everything that reached the bucket", Checker: "Restore drill",
	Method: "Copies of the bucket are restored into a standalone server or a cluster. Records, group offsets, " +
		"producer ids and transactions are compared with what clients were told and what the simulator saw uploaded.",
	Checkers: []string{"online:Restore"},
	Unit:     "restores", checked: work(workload.WorkCrashRestores, workload.WorkCleanRestores),
	faults:  []faultClass{crashes, store},
	mutants: []mutant.ID{"restore-trims-log", "restore-loses-offsets"},
}, {
	ID: "backup", Title: "A backup has everything as of one moment", Checker: "Specification",
	Method: "An operator backs up the running cluster under faults, and interrupts some runs. The restored cluster is " +
		"judged as one read of all partitions, group offsets and transactions.",
	Checkers: []string{"online:Backup"},
	Unit:     "restores", checked: work(workload.WorkBackupRestores),
	faults:  []faultClass{crashes, store},
	mutants: []mutant.ID{"backup-unpaused", "backup-ends-ignored", "backup-holds-nothing"},
}, {
	ID: "undelete", Title: "An undeleted topic is as if it had never been deleted", Checker: "Undeleter",
	Method: "A client deletes its topic and brings it back, also in the middle of transactions. Its records, the " +
		"outcomes of its transactions and its committed offset are compared with what it was told.",
	Checkers: []string{"online:Undelete"},
	Unit:     "topics", checked: work(workload.WorkUndeleted),
	faults:  []faultClass{crashes, store},
	mutants: []mutant.ID{"kept-markers-dropped", "kept-offsets-forgotten"},
}, {
	ID: "lost-objects", Title: "Lost objects are reported and resolved", Checker: "Loss monitor",
	Method: "Objects are deleted from the bucket. Each must be reported, no other may be, and consumers must reach the " +
		"end once it is back or its loss is accepted.",
	Checkers: []string{"online:FalseLoss", "liveness:HiddenLoss", "liveness:LossStays"},
	Unit:     "lost objects", checked: work(workload.WorkObjectsPutBack, workload.WorkLossesAccepted),
	faults:  []faultClass{crashes, store},
	mutants: []mutant.ID{"repair-not-reopened", "scrub-skips-children"},
}, {
	ID: "diskless", Title: "A diskless server needs only its bucket", Checker: "Disk audit, journal monitor",
	Method: "Restarts lose the data directory, and audits read only the bucket. Once a second server has taken over, " +
		"the first must apply and acknowledge nothing more.",
	Checkers: []string{"online:Journal"},
	Unit:     "empty starts and takeovers", checked: work(workload.WorkEmptyStarts, workload.WorkTakeovers),
	faults:  []faultClass{crashes, store, pauses},
	mutants: []mutant.ID{"journal-after-apply", "journal-ignores-rival"},
}, {
	ID: "zonal-stores", Title: "The loss of a zonal store loses no record", Checker: "Disk audit, store monitor",
	Method: "Zonal stores die, are emptied or corrupted, and are hidden from recoverers. An acknowledged record must " +
		"be in two of them or in the bucket, and all recoveries of a WAL must end it at the same object.",
	Checkers: []string{"online:AckedDurable", "online:WALEnd", "online:ZonalList"},
	Unit:     "zonal commits", checked: work(zonalstores.WorkCommits),
	faults:  []faultClass{crashes, store},
	mutants: []mutant.ID{"zonal-one-copy", "zonal-recovery-skipped"},
}, {
	ID: "assignments", Title: "KIP-848 partitions have one owner", Checker: "Assignment ledger",
	Method: "No partition may be given to a member before its owner has released it. Epochs and assignments that a " +
		"response has shown must survive crashes, and a stale member must not commit.",
	Checkers: []string{"history:TwoOwners", "history:EpochRegressed", "history:MemberLost", "history:StaleMemberServed"},
	Unit:     "handovers", checked: work(check.WorkHandovers),
	faults:  []faultClass{crashes, network, pauses},
	mutants: []mutant.ID{"revocation-unconfirmed"},
}, {
	ID: "shares", Title: "A share group finishes each record once", Checker: "Delivery ledger",
	Method: "An accepted or rejected record must never be delivered again, and a locked one not to another member. " +
		"After the faults, the group must finish every record.",
	Checkers: []string{
		"history:ShareRedelivered", "history:ShareTwoHolders", "history:ShareNotHolder", "history:ShareCount",
		"history:ShareSkipped", "history:ShareBeforeStart", "history:ShareOffset",
	},
	Unit: "finished records", checked: work(check.WorkShareFinished),
	faults:  []faultClass{crashes, network, pauses},
	mutants: []mutant.ID{"share-ack-before-durable"},
}, {
	ID: "queues", Title: "Queues keep confirmed messages", Checker: "Message ledger",
	Method: "SQS and MNS clients use any broker. A confirmed message must be delivered, dead-lettered or expired, and " +
		"never come early, within another's lease, out of FIFO order or after its deletion.",
	Checkers: []string{
		"history:QueueLost", "history:QueueReturned", "history:QueueTwoHolders", "history:QueueDuplicated",
		"history:QueueOrder", "history:QueueEarly", "history:QueueOverdue", "history:QueueReceipt",
	},
	Unit: "deleted messages", checked: work(msgcheck.WorkQueueDeleted),
	faults:  []faultClass{crashes, network, pauses, clocks},
	mutants: []mutant.ID{"queue-lease-unstored"},
}, {
	ID: "mqtt", Title: "MQTT delivers acknowledged messages, once at QoS 2", Checker: "Session ledger",
	Method: "An acknowledged message must reach the log and every session that had subscribed, in order. " +
		"Retained values must be current, and each will needs a cause.",
	Checkers: []string{
		"history:MQTTLost", "history:MQTTDuplicated", "history:MQTTOrder", "history:MQTTUnwanted",
		"history:MQTTSession", "history:MQTTStale", "history:MQTTWill",
	},
	Unit: "deliveries", checked: work(msgcheck.WorkMQTTDelivered),
	faults:  []faultClass{crashes, network, pauses},
	mutants: []mutant.ID{"mqtt-flights-forgotten", "mqtt-received-forgotten"},
}, {
	ID: "amqp", Title: "An AMQP confirm covers every copy", Checker: "Message ledger",
	Method: "Publishers and consumers use any broker. A confirmed message must reach each queue that was bound, and " +
		"stay there until it is acknowledged or dead-lettered. An exclusive queue must end with its connection.",
	Checkers: []string{"history:QueueLost", "history:QueueReturned", "history:QueueTwoHolders", "liveness"},
	Unit:     "messages", checked: work(queueclient.WorkAMQPFannedOut, queueclient.WorkAMQPExclusive),
	faults:  []faultClass{crashes, network, pauses},
	mutants: []mutant.ID{"amqp-confirms-first-copy"},
}, {
	ID: "rocketmq", Title: "RocketMQ groups get what they select", Checker: "Message ledger",
	Method: "Each consumer group must get every confirmed message that its tags select and no other, never early or " +
		"out of FIFO order. After its last attempt, a message must be a dead letter.",
	Checkers: []string{"history:QueueLost", "history:QueueOrder", "history:QueueEarly", "history:QueueOverdue"},
	Unit:     "messages",
	checked:  work(queueclient.WorkGroupFiltered, queueclient.WorkGroupDelayed, queueclient.WorkGroupDeadLetters),
	faults:   []faultClass{crashes, network, pauses, clocks},
	mutants:  []mutant.ID{"group-filter-ignored"},
}, {
	ID: "remoting", Title: "Remoting consumers skip no message", Checker: "Message ledger",
	Method:   "Pulls must return every stored message, commits must last, and a lock must have one holder.",
	Checkers: []string{"online:Interop"},
	Unit:     "messages", checked: work(interop.WorkPulled),
	faults:  []faultClass{crashes, network, pauses},
	mutants: []mutant.ID{"remoting-pull-skips", "remoting-commit-lost", "remoting-lock-shared"},
}, {
	ID: "half-messages", Title: "RocketMQ delivers only committed messages", Checker: "Transaction ledger",
	Method:   "A queue must get each message whose commit was confirmed, and none before a commit or after a rollback.",
	Checkers: []string{"online:Answer"},
	Unit:     "messages", checked: work(queueclient.WorkHalvesEnded),
	faults:  []faultClass{crashes, network, pauses},
	mutants: []mutant.ID{"half-ends-twice", "remoting-always-commits"},
}, {
	ID: "churn", Title: "A returning producer is deduplicated", Checker: "Sequence ledger",
	Method: "Among many short-lived producers, a late retry must be acknowledged at its original offset, " +
		"and a sequence gap must be refused.",
	Checkers: []string{"history:Duplicated", "history:OutOfSequence", "history:ReusedProducerID", "online:Answer"},
	Unit:     "late retries", checked: work(workload.WorkLateRetries),
	faults:  []faultClass{crashes, network, store},
	mutants: []mutant.ID{"idle-producers-dropped"},
}, {
	ID: "growth", Title: "Added partitions serve, and keep their records", Checker: "Topic register, final log",
	Method:   "A partition count that was acknowledged must not shrink, and new partitions are checked like others.",
	Checkers: []string{"history:StaleMetadata", "history:Lost", "liveness"},
	Unit:     "added partitions", checked: work(workload.WorkPartitionsAdded),
	faults:  []faultClass{crashes, network},
	mutants: []mutant.ID{"added-partitions-closed"},
}, {
	ID: "tenants", Title: "Tenants see only their own Kafka data", Checker: "Tenant checker",
	Method: "Two tenants use the same names. Each name, record and offset that one is shown must be its own, the " +
		"other's topic ids must be unknown to it, and its partitions must stay within its limit.",
	Checkers: []string{"history:NotConfined", "history:LimitExceeded"},
	Unit:     "names and records",
	checked:  work(check.WorkTenantNames, check.WorkTenantData, check.WorkTenantRefused),
	faults:   []faultClass{crashes, network, pauses},
	mutants:  []mutant.ID{"tenant-not-confined"},
}, {
	ID: "tenant-protocols", Title: "Tenants are separate in every protocol", Checker: "Message ledger",
	Method:   "Two tenants use the same names. Over each protocol, a tenant must read its own messages and no others.",
	Checkers: []string{"online:Interop", "online:Model"},
	Unit:     "messages", checked: work(interop.WorkTenants, modelclient.WorkTenants),
	faults:  []faultClass{crashes, network, pauses},
	mutants: []mutant.ID{"mqtt-tenants-share-hub"},
}, {
	ID: "interop", Title: "What one protocol writes, the others read", Checker: "Message ledger",
	Method:   "Each reader of a shared topic must get every stored message, and no other.",
	Checkers: []string{"online:Interop"},
	Unit:     "messages", checked: work(interop.WorkCrossed),
	faults:  []faultClass{crashes, network, pauses},
	mutants: []mutant.ID{"forward-reads-aborted"},
}, {
	ID: "service", Title: "Connected clients are served while a cut lasts", Checker: "Service monitor",
	Method: "Applications must be served again while a quorum and a broker reach the store and their volume. " +
		"Health must report long stalls. MNS and remoting are not tried.",
	Checkers: []string{"liveness:Service", "liveness:Health"},
	Unit:     "applications", checked: work(resident.WorkServed),
	faults:  []faultClass{network},
	mutants: []mutant.ID{"isolated-keeps-clients", "link-not-relayed"},
}, {
	ID: "delivery", Title: "Delivery follows the reference model", Checker: "Model, rivals",
	Method: "Generated AMQP, SQS and MQTT programs must keep their routes and order, and after healing get exact " +
		"results. A rival gets a channel's messages only once it has ended.",
	Checkers: []string{"online:Model", "history:QueueTwoHolders", "online:Answer"},
	Unit:     "deliveries",
	checked:  work(modelclient.AMQP.Work(), modelclient.SQS.Work(), modelclient.MQTT.Work()),
	faults:   []faultClass{crashes, network, pauses},
	mutants:  []mutant.ID{"amqp-alternate-always", "holds-forgotten", "first-consumer-takes-all"},
}, {
	ID: "zones", Title: "Zone routing keeps clients served", Checker: "Service monitor, final log",
	Method:   "Routed Kafka clients are checked like all others, while entries and relay objects fail.",
	Checkers: []string{"liveness:Service", "liveness:Health", "history:Lost", "online:ResidentLost", "online:Answer"},
	Unit:     "responses", checked: work(workload.WorkTunneled),
	faults:  []faultClass{crashes, network, store},
	mutants: []mutant.ID{"tunnel-reorders", "relay-not-resent"}, ofClusters: true,
}, {
	ID: "locality", Title: "Routed records stay in their zone", Checker: "Link monitor",
	Method:   "Once the faults have ended, the records of connected Kafka clients must stop crossing zones.",
	Checkers: []string{"liveness:ZoneLocal"},
	Unit:     "periods", checked: work(workload.WorkLocalPeriods),
	faults:  []faultClass{crashes, network, store},
	mutants: []mutant.ID{"fetches-sent-directly"}, ofClusters: true,
}, {
	ID: "zone-loss", Title: "Clients are served after a zone is lost", Checker: "Service monitor",
	Method: "When one of three zones with object WALs is lost, the others must serve again " +
		"and skip no acknowledged Kafka record.",
	Checkers: []string{"liveness:Service", "liveness:Health", "online:ResidentLost"},
	Unit:     "zone losses", checked: work(workload.WorkZonesLost),
	faults:  []faultClass{crashes, network},
	mutants: []mutant.ID{"object-wal-stays-in-zone"}, ofClusters: true,
}}
