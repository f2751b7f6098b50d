package remoting

import (
	"sync/atomic"
	"time"

	"github.com/weirmq/weir/internal/host"
)

const (
	meterSlots    = 6
	meterSlotTime = time.Minute / meterSlots
	// A slot has the number of its period above this many bits of count.
	meterCountBits = 32
)

// meter counts the messages of the last minute. It takes no lock, because every send and pull adds to one.
type meter struct {
	slots [meterSlots + 1]atomic.Int64 // one is for the period that has not ended
}

func periodOf(now host.Time) int64 { return int64(now.Sub(0) / meterSlotTime) }

func (m *meter) add(now host.Time, messages int64) {
	period := periodOf(now)
	slot := &m.slots[period%int64(len(m.slots))]
	for {
		old := slot.Load()
		if slot.CompareAndSwap(old, max(old, period<<meterCountBits)+messages) {
			return
		}
	}
}

// lastMinute returns the count of the minute before the current period.
func (m *meter) lastMinute(now host.Time) (messages int64) {
	for i := range m.slots {
		slot := m.slots[i].Load()
		age := periodOf(now) - slot>>meterCountBits
		if age >= 1 && age <= meterSlots {
			messages += slot & (1<<meterCountBits - 1)
		}
	}
	return messages
}

func perSecond(messages int64, period time.Duration) float64 {
	return float64(messages) / period.Seconds()
}
