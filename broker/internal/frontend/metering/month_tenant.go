package metering

import (
	"time"

	"github.com/weirmq/weir/broker/usage"
	"github.com/weirmq/weir/internal/host"
)

// MonthOf is Month for one tenant, and waits until the stored usage has been read. It returns nil unless this broker
// is the recorder and has read it in time.
func (m *Meter) MonthOf(sc *host.Scope, tenant string) *usage.Total {
	const poll = 10 * time.Millisecond
	m.Month() // starts to read on
	for m.month.reading.Load() {
		if m.h.Sleep(sc, poll) != nil {
			return nil
		}
	}
	for _, t := range m.Month() {
		if t.Name == tenant {
			return &t.Total
		}
	}
	return nil
}
