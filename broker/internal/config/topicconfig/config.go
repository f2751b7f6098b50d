package topicconfig

import (
	"errors"
	"fmt"
	"math"
	"slices"
	"strconv"

	"github.com/weirmq/weir/broker/batch"
	"github.com/weirmq/weir/controller/clustersettings"
	"github.com/weirmq/weir/controller/metadata"
)

// Config holds the effective values of the settings that the broker acts on.
type Config struct {
	MaxBatchBytes   int
	LogAppendTime   bool
	MQTTByPublisher bool
	Compact, Delete bool // the items of cleanup.policy
	// RetentionMs and RetentionBytes are negative if unlimited, which they always are without Delete.
	RetentionMs, RetentionBytes int64
	Compaction                  Compaction
	MinInsyncReplicas           int    // only for the replicas that are reported
	Queue                       *Queue // nil unless the topic has queue settings

	maxRecordBytes    int64
	beforeMs, afterMs int64 // how far timestamps may be from the broker's clock
}

// Compaction holds the settings that decide when a compacted topic is cleaned.
type Compaction struct {
	MinDirtyRatio           float64
	MinLagMs, MaxLagMs      int64
	DeleteRetentionMs       int64
	SegmentMs, SegmentBytes int64
}

// ServerDefaults returns the topic settings whose default the cluster changes.
func ServerDefaults(cluster *clustersettings.Effective) Overrides {
	return Inherited(Settings, cluster)
}

// Inherited is ServerDefaults for the settings of any kind of resource.
func Inherited(settings []Setting, cluster *clustersettings.Effective) (o Overrides) {
	for i := range settings {
		if value, changed := cluster.Changed(settings[i].Synonym); changed {
			o = append(o, metadata.Config{Key: settings[i].Name, Value: value})
		}
	}
	return o
}

// Resolve layers a topic's overrides over the server's and over the defaults.
func Resolve(topic, server Overrides) Config {
	o := slices.Concat(topic, server)
	policy := splitList(o.value(CleanupPolicy))
	c := Config{
		MaxBatchBytes:  int(min(o.number(maxMessageBytes), maxBatchBytes)),
		LogAppendTime:  o.value(timestampType) == "LogAppendTime",
		Compact:        slices.Contains(policy, "compact"),
		Delete:         slices.Contains(policy, "delete"),
		maxRecordBytes: o.number(maxRecordBytes),
		RetentionMs:    -1, RetentionBytes: -1,
		beforeMs: math.MaxInt64, afterMs: math.MaxInt64,
	}
	c.MQTTByPublisher = o.value(MQTTPartitionBy) == ByPublisher
	c.Queue = topic.Queue()
	if c.Queue.Declared() { // whatever limit its topic has stored, any queue can get the dead letters of an AMQP queue
		c.MaxBatchBytes = max(c.MaxBatchBytes, AMQPBodyMax+headerBytes)
	}
	c.MinInsyncReplicas = int(o.number(minInsyncReplicas))
	if c.Delete {
		c.RetentionMs, c.RetentionBytes = o.number(RetentionMs), o.number(RetentionBytes)
	}
	if c.Compact {
		c.Compaction = Compaction{
			MinLagMs: o.number(minCompactLag), MaxLagMs: o.number(maxCompactLag), DeleteRetentionMs: o.number(deleteRetention),
			SegmentMs: o.number(segmentMs), SegmentBytes: o.number(segmentBytes),
		}
		c.Compaction.MinDirtyRatio, _ = strconv.ParseFloat(o.value(minDirtyRatio), 64) // validated when it was set
	}
	if !c.LogAppendTime {
		c.beforeMs, c.afterMs = o.number(timestampBefore), o.number(timestampAfter)
	}
	return c
}

// AheadMaxMs returns how far ahead of a broker's clock the timestamp of a new record can be.
func (c *Config) AheadMaxMs() int64 {
	if c.LogAppendTime {
		return 0
	}
	return c.afterMs
}

// WithoutTimestampBounds returns a copy that accepts any timestamp.
func (c *Config) WithoutTimestampBounds() Config {
	unbounded := *c
	unbounded.beforeMs, unbounded.afterMs = math.MaxInt64, math.MaxInt64
	return unbounded
}

// ErrTimestamp is wrapped by the error for a record outside the topic's timestamp bounds.
var ErrTimestamp = errors.New("timestamp out of range")

// CheckRecord validates a produced record against the broker's clock, in Unix milliseconds. decompressed is the
// record's size if its batch is compressed, and otherwise 0.
func (c *Config) CheckRecord(r *batch.Record, decompressed int, now int64) error {
	const noTimestamp = -1
	switch ts := r.Timestamp; {
	case c.Compact && r.Key == nil:
		return errors.New("a topic with cleanup.policy=compact needs a key in every record")
	case int64(decompressed) > c.maxRecordBytes:
		return fmt.Errorf("its %d bytes exceed %s=%d", decompressed, maxRecordBytes, c.maxRecordBytes)
	case ts != noTimestamp && ts < now-c.beforeMs:
		return fmt.Errorf("%w: %d at broker time %d, with %s=%d", ErrTimestamp, ts, now, timestampBefore, c.beforeMs)
	case ts > now && ts-now > c.afterMs:
		return fmt.Errorf("%w: %d at broker time %d, with %s=%d", ErrTimestamp, ts, now, timestampAfter, c.afterMs)
	}
	return nil
}
