package topicconfig

import (
	"math"
	"slices"
	"strings"
)

// Names of the settings that the broker acts on.
const (
	CleanupPolicy   = "cleanup.policy"
	RetentionMs     = "retention.ms"
	RetentionBytes  = "retention.bytes"
	maxMessageBytes = "max.message.bytes"
	maxRecordBytes  = "max.decompressed.message.bytes"
	timestampType   = "message.timestamp.type"
	timestampBefore = "message.timestamp.before.max.ms"
	timestampAfter  = "message.timestamp.after.max.ms"
	minCompactLag   = "min.compaction.lag.ms"
	maxCompactLag   = "max.compaction.lag.ms"
	deleteRetention = "delete.retention.ms"
	minDirtyRatio   = "min.cleanable.dirty.ratio"
	segmentBytes    = "segment.bytes"
	segmentMs       = "segment.ms"

	minInsyncReplicas = "min.insync.replicas"

	// MQTTPartitionBy is the only setting that Kafka lacks. ByPublisher is one of its values.
	MQTTPartitionBy = "mqtt.partition.by"
	ByPublisher     = "publisher"
)

// Setting describes one topic setting.
type Setting struct {
	Name    string
	Synonym string // the broker setting that supplies the default in Kafka; "" if there is none
	Default string
	Domain
	Doc string
}

// Internal reports whether DescribeConfigs lists the setting only for topics that override it.
func (s *Setting) Internal() bool {
	return strings.HasPrefix(s.Name, "internal.") || s.Name == MQTTPartitionBy
}

const (
	maxLong            = "9223372036854775807"
	maxRecordUnlimited = math.MaxInt32 - 8

	noSegments    = "No effect: weir has no segment files."
	noReplicas    = "No effect: partitions have no replicas; the WAL and the object store provide durability."
	noTiers       = "No effect: every record goes to the object store; there is no local tier."
	noCompression = "No effect: batches are stored as the producer compressed them."
	noFlush       = "No effect: every batch is durable before it is acknowledged."
)

// Settings lists every topic setting, sorted by name. It is read-only.
var Settings = []Setting{
	{CleanupPolicy, "log.cleanup.policy", "delete", listOf("compact", "delete"),
		"Retention applies only with delete. With compact, records need keys, and the latest record of each key is kept."},
	{"compression.gzip.level", "compression.gzip.level", "-1", gzipLevel, noCompression},
	{"compression.lz4.level", "compression.lz4.level", "9", integer(Int, 1, 17), noCompression},
	{"compression.type", "compression.type", "producer",
		oneOf("producer", "uncompressed", "gzip", "snappy", "lz4", "zstd"), noCompression},
	{"compression.zstd.level", "compression.zstd.level", "3", integer(Int, -131072, 22), noCompression},
	{deleteRetention, "log.cleaner.delete.retention.ms", "86400000", longFrom(0),
		"How long a tombstone is kept at least after it was first compacted."},
	{"errors.deadletterqueue.group.enable", "", "false", boolean, "No effect: share groups have no dead-letter queues."},
	{"file.delete.delay.ms", "log.segment.delete.delay.ms", "60000", longFrom(0), noSegments},
	{"flush.messages", "log.flush.interval.messages", maxLong, longFrom(1), noFlush},
	{"flush.ms", "log.flush.interval.ms", maxLong, longFrom(0), noFlush},
	{"follower.replication.throttled.replicas", "", "", replicaList, noReplicas},
	{"index.interval.bytes", "log.index.interval.bytes", "4096", intFrom(0), noSegments},
	{"internal.segment.bytes", "", "", intFrom(math.MinInt32), noSegments},
	{"leader.replication.throttled.replicas", "", "", replicaList, noReplicas},
	{"local.retention.bytes", "log.local.retention.bytes", "-2", longFrom(-2), noTiers},
	{"local.retention.ms", "log.local.retention.ms", "-2", longFrom(-2), noTiers},
	{maxCompactLag, "log.cleaner.max.compaction.lag.ms", maxLong, longFrom(1),
		"Compaction starts when the oldest uncompacted record is this old, whatever the dirty ratio."},
	{maxRecordBytes, maxRecordBytes, "2147483639", integer(Int, 1, maxRecordUnlimited),
		"The largest record in a compressed batch, in bytes after decompression."},
	{maxMessageBytes, "message.max.bytes", "1048588", intFrom(0),
		"The largest record batch in bytes, header included. The broker's WAL size and memory also limit it."},
	{timestampAfter, "log." + timestampAfter, "3600000", longFrom(0),
		"How far a CreateTime timestamp may be ahead of the broker's clock."},
	{timestampBefore, "log." + timestampBefore, maxLong, longFrom(0),
		"How far a CreateTime timestamp may be behind the broker's clock."},
	{timestampType, "log." + timestampType, "CreateTime", oneOf("CreateTime", "LogAppendTime"),
		"Whether records keep the producer's timestamp (CreateTime) or get the broker's (LogAppendTime)."},
	{minDirtyRatio, "log.cleaner.min.cleanable.ratio", "0.5", ratio,
		"The share of a partition's bytes that must be uncompacted for compaction to start."},
	{minCompactLag, "log.cleaner.min.compaction.lag.ms", "0", longFrom(0),
		"How long a record stays uncompacted at least, measured from its timestamp."},
	{"min.insync.replicas", "min.insync.replicas", "1", intFrom(1), noReplicas},
	{MQTTPartitionBy, "", "topic", oneOf("topic", ByPublisher),
		"Only for the topic mqtt: whether the messages of one MQTT topic or of one publisher share a partition."},
	{"preallocate", "log.preallocate", "false", boolean, noSegments},
	{"remote.copy.lag.bytes", "log.remote.copy.lag.bytes", "-1", longFrom(-1), noTiers},
	{"remote.copy.lag.ms", "log.remote.copy.lag.ms", "0", longFrom(-1), noTiers},
	{"remote.log.copy.disable", "", "false", boolean, noTiers},
	{"remote.log.delete.on.disable", "", "false", boolean, noTiers},
	{"remote.storage.enable", "", "false", boolean, noTiers},
	{RetentionBytes, "log.retention.bytes", "-1", longFrom(math.MinInt64),
		"How many bytes of its newest batches a partition keeps; -1 is unlimited."},
	{RetentionMs, "log.retention.ms", "-1", longFrom(-1),
		"How long a record is kept, measured from its timestamp; -1 is unlimited."},
	{segmentBytes, "log.segment.bytes", "1073741824", intFrom(1 << 20),
		"Compaction waits for this many uncompacted bytes, or for segment.ms. weir has no segment files."},
	{"segment.index.bytes", "log.index.size.max.bytes", "10485760", intFrom(4), noSegments},
	{"segment.jitter.ms", "log.roll.jitter.ms", "0", longFrom(0), noSegments},
	{segmentMs, "log.roll.ms", "604800000", longFrom(1),
		"Compaction waits this long, or for segment.bytes of uncompacted records. weir has no segment files."},
	{"unclean.leader.election.enable", "unclean.leader.election.enable", "false", boolean, noReplicas},
}

// lookup returns the setting with that name, or the zero Setting.
func lookup(name string) Setting {
	i, ok := slices.BinarySearchFunc(Settings, name, func(s Setting, name string) int {
		return strings.Compare(s.Name, name)
	})
	if !ok {
		return Setting{}
	}
	return Settings[i]
}
