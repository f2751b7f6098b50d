package broker

import (
	"strconv"
	"time"

	"github.com/weirmq/weir/broker/internal/kafka"
	"github.com/weirmq/weir/broker/internal/session"
	"github.com/weirmq/weir/broker/internal/stats"
	"github.com/weirmq/weir/broker/internal/storage"
	"github.com/weirmq/weir/broker/internal/topicconfig"
	"github.com/weirmq/weir/internal/merge"
	"github.com/weirmq/weir/metadata"
)

type (
	// Cluster connects a broker to the controllers and to other brokers: Sync, StartSession and Pool.
	Cluster = session.Cluster
	// Session is the lease of a broker epoch: Held, WaitHeld and Stop.
	Session = session.Session
	// SessionHooks holds the callbacks of a Session: Alive, Load and Fenced. They must not block.
	SessionHooks = session.SessionHooks
	// Load is what a broker reports with each heartbeat.
	Load = session.Load
	// Log is the broker's WAL, on a volume or in the object store.
	Log = storage.Log
	// Recovered is what the start found in the WAL.
	Recovered = storage.Recovered
	// Counters holds the values behind the broker's metrics.
	Counters = stats.Counters
	// AnswerMemory is the memory that Fetch responses hold until their clients have read them.
	AnswerMemory = kafka.AnswerMemory
	// Code is an error code of the Kafka protocol.
	Code = kafka.Code
)

var (
	// ErrFenced is why a broker ends whose epoch is not live any more.
	ErrFenced = session.ErrFenced
	// ErrRefused is wrapped by errors that say the controller refused a command of this broker.
	ErrRefused = session.ErrRefused
	// ErrDrain is wrapped by errors of a drain that did not come to its end.
	ErrDrain = storage.ErrDrain
)

// Merge sets when objects are merged in the background. A zero field takes its default.
type Merge = merge.Config

// Retention holds the limits for topics that do not set their own. Zero is unlimited.
type Retention struct {
	Age   time.Duration // default of retention.ms
	Bytes int64         // default of retention.bytes
}

func (r Retention) overrides() (o topicconfig.Overrides) {
	add := func(name string, n int64) {
		if n > 0 {
			o = append(o, metadata.Config{Key: name, Value: strconv.FormatInt(n, 10)})
		}
	}
	add(topicconfig.RetentionBytes, r.Bytes)
	add(topicconfig.RetentionMs, r.Age.Milliseconds())
	return o
}
