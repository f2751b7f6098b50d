package clustersettings

import (
	"math"
	"slices"
	"time"

	"github.com/weirmq/weir/controller/metadata"
)

// ID identifies a setting. It is never stored.
type ID int

// The settings. Those from FirstTopicDefault on supply the default of a topic setting.
const (
	AutoCreate ID = iota
	Partitions
	ReplicationFactor
	DeleteTopics
	DeletedTopicRetention

	OffsetRetention
	OffsetMetadata
	InitialDelay
	MinSession
	MaxSession
	ClassicSize
	ConsumerSession
	ConsumerHeartbeat
	ConsumerSize
	ShareSession
	ShareHeartbeat
	ShareSize
	ShareLock
	ShareDeliveries
	ShareLocks
	ShareSessions
	StreamsSession
	StreamsHeartbeat
	StreamsSize
	StreamsDelay
	StreamsStandbys

	ProducerIDExpiration
	TransactionTimeout
	TransactionalIDExpiration

	ConnectionIdle
	Connections
	ConnectionsPerIP
	RequestBytes
	FetchBytes
	FetchSessions
	PartitionsPerPage

	WALBudget

	Retention
	RetentionBytes
	CleanupPolicy
	MessageBytes
	RecordBytes
	TimestampType
	TimestampBefore
	TimestampAfter
	MinCompactionLag
	MaxCompactionLag
	DeleteRetention
	DirtyRatio
	SegmentBytes
	SegmentAge
	MinInsyncReplicas

	count

	FirstTopicDefault = Retention
)

// MaxStandbys limits the standby replicas of a task, because an assignment costs the square of their number.
const MaxStandbys = 8

// Unlimited is the value of a limit that never applies.
const Unlimited = math.MaxInt64

// Setting describes one setting.
type Setting struct {
	Name              string // in Kafka
	Flag              string // without dashes; also its key in metadata
	Unit              Unit
	Default, Min, Max int64
	Traits
	Doc string
}

// Traits are the properties that only some settings have.
type Traits uint8

// The traits.
const (
	// Deletes means that a lower value deletes more data, so that rule 58 applies.
	Deletes Traits = 1 << iota
	// Negative means that Kafka writes Unlimited as -1.
	Negative
)

// Has reports whether t includes a trait.
func (t Traits) Has(trait Traits) bool { return t&trait != 0 }

const (
	second = 1000
	minute = 60 * second
	hour   = 60 * minute
	day    = 24 * hour

	mib    = 1 << 20
	maxInt = math.MaxInt32
	// The lowest limits that still let an administrator connect and raise them.
	minConnections = 4
	minIdle        = second
)

// Table lists the settings by ID. It is read-only.
var Table = [count]Setting{
	AutoCreate: {"auto.create.topics.enable", "auto-create-topics", Bool, 1, 0, 1, 0,
		"create unknown topics when clients request them"},
	Partitions: {"num.partitions", "default-partitions", Count, 1, 1, metadata.MaxPartitions, 0,
		"partitions of a topic that is created without a count"},
	ReplicationFactor: {"default.replication.factor", "default-replication-factor", Count, 1, 1, math.MaxInt16, 0,
		"replicas reported for a topic that is created without a factor; it does not affect durability"},
	DeleteTopics: {"delete.topic.enable", "delete-topics", Bool, 1, 0, 1, 0, "let clients delete topics"},
	DeletedTopicRetention: {"weir.deleted.topic.retention.ms", "deleted-topic-retention", Millis, day, 0, 3650 * day,
		Deletes, "how long a deleted topic keeps its data, so that weir topic undelete can bring it back"},

	OffsetRetention: {"offsets.retention.minutes", "group-offset-retention", Minutes, 7 * day, minute, 36500 * day,
		Deletes, "how long committed offsets are kept once no member subscribes to their topic"},
	// Longer metadata does not fit the older versions of OffsetFetch.
	OffsetMetadata: {"offset.metadata.max.bytes", "offset-metadata-max-bytes", Bytes, 4096, 0, math.MaxInt16, 0,
		"longest metadata of a committed offset"},
	InitialDelay: {"group.initial.rebalance.delay.ms", "group-initial-rebalance-delay", Millis, 500, 0, 5 * minute, 0,
		"how long an empty classic group waits for more members before its first rebalance"},
	MinSession: {"group.min.session.timeout.ms", "group-min-session-timeout", Millis, 6 * second, 1, maxInt, 0,
		"shortest session timeout that a classic group member may request"},
	MaxSession: {"group.max.session.timeout.ms", "group-max-session-timeout", Millis, 30 * minute, 1, maxInt, 0,
		"longest session timeout that a classic group member may request"},
	ClassicSize: {"group.max.size", "group-max-size", Count, 2000, 1, maxInt, 0, "most members of a classic group"},
	ConsumerSession: {"group.consumer.session.timeout.ms", "group-consumer-session-timeout", Millis, 45 * second,
		second, day, 0, "session timeout of members with group.protocol=consumer"},
	ConsumerHeartbeat: {"group.consumer.heartbeat.interval.ms", "group-consumer-heartbeat-interval", Millis, 5 * second,
		10, day, 0, "heartbeat interval of members with group.protocol=consumer"},
	ConsumerSize: {"group.consumer.max.size", "group-consumer-max-size", Count, 2000, 1, maxInt, 0,
		"most members of a group with group.protocol=consumer"},
	ShareSession: {"group.share.session.timeout.ms", "group-share-session-timeout", Millis, 45 * second, second, day, 0,
		"session timeout of share group members"},
	ShareHeartbeat: {"group.share.heartbeat.interval.ms", "group-share-heartbeat-interval", Millis, 5 * second, 10, day,
		0, "heartbeat interval of share group members"},
	ShareSize: {"group.share.max.size", "group-share-max-size", Count, 2000, 1, maxInt, 0,
		"most members of a share group"},
	ShareLock: {"group.share.record.lock.duration.ms", "group-share-record-lock-duration", Millis, 30 * second, second,
		hour, 0, "how long a share group member may hold a record before it is delivered again"},
	ShareDeliveries: {"group.share.delivery.count.limit", "group-share-delivery-count-limit", Count, 5, 2, 25, 0,
		"how often a share group delivers a record before it archives it"},
	ShareLocks: {"group.share.partition.max.record.locks", "group-share-partition-max-record-locks", Count, 2000, 100,
		10_000, 0, "records of one partition that a share group may have in flight"},
	ShareSessions: {"group.share.max.share.sessions", "group-share-max-share-sessions", Count, 10_000, 1, maxInt, 0,
		"most share sessions on each broker"},
	StreamsSession: {"group.streams.session.timeout.ms", "group-streams-session-timeout", Millis, 45 * second, second,
		day, 0, "session timeout of members with group.protocol=streams"},
	StreamsHeartbeat: {"group.streams.heartbeat.interval.ms", "group-streams-heartbeat-interval", Millis, 5 * second, 10,
		day, 0, "heartbeat interval of members with group.protocol=streams"},
	StreamsSize: {"group.streams.max.size", "group-streams-max-size", Count, 2000, 1, maxInt, 0,
		"most members of a streams group"},
	StreamsDelay: {"group.streams.initial.rebalance.delay.ms", "group-streams-initial-rebalance-delay", Millis,
		3 * second, 0, 5 * minute, 0, "how long an empty streams group waits for more members"},
	StreamsStandbys: {"group.streams.num.standby.replicas", "group-streams-num-standby-replicas", Count, 0, 0,
		MaxStandbys, 0, "standby replicas of each task with state in a streams group"},

	ProducerIDExpiration: {"producer.id.expiration.ms", "producer-id-expiration", Millis, day, 1, maxInt, Deletes,
		"how long a partition remembers an idle producer, and so recognizes its retries"},
	TransactionTimeout: {"transaction.max.timeout.ms", "transaction-max-timeout", Millis, 15 * minute, 1, maxInt, 0,
		"longest transaction timeout that a producer may request"},
	TransactionalIDExpiration: {"transactional.id.expiration.ms", "transactional-id-expiration", Millis, 7 * day, 1,
		maxInt, Deletes, "how long a transactional ID without a transaction is kept"},

	ConnectionIdle: {"connections.max.idle.ms", "connections-max-idle", Millis, 10 * minute, minIdle, Unlimited,
		Negative, "how long a client connection stays open without a request"},
	Connections: {"max.connections", "max-connections", Count, 50_000, minConnections, maxInt, 0,
		"most client connections of each broker"},
	ConnectionsPerIP: {"max.connections.per.ip", "max-connections-per-ip", Count, maxInt, minConnections, maxInt, 0,
		"most client connections of each broker from one IP address"},
	RequestBytes: {"socket.request.max.bytes", "socket-request-max-bytes", Bytes, 100 * mib, mib, maxInt, 0,
		"largest request"},
	FetchBytes: {"fetch.max.bytes", "fetch-max-bytes", Bytes, 64 * mib, 1024, 1024 * mib, 0,
		"most bytes of records in a fetch response, except for its first batch"},
	FetchSessions: {"max.incremental.fetch.session.cache.slots", "max-fetch-sessions", Count, 1000, 0, maxInt, 0,
		"most fetch sessions on each broker"},
	PartitionsPerPage: {"max.request.partition.size.limit", "max-partitions-per-page", Count, 2000, 1, maxInt, 0,
		"most partitions in a DescribeTopicPartitions response"},

	WALBudget: {"weir.wal.budget", "wal-budget", Budget, BudgetAuto, BudgetAuto, Unlimited, 0,
		"with --wal object: the PUTs a second that each broker may make on average for WAL objects that are not full, " +
			"or none for a store without request fees; auto is one per --wal-linger, and none on a directory"},

	Retention: {"log.retention.ms", "retention", Millis, Unlimited, 1, Unlimited, Deletes | Negative,
		"how long to keep records, such as 12h or 7d, in all topics that do not set retention.ms"},
	RetentionBytes: {"log.retention.bytes", "retention-bytes", Bytes, Unlimited, 1, Unlimited, Deletes | Negative,
		"how much to keep per partition, such as 10GiB, in all topics that do not set retention.bytes"},
	CleanupPolicy: {"log.cleanup.policy", "cleanup-policy", Policy, policyDelete, 0, policyCompact | policyDelete, 0,
		"delete, compact or both, in all topics that do not set cleanup.policy"},
	MessageBytes: {"message.max.bytes", "message-max-bytes", Bytes, mib + 12, 0, maxInt, 0,
		"largest record batch in all topics that do not set max.message.bytes"},
	RecordBytes: {"max.decompressed.message.bytes", "max-decompressed-message-bytes", Bytes, maxInt - 8, 1, maxInt - 8,
		0, "default for the largest record in a compressed batch"},
	TimestampType: {"log.message.timestamp.type", "message-timestamp-type", Clock, 0, 0, 1, 0,
		"default for whether records have the producer's CreateTime or the broker's LogAppendTime"},
	TimestampBefore: {"log.message.timestamp.before.max.ms", "message-timestamp-before-max", Millis, Unlimited, 0,
		Unlimited, 0, "default for how far a record's timestamp may be behind the broker's clock"},
	TimestampAfter: {"log.message.timestamp.after.max.ms", "message-timestamp-after-max", Millis, hour, 0, Unlimited, 0,
		"default for how far a record's timestamp may be ahead of the broker's clock"},
	MinCompactionLag: {"log.cleaner.min.compaction.lag.ms", "compaction-min-lag", Millis, 0, 0, Unlimited, Deletes,
		"default for how long a record stays uncompacted at least"},
	MaxCompactionLag: {"log.cleaner.max.compaction.lag.ms", "compaction-max-lag", Millis, Unlimited, 1, Unlimited, 0,
		"default for the age of an uncompacted record at which compaction starts"},
	DeleteRetention: {"log.cleaner.delete.retention.ms", "compaction-delete-retention", Millis, day, 0, Unlimited,
		Deletes, "default for how long compaction keeps a tombstone"},
	DirtyRatio: {"log.cleaner.min.cleanable.ratio", "compaction-min-dirty-ratio", Ratio, ratioOne / 2, 0, ratioOne, 0,
		"default for the share of uncompacted bytes at which compaction starts"},
	SegmentBytes: {"log.segment.bytes", "compaction-segment-bytes", Bytes, 1024 * mib, mib, maxInt, 0,
		"default for how many uncompacted bytes compaction waits for"},
	SegmentAge: {"log.roll.ms", "compaction-segment-age", Millis, 7 * day, 1, Unlimited, 0,
		"default for how long compaction waits for those bytes"},
	MinInsyncReplicas: {"min.insync.replicas", "min-insync-replicas", Count, 1, 1, maxInt, 0,
		"what topics report as their default min.insync.replicas; it does not affect durability"},
}

// pairs lists the settings of which the first must not exceed the second or, if strict, must be below it.
var pairs = []struct {
	low, high ID
	strict    bool
}{
	{MinSession, MaxSession, false},
	{ConsumerHeartbeat, ConsumerSession, true},
	{ShareHeartbeat, ShareSession, true},
	{StreamsHeartbeat, StreamsSession, true},
	{MinCompactionLag, MaxCompactionLag, false},
}

// The flags that should agree, but that a node cannot take from the cluster: they depend on its own files and
// listeners, or must work when the stored state locks everybody out. A difference is only reported.
var (
	brokerFlags = []string{
		"acls", "acl-allow-if-no-acl", "acl-ignore-stored", "acl-super-users", "sasl-max-session", "sasl-mechanisms",
		"sasl-oauth-audience", "sasl-oauth-audience-claim", "sasl-oauth-issuer", "sasl-oauth-user-claim",
		"tls-client-auth", ClientTLS,
		"zone-routing", "zone-routing-interval", "zone-routing-listener", "zone-routing-min-rate", "zone-subnets",
	}
	controllerFlags = []string{
		"balance", "fleet", "scale", "scale-cooldown", "scale-headroom", "scale-lead", "scale-schedule", "scale-target",
		"scale-time-zone",
	}
)

// ClientTLS is a flag of which only the presence is compared, because its value is a local path.
const ClientTLS = "tls-cert"

// Compared reports whether nodes compare a flag without sharing it.
func Compared(flag string) bool {
	return slices.Contains(brokerFlags, flag) || slices.Contains(controllerFlags, flag)
}

// cautious returns the value that a setting which deletes data must have while some node's flags are unknown. That is
// Unlimited, except for the defaults of topic settings. Those keep their own default, because otherwise one such node
// would stop compaction in the whole cluster.
func (id ID) cautious() int64 {
	if id >= FirstTopicDefault {
		return Table[id].Default
	}
	return Unlimited
}

// Values holds a number for each setting.
type Values [count]int64

// Defaults returns the values of a server without flags.
func Defaults() (v Values) {
	for id := range count {
		v[id] = Table[id].Default
	}
	return v
}

// Duration returns a setting in Millis or Minutes. Unlimited becomes the longest duration.
func (v *Values) Duration(id ID) time.Duration {
	return time.Duration(min(v[id], math.MaxInt64/int64(time.Millisecond))) * time.Millisecond
}

// Int returns a setting whose maximum fits 32 bits.
func (v *Values) Int(id ID) int { return int(v[id]) }

// Conflict is two settings whose values do not go together.
type Conflict struct {
	Low, High ID
	Rule      string // what Low has to do, such as "be below"
}

// Conflicts returns the pairs that are out of order.
func (v *Values) Conflicts() (list []Conflict) {
	for _, p := range pairs {
		switch {
		case p.strict && v[p.low] >= v[p.high]:
			list = append(list, Conflict{p.low, p.high, "be below"})
		case v[p.low] > v[p.high]:
			list = append(list, Conflict{p.low, p.high, "not exceed"})
		}
	}
	return list
}

// repair puts each of pairs back in order. The two settings of a pair are decided separately, so they can be out of
// order while only one has changed, although they are valid on every node.
func (v *Values) repair() {
	for _, p := range pairs {
		if !p.strict {
			v[p.high] = max(v[p.high], v[p.low])
		} else if v[p.low] >= v[p.high] {
			v[p.low] = v[p.high] / 2
		}
	}
}
