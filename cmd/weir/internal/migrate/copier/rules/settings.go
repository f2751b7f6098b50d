package rules

import (
	"math"
	"slices"
	"strconv"
	"strings"
	"time"
)

// Setting is the effective value of a topic setting.
type Setting struct {
	Value  string
	Chosen bool // on the topic or its broker, as opposed to a built-in default
}

// Settings are those of a topic, by name.
type Settings map[string]Setting

// behaviour lists the settings that weir acts on. They are copied even where the source has its built-in default,
// because weir's default may differ, now or after its operator changes it.
var behaviour = []string{
	"cleanup.policy", "delete.retention.ms", "max.compaction.lag.ms", "max.message.bytes",
	"message.timestamp.after.max.ms", "message.timestamp.before.max.ms", "message.timestamp.type",
	"min.cleanable.dirty.ratio", "min.compaction.lag.ms", "retention.bytes", "retention.ms", "segment.bytes", "segment.ms",
}

// Changes returns what to set on a copy so that it behaves like the source s. copied is nil for a new topic.
func (s Settings) Changes(copied Settings) map[string]string {
	changes := map[string]string{}
	set := func(name, value string) {
		if present, ok := copied[name]; !ok || present.Value != value {
			changes[name] = value
		}
	}
	for name, setting := range s {
		switch {
		case strings.HasSuffix(name, ".throttled.replicas"): // these name the source's brokers during a reassignment
		case name == "message.timestamp.difference.max.ms": // Kafka 3.6 split it in two
			for _, half := range []string{"message.timestamp.before.max.ms", "message.timestamp.after.max.ms"} {
				if !s[half].Chosen {
					set(half, setting.Value)
				}
			}
		case strings.HasSuffix(name, ".max.ms") && !setting.Chosen && s["message.timestamp.difference.max.ms"].Value != "":
		case setting.Chosen, copied[name].Chosen, slices.Contains(behaviour, name):
			set(name, setting.Value)
		}
	}
	return changes
}

// Compacted reports whether the topic is compacted.
func (s Settings) Compacted() bool { return strings.Contains(s["cleanup.policy"].Value, "compact") }

// AppendTime reports whether the broker sets the timestamps.
func (s Settings) AppendTime() bool { return s["message.timestamp.type"].Value == "LogAppendTime" }

// Tiered reports whether some of the topic's records may be in tiered storage.
func (s Settings) Tiered() bool { return s["remote.storage.enable"].Value == "true" }

// Forever is the duration of what has no limit.
const Forever = time.Duration(math.MaxInt64)

// TombstonesKept returns delete.retention.ms, or Forever if the topic is not compacted.
func (s Settings) TombstonesKept() time.Duration {
	millis := s.number("delete.retention.ms", 24*time.Hour.Milliseconds())
	if !s.Compacted() || millis >= Forever.Milliseconds() {
		return Forever
	}
	return time.Duration(millis) * time.Millisecond
}

// Retention returns the limits by which the topic's oldest records are deleted.
func (s Settings) Retention() Retention {
	if !strings.Contains(s["cleanup.policy"].Value, "delete") {
		return Retention{Millis: -1, Bytes: -1}
	}
	return Retention{Millis: s.number("retention.ms", -1), Bytes: s.number("retention.bytes", -1)}
}

const usualBatchBytes = 1 << 20

// BatchLimit returns the size of the largest batch that the topic accepts.
func (s Settings) BatchLimit() int {
	return int(min(s.number("max.message.bytes", usualBatchBytes), s.number("segment.bytes", math.MaxInt32)))
}

// BatchBytes returns a size of batches that the topic accepts even if compression makes them grow.
func (s Settings) BatchBytes() int { return min(s.BatchLimit(), usualBatchBytes) * 3 / 4 }

func (s Settings) number(name string, fallback int64) int64 {
	n, err := strconv.ParseInt(s[name].Value, 10, 64)
	if err != nil {
		return fallback
	}
	return n
}
