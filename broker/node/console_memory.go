package node

import (
	"sync/atomic"

	"github.com/weirmq/weir/internal/host"
)

const (
	// consoleCopies is how many copies of a Kafka response the console holds: the frame, its decoded form and JSON.
	consoleCopies = 3
	// consoleSmallBytes is the size up to which a response is never refused, so that a user always learns the outcome of a
	// change.
	consoleSmallBytes = 256 << 10
)

// consoleMemory limits the memory that the web console holds in Kafka responses. It charges each HTTP request for its
// largest response, until the request ends. At the limit it refuses a response instead of waiting, because a waiting
// request would keep the memory that the others wait for.
type consoleMemory struct {
	limit int64 // 0 = none
	used  atomic.Int64

	mu        host.Mutex // guards byRequest, and the changes of used
	byRequest map[*host.Scope]int64
}

func (m *consoleMemory) init(h host.Host, limit int64) {
	m.limit, m.byRequest = limit, map[*host.Scope]int64{}
	m.mu.Init(h)
}

func (m *consoleMemory) begin(request *host.Scope) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.byRequest[request] = 0
}

// admit reports whether a request may keep a response of the given size, and if so charges the request for it. It
// refuses only when the other requests have already reached the limit. So one response may exceed the limit, which lets
// the console read even the largest batch.
func (m *consoleMemory) admit(request *host.Scope, bytes int) bool {
	m.mu.Lock()
	defer m.mu.Unlock()
	held, open := m.byRequest[request]
	more := int64(bytes)*consoleCopies - held
	switch {
	case !open || more <= 0: // the request has ended, or is already charged for a response at least as large
	case m.limit > 0 && bytes > consoleSmallBytes && m.used.Load()-held >= m.limit:
		return false
	default:
		m.byRequest[request] += more
		m.used.Add(more)
	}
	return true
}

func (m *consoleMemory) end(request *host.Scope) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.used.Add(-m.byRequest[request])
	delete(m.byRequest, request)
}
