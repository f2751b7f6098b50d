package frontend

import (
	"github.com/weirmq/weir/host"
	"github.com/weirmq/weir/internal/probe"
)

// RequestMemory bounds the bytes of the requests that all protocols have read and not yet responded to. Waiters are
// served in order. Take it only once a request has begun to arrive, and never for a client that has yet to log in.
type RequestMemory struct {
	size int64
	all  host.Semaphore
	slow host.Semaphore // half of all, for requests that are still being read
}

func (m *RequestMemory) init(h host.Host, size int64) {
	m.size = size
	m.all.Init(h, size)
	m.slow.Init(h, size/2)
}

// Size returns the whole budget.
func (m *RequestMemory) Size() int64 { return m.size }

// Charge returns what a request of so many bytes takes. One that exceeds half of the budget takes that half, and so is
// read alone.
func (m *RequestMemory) Charge(bytes int64) int64 { return min(bytes, m.size/2) }

// TryAcquire takes a charge if that needs no wait.
func (m *RequestMemory) TryAcquire(charge int64) bool { return m.all.TryAcquire(charge) }

// Acquire waits for a charge, which the caller releases when it has responded. It fails only if sc ends.
func (m *RequestMemory) Acquire(sc *host.Scope, charge int64) error {
	if m.all.TryAcquire(charge) {
		return nil
	}
	probe.Hit(probe.BrokerMemoryWaited)
	return m.all.Acquire(sc, charge)
}

// Release gives back one charge, or the sum of several.
func (m *RequestMemory) Release(charge int64) { m.all.Release(charge) }

// AcquireAndRead is Acquire for a request that has to be read from the network yet, which read does under a deadline.
// Such requests get half of the budget at most: however slowly they arrive, the others go on. After an error the caller
// holds no charge.
func (m *RequestMemory) AcquireAndRead(sc *host.Scope, charge int64, read func() error) error {
	if err := m.slow.Acquire(sc, charge); err != nil {
		return err
	}
	defer m.slow.Release(charge)
	if err := m.Acquire(sc, charge); err != nil {
		return err
	}
	err := read()
	if err != nil {
		m.Release(charge)
	}
	return err
}
