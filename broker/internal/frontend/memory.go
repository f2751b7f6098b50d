package frontend

import (
	"cmp"
	"sync/atomic"

	"github.com/weirmq/weir/broker/internal/access"
	"github.com/weirmq/weir/broker/internal/clientmem"
	"github.com/weirmq/weir/broker/tenant"
	"github.com/weirmq/weir/internal/host"
	"github.com/weirmq/weir/internal/probe"
)

// RequestMemory bounds the bytes of the requests that all protocols have read and not yet responded to. Waiters are
// served in order. Take it only once a request has arrived whole, and never for a client that has yet to log in.
// Until then its bytes count in Transfers.
type RequestMemory struct {
	size  int64
	all   host.Semaphore
	whole *RequestMemory // for a tenant's part, the budget of all clients; otherwise nil

	used              atomic.Int64 // the bytes that are taken from all
	waiting           atomic.Int32 // tasks in Acquire or Pipeline.AwaitRoom, including those of tenants' parts
	unsent, allUnsent atomic.Int64 // see AddUnsent; allUnsent includes the tenants' parts

	h     host.Host
	mu    host.Mutex // guards parts
	parts map[tenant.Namespace]*RequestMemory
}

func (m *RequestMemory) init(h host.Host, size int64) {
	m.h, m.size, m.parts = h, size, map[tenant.Namespace]*RequestMemory{}
	m.mu.Init(h)
	m.all.InitLongTerm(h, size)
}

// For returns the part of a client's tenant, or m without one. A tenant gets three quarters of the budget. Beyond that
// its requests wait in a line of their own, and so hold up no others. Release a charge where it was acquired.
func (m *RequestMemory) For(client *access.Client) *RequestMemory {
	n := namespaceOf(client)
	if n == "" {
		return m
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	part := m.parts[n]
	if part == nil {
		part = &RequestMemory{size: m.size, whole: m}
		part.all.InitLongTerm(m.h, tenantPart(m.size))
		m.parts[n] = part
	}
	return part
}

func tenantPart(budget int64) int64 { return budget - budget/4 }

// OwnersOf returns the tenant and the user to whom a client's state is charged. Anonymous clients differ by their
// address, and by the user name that they have given, if any.
func OwnersOf(client *access.Client, givenName string) (tenantOwner, user clientmem.Owner) {
	name := client.Principal
	if name == access.Anonymous {
		name = givenName + "@" + client.Host
	}
	return clientmem.OwnerOf(client.Namespace), clientmem.OwnerOf(name)
}

// AddUnsent counts the bytes of responses that are ready and not yet written.
func (m *RequestMemory) AddUnsent(bytes int64) {
	m.unsent.Add(bytes)
	cmp.Or(m.whole, m).allUnsent.Add(bytes)
}

// Unsent returns the bytes of unwritten responses that a poll should take into account: those of all clients, unless
// m's own are only a small part of them. A quiet tenant is then not slowed down by the others.
func (m *RequestMemory) Unsent() int64 {
	own, all := m.unsent.Load(), cmp.Or(m.whole, m).allUnsent.Load()
	if own < min(all, m.size/4)/16 {
		return own
	}
	return all
}

// Size returns the whole budget.
func (m *RequestMemory) Size() int64 { return m.size }

// Charge returns what a request of so many bytes takes. One that exceeds half of the budget takes that half.
func (m *RequestMemory) Charge(bytes int64) int64 { return min(bytes, m.size/2) }

// TryAcquire takes a charge if that needs no wait.
func (m *RequestMemory) TryAcquire(charge int64) bool {
	if !m.all.TryAcquire(charge) {
		return false
	}
	if m.whole != nil && !m.whole.TryAcquire(charge) {
		m.all.Release(charge)
		return false
	}
	m.used.Add(charge)
	return true
}

// Acquire waits for a charge, which the caller releases when it has responded. It fails only if sc ends.
func (m *RequestMemory) Acquire(sc *host.Scope, charge int64) error {
	if m.TryAcquire(charge) {
		return nil
	}
	probe.Hit(probe.BrokerMemoryWaited)
	waiting := &m.root().waiting
	waiting.Add(1)
	defer waiting.Add(-1)
	if err := m.all.Acquire(sc, charge); err != nil {
		return err
	}
	if m.whole != nil {
		if err := m.whole.Acquire(sc, charge); err != nil {
			m.all.Release(charge)
			return err
		}
	}
	m.used.Add(charge)
	return nil
}

// root returns the budget of all tenants.
func (m *RequestMemory) root() *RequestMemory { return cmp.Or(m.whole, m) }

// freeForPipelines returns what is free, less the eighth that is kept for connections with nothing in progress.
func (m *RequestMemory) freeForPipelines() int64 {
	if m.whole == nil {
		return m.size - m.size/8 - m.used.Load()
	}
	part := tenantPart(m.size)
	return min(part-part/8-m.used.Load(), m.whole.freeForPipelines())
}

// Release gives back one charge, or the sum of several.
func (m *RequestMemory) Release(charge int64) {
	m.used.Add(-charge)
	if m.whole != nil {
		m.whole.Release(charge)
	}
	m.all.Release(charge)
}
