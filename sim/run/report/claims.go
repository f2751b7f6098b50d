package report

import (
	"slices"

	"github.com/weirmq/weir/fault"
	"github.com/weirmq/weir/fault/mutant"
	"github.com/weirmq/weir/sim/run"
	"github.com/weirmq/weir/sim/workload"
)

// claim is a row of the report's first table. It says where to look for evidence and holds no result.
type claim struct {
	ID, Title string
	Checker   string   // in a few words
	Method    string   // what the checkers compare
	Checkers  []string // as in run.Result.Oracle
	Unit      string   // of checked

	checked     func(*run.Result) int // how much of a seed put the claim to the test; 0 = the seed is no evidence
	faults      []faultClass          // that threaten the claim
	mutants     []mutant.ID           // that break it
	ofClusters  bool                  // a failure of a standalone seed does not violate it
	ofCorrupted bool                  // it is about seeds that corrupt the only copy of data; the others exclude them
}

// faultClass is a group of fault kinds.
type faultClass struct {
	name     string
	prefixes []string // of fault IDs
}

// Faults of cluster runs that have no entry in the fault catalogue.
const (
	noticeFault   = "termination notice"
	reclaimFault  = "spot reclaim"
	providerFault = "failed fleet call"
)

var (
	crashes    = faultClass{"crashes", []string{"P1."}}
	disks      = faultClass{"disk", []string{"D1.", "D2.", "D3.", "D4.", "D6.", "D7.", "D8.", "D9."}}
	network    = faultClass{"network", []string{"N"}}
	store      = faultClass{"object store", []string{"O"}}
	clocks     = faultClass{"clocks", []string{"C1."}}
	pauses     = faultClass{"pauses", []string{"C2."}}
	retries    = faultClass{"client retries", []string{"K1.same-sequence", "K1.epoch-bump", "K1.repeat-init"}}
	notices    = faultClass{"notices", []string{noticeFault}}
	reclaims   = faultClass{"reclaims", []string{reclaimFault}}
	provider   = faultClass{"fleet API", []string{providerFault}}
	corruption = faultClass{"corruption", []string{"D3.", "D4.", "D5.", "P2.", "O6.flipped", "O6.wrong-range",
		"O6.altered"}}
)

var claims = slices.Concat(logClaims, featureClaims)

var logClaims = []claim{{
	ID: "durable", Title: "Acknowledged records survive crashes", Checker: "Sync tracking, disk audit",
	Method: "A record must be on synced storage when it is acknowledged, on disk after every crash, " +
		"and at the same offset in the final log. Only records that outlived a restart are counted.",
	Checkers: []string{"online:AckedDurable", "disk:Audit", "history:Lost", "history:Moved", "fsck:lost"},
	Unit:     "records", checked: func(r *run.Result) int { return r.Counts.Recovered },
	faults:  []faultClass{crashes, disks},
	mutants: []mutant.ID{"ack-before-sync", "sync-error-ignored"},
}, {
	ID: "idempotent", Title: "A retried idempotent batch is stored once", Checker: "Sequence ledger, fsck",
	Method:   "Each batch must appear once, in sequence order. A retry must be acknowledged at the original offset.",
	Checkers: []string{"history:Duplicated", "history:OutOfSequence", "fsck:twice", "online:Answer"},
	Unit:     "batches", checked: func(r *run.Result) int { return r.Counts.Sequences },
	faults:  []faultClass{retries, network, crashes},
	mutants: []mutant.ID{"dedup-lost-at-restart"},
}, {
	ID: "reads", Title: "Reads are durable and in order", Checker: "Final log, Porcupine",
	Method: "A fetch must be a slice of the final log and contain nothing that was not yet durable. " +
		"Porcupine confirms that the order of each partition's final log is a linearization.",
	Checkers: []string{
		"history:ShownEarly", "history:NotASlice", "history:RealTime", "history:MarkRegressed", "history:NotLinear",
	},
	Unit: "fetches", checked: func(r *run.Result) int { return r.Counts.Fetches },
	faults:  []faultClass{crashes, disks, network, store},
	mutants: []mutant.ID{"fetch-past-high-watermark"},
}, {
	ID: "state", Title: "No broker would give a stale answer", Checker: "Specification",
	Method: "At each acknowledgement, what every serving broker would answer must satisfy the specification, " +
		"and so must each linearizable read of the metadata. A broker that has been replaced is asked from within.",
	Checkers: []string{"online:State", "online:StaleBroker"},
	Unit:     "answers", checked: work(workload.WorkStateAnswers),
	faults: []faultClass{crashes, network, pauses},
	mutants: []mutant.ID{
		"former-leader-serves", "metadata-read-stale", "replaced-leader-lists-end", "replaced-coordinator-verifies",
	},
}, {
	ID: "loans", Title: "What is borrowed comes back", Checker: "Counts of loans",
	Method: "A node that has stopped must hold no unit of a semaphore, no slab and no pin of a cache. In a calm period, " +
		"each pool that lends for one operation must be whole at some moment.",
	Checkers: []string{"online:Leak"},
	Unit:     "audits", checked: work(workload.WorkLoanAudits),
	faults:  []faultClass{crashes, disks, network, store},
	mutants: []mutant.ID{"enrollment-keeps-slot"},
}, {
	ID: "calm", Title: "Service is whole again after a storm of faults", Checker: "Calm periods",
	Method: "Once a calm period has settled, no connection may close and no request may be refused or left unanswered. " +
		"Every transaction must end, and every partition of a group must have a consumer.",
	Checkers: []string{"liveness:Service"},
	Unit:     "calm periods", checked: work(workload.WorkCalmPeriods), ofClusters: true,
	faults:  []faultClass{crashes, disks, network, store, pauses, notices},
	mutants: []mutant.ID{"hint-repeated"},
}, {
	ID: "accepted-loss", Title: "Clients go on after an accepted loss", Checker: "Read-back, calm periods",
	Method: "After an operator has accepted the loss of a corrupt WAL, the same clients must be served, no offset may " +
		"be reused, and only the offsets that were reported as lost may be empty.",
	Checkers: []string{"readback", "online:State", "liveness:Service"},
	Unit:     "partitions", checked: work(workload.WorkServedAfterLoss), ofClusters: true, ofCorrupted: true,
	faults:  []faultClass{crashes},
	mutants: []mutant.ID{"loss-reuses-offsets"},
}, {
	ID: "offsets", Title: "Group offsets are linearizable and fenced", Checker: "Porcupine, generations",
	Method: "Offset commits and fetches must have a valid order. A superseded generation must not commit, " +
		"and none may be reused or rolled back.",
	Checkers: []string{"history:StaleGeneration", "history:StaleOffset", "history:TwoLeaders"},
	Unit:     "offset operations", checked: func(r *run.Result) int { return r.Counts.OffsetsChecked },
	faults:  []faultClass{crashes, network, clocks},
	mutants: []mutant.ID{"stale-generation"},
}, {
	ID: "atomic", Title: "Transactions are atomic", Checker: "Transaction ledger",
	Method: "All records and offsets of a transaction must be visible, or none, also if the outcome of its commit is " +
		"unknown. A fenced producer must not commit, and input must be consumed exactly once.",
	Checkers: []string{
		"history:NotAtomic", "history:ZombieCommit", "history:Reprocessed", "history:Lost", "online:ProducerEpoch",
	},
	Unit: "commits", checked: func(r *run.Result) int { return r.Counts.TxnsCommitted },
	faults:  []faultClass{crashes, network, pauses, store},
	mutants: []mutant.ID{"decision-forgotten"},
}, {
	ID: "isolation", Title: "Aborted records are never delivered", Checker: "Transaction ledger",
	Method:   "A read_committed consumer must see no record or offset of a transaction that has not committed.",
	Checkers: []string{"history:aborted-read", "history:precommitted-read", "history:G1c"},
	Unit:     "aborts", checked: func(r *run.Result) int { return r.Counts.TxnsAborted },
	faults:  []faultClass{crashes, network, pauses, store},
	mutants: []mutant.ID{"earlier-abort-omitted"},
}, {
	ID: "stable", Title: "The last stable offset is safe and advances", Checker: "Markers, real-time order",
	Method: "The last stable offset must never go back or pass an open transaction, " +
		"and must reach the high watermark after the faults end.",
	Checkers: []string{"history:UnstableRead", "history:MarkRegressed", "history:Hanging"},
	Unit:     "reads", checked: func(r *run.Result) int { return r.Counts.CommittedReads },
	faults:  []faultClass{crashes, network, pauses, store},
	mutants: []mutant.ID{"stable-before-marker", "enrollment-skipped"},
}, {
	ID: "store", Title: "Object store errors lose no data", Checker: "fsck of WAL and bucket",
	Method: "At crashes and at random times, fsck must find every acknowledged record in the WAL or the bucket. " +
		"No orphan object may remain.",
	Checkers: []string{"disk:Audit", "fsck:lost", "fsck:missing-object", "store:Orphans"},
	Unit:     "storage states", checked: func(r *run.Result) int { return r.Audits },
	faults:  []faultClass{store},
	mutants: []mutant.ID{"trim-before-commit", "delete-before-commit"},
}, {
	ID: "corruption", Title: "Corruption is reported, never served", Checker: "Read-back against fsck",
	Method: "When the only copy of data is corrupted, weir must name it and return no wrong record. " +
		"Reads may fail only where fsck finds it. A lost WAL end that nothing records (see Limits) is exempt.",
	Checkers: []string{"beyond:Excuse", "online:Answer", "history:Phantom"},
	Unit:     "corrupted runs", checked: func(*run.Result) int { return 1 }, ofCorrupted: true,
	faults:  []faultClass{corruption},
	mutants: []mutant.ID{"damage-is-tear", "read-skips-crc"},
}, {
	ID: "fencing", Title: "A fenced broker acknowledges nothing", Checker: "Fence and lease monitor",
	Method:   "Nothing that became durable after a WAL takeover, or after the lease was revoked, may be acknowledged.",
	Checkers: []string{"online:AckedFenced", "online:FenceWord", "online:LeaseNested"},
	Unit:     "WAL takeovers", checked: func(r *run.Result) int { return takeovers(r) + fired(r, fault.Usurp) },
	faults:  []faultClass{pauses, clocks, network},
	mutants: []mutant.ID{"fence-skipped", "scan-before-fence"},
}, {
	ID: "raft", Title: "Raft terms, votes and entries survive crashes", Checker: "Messages against the disk",
	Method: "What a controller has promised in a Raft message must be in its synced log as it is sent, " +
		"and in the state that it recovers.",
	Checkers: []string{"online:RaftPromise"},
	Unit:     "messages", checked: func(r *run.Result) int { return nodeEvents(r).RaftPromises }, ofClusters: true,
	faults:  []faultClass{crashes, disks, network},
	mutants: []mutant.ID{"hard-state-unsaved", "append-acked-unsynced"},
}, {
	ID: "failover", Title: "A failed broker's partitions recover", Checker: "Liveness, read-back",
	Method: "After the faults end, with lost nodes still gone, every partition must accept writes " +
		"and return all acknowledged records.",
	Checkers: []string{"liveness", "readback", "history:Lost"},
	Unit:     "failovers", checked: takeovers, ofClusters: true,
	faults:  []faultClass{crashes, pauses, network},
	mutants: []mutant.ID{"seals-only-found"},
}, {
	ID: "moves", Title: "Partition moves lose and duplicate nothing", Checker: "Final log, fsck",
	Method:   "Operators and the balancer move partitions under load. Records and producer state must carry over.",
	Checkers: []string{"history:Lost", "history:Duplicated", "online:State", "fsck:twice", "fsck:state"},
	Unit:     "moves", ofClusters: true,
	checked: func(r *run.Result) int { return nodeEvents(r).Moves + nodeEvents(r).Elastic.Balanced },
	faults:  []faultClass{crashes, network, store},
	mutants: []mutant.ID{"producers-stay"},
}, {
	ID: "spot", Title: "A spot termination loses nothing", Checker: "Final log",
	Method: "Every record must survive a drain, or the failover that cuts it short. " +
		"With no other fault, a notice may delay clients no longer than a move.",
	Checkers: []string{"history:Lost", "liveness", "service"},
	Unit:     "terminations", ofClusters: true,
	checked: func(r *run.Result) int { return nodeEvents(r).Notices + nodeEvents(r).Elastic.Reclaimed },
	faults:  []faultClass{notices, reclaims, crashes},
	mutants: []mutant.ID{"notice-ignored"},
}, {
	ID: "scale-in", Title: "Scale-in drains first and leaks nothing", Checker: "Fleet monitor, liveness",
	Method: "The autoscaler must not terminate a broker that leads partitions or has pending uploads. " +
		"An idle fleet must return to its minimum, with no instance or node id left over.",
	Checkers: []string{"online:ScaleIn", "online:FleetSize", "liveness:Rest"},
	Unit:     "scale-ins", ofClusters: true,
	checked: func(r *run.Result) int { return nodeEvents(r).Elastic.Terminated },
	faults:  []faultClass{provider, reclaims, crashes},
	mutants: []mutant.ID{
		"terminates-undrained", "node-id-kept", "spot-broker-alone", "volume-alone-in-zone",
	},
}}
