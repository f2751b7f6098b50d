package failing

import (
	"log/slog"
	"time"
)

// Task identifies background work. Its name and consequence are fixed text, because probes show them without a token.
type Task struct {
	Name        string // the label in metrics
	Consequence string // what happens for as long as it fails

	subject string
	period  time.Duration
}

// The tasks. Add a new one to Tasks and to docs/reference/health.md too.
var (
	Accept            = define("accept", "a listener takes no new connections")
	Autoscaler        = define("autoscaler", "the fleet, or one of its pools, does not follow the load")
	Backup            = define("metadata_backup", "the bucket's copy of the metadata is out of date")
	BackupHold        = define("backup_hold", "a backup that has died keeps objects from being deleted")
	BackupPrune       = define("metadata_backup_prune", "old metadata snapshots pile up")
	Balancer          = define("balancer", "load stays uneven")
	BindingDelete     = define("binding_delete", "bindings and auto-delete exchanges outlast their queues")
	Collector         = define("collector", "deleted records stay in the object store")
	Compaction        = define("compaction", "compacted topics grow")
	ExclusiveQueue    = define("exclusive_queue_delete", "exclusive queues outlast their AMQP connections")
	Forget            = define("forget", "dead brokers and their WALs stay in the metadata")
	Gossip            = define("gossip", "the node runs without gossip")
	HTTPToken         = define("http_token_reload", "the previous HTTP token stays in use")
	InternalTrim      = define("internal_topic_trim", "the topics of coordinators grow")
	Journal           = define("journal_write", "the metadata cannot change")
	JournalCompact    = define("journal_compaction", "the metadata journal grows")
	Merge             = define("merge", "small objects pile up, and the metadata grows")
	Metering          = define("metering", "the usage of tenants is not stored")
	Move              = define("partition_move", "a partition that is being reassigned takes no writes")
	MQTTDelivery      = define("mqtt_delivery", "MQTT subscribers wait for their messages")
	MQTTSessions      = define("mqtt_sessions", "MQTT sessions do not expire, or their wills and QoS 2 messages wait")
	Notices           = define("termination_notices", "the broker will not drain before its instance is reclaimed")
	OAuthKeys         = define("oauth_key_reload", "tokens that are signed with new keys are refused")
	OrphanSweep       = define("orphan_sweep", "orphaned objects pile up")
	Quarantine        = define("quarantine", "a damaged WAL cannot be trimmed")
	QueueTrim         = define("queue_trim", "consumed messages stay in storage")
	QueueUpkeep       = define("queue_upkeep", "expiry, delays or transaction checks are late in a queue")
	RelayDelete       = define("relay_delete", "the relay objects of zone routing pile up")
	Retention         = define("retention", "topics outgrow their retention")
	Scrub             = define("scrub", "lost and corrupt objects may go unnoticed")
	ScrubSchedule     = define("scrub_schedule", "the scrub is too slow for the bucket; see --scrub-rate")
	Settings          = define("settings", "changed flags do not reach the cluster settings")
	ShareState        = define("share_state", "the consumers of a share group get no records")
	StoreConfirmation = define("store_confirmation", "weir writes again what the object store has altered or dropped")
	TLSReload         = define("tls_reload", "the previous certificate stays in use, and may expire")
	TopicDelete       = define("topic_delete", "a deleted topic keeps its name and its data")
	TopicPurge        = define("topic_purge", "deleted topics keep their data beyond --deleted-topic-retention")
	Traces            = define("trace_export", "spans are dropped")
	WALDelete         = define("wal_object_delete", "WAL objects pile up")
	WALHint           = define("wal_hint", "a recovery could not verify the end of the WAL")
	WALRecovery       = define("wal_recovery", "records stay in the WAL of a broker that has stopped")
	WALRemove         = define("wal_volume_delete", "the files or volumes of released WALs pile up")
	ZoneRoutes        = define("zone_routes", "the routes between zones are out of date")
)

// Tasks lists every task.
var Tasks = []Task{
	Accept, Autoscaler, Backup, BackupHold, BackupPrune, Balancer, BindingDelete, Collector, Compaction, ExclusiveQueue,
	Forget, Gossip, HTTPToken, InternalTrim, Journal, JournalCompact, Merge, Metering, Move, MQTTDelivery, MQTTSessions,
	Notices, OAuthKeys, OrphanSweep, Quarantine, QueueTrim, QueueUpkeep, RelayDelete, Retention, Scrub, ScrubSchedule,
	Settings, ShareState, StoreConfirmation, TLSReload, TopicDelete, TopicPurge, Traces, WALDelete, WALHint, WALRecovery,
	WALRemove, ZoneRoutes,
}

func define(name, consequence string) Task { return Task{Name: name, Consequence: consequence} }

// For returns the task for one of several things that it works on, such as a store or a partition, so that a success
// with another does not hide its failures. Only the log shows the subject.
func (t Task) For(subject string) Task {
	t.subject = subject
	return t
}

// Every returns a copy of the task that declares period as the longest pause between its attempts. A task that can
// pause for a minute or more needs it, or the tracker would assume that the task has ended.
func (t Task) Every(period time.Duration) Task {
	t.period = period
	return t
}

// UntilSuccess is Every for a task whose pauses or attempts can take any time. It must report nil when its work ends.
func (t Task) UntilSuccess() Task { return t.Every(365 * 24 * time.Hour) }

// Report records the outcome of one attempt with the tracker of log. A nil error also says that nothing is left to do.
func (t Task) Report(log *slog.Logger, err error) {
	if tracker := Of(log); tracker != nil {
		tracker.report(log, t, err)
	}
}

// Alarm records a failure that counts at once, and for alarmTime whatever succeeds afterwards. It is for a fault that
// must not pass unnoticed even if a retry mends it. A task that uses it does not call Report.
func (t Task) Alarm(log *slog.Logger, err error) {
	log.Error("a background task has failed", "name", t.Name, "consequence", t.Consequence, "error", err)
	if tracker := Of(log); tracker != nil {
		tracker.alarm(t)
	}
}
