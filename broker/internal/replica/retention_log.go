package replica

import (
	"maps"
	"slices"
	"time"

	"github.com/weirmq/weir/broker/internal/replica/retention"
	"github.com/weirmq/weir/internal/host"
)

// expiryLogEvery is the least time between two lines about one topic under the same limits.
const expiryLogEvery = 10 * time.Minute

// expiryLog reports what retention deletes: a topic's first deletion at once, and later ones as a sum every
// expiryLogEvery. Only the retention task uses it.
type expiryLog struct {
	h      host.Host
	topics map[string]*expiry
}

type expiry struct {
	limits  retention.Limits
	records int64 // not logged yet
	logAt   host.Time
}

func newExpiryLog(h host.Host) *expiryLog { return &expiryLog{h, map[string]*expiry{}} }

func (l *expiryLog) add(topic string, limits retention.Limits, records int64) {
	if records <= 0 {
		return
	}
	e := l.topics[topic]
	if e != nil && e.limits != limits {
		l.write(topic, e)
		e = nil
	}
	if e == nil {
		e = &expiry{limits: limits}
		l.topics[topic] = e
	}
	e.records += records
}

// flush writes the lines that are due.
func (l *expiryLog) flush() {
	for _, topic := range slices.Sorted(maps.Keys(l.topics)) {
		switch e := l.topics[topic]; {
		case l.h.Now() < e.logAt:
		case e.records == 0:
			delete(l.topics, topic)
		default:
			l.write(topic, e)
		}
	}
}

func (l *expiryLog) write(topic string, e *expiry) {
	if e.records > 0 {
		l.h.Log().Info("retention deleted records", "topic", topic, "records", e.records,
			"retention_ms", e.limits.Ms, "retention_bytes", e.limits.Bytes)
	}
	e.records, e.logAt = 0, l.h.Now().Add(expiryLogEvery)
}
