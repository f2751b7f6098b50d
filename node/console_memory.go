package node

import (
	"sync/atomic"

	"github.com/weirmq/weir/host"
)

const (
	// consoleCopies is how often the console holds a Kafka response: as a frame, decoded, and as JSON.
	consoleCopies = 3
	// consoleSmallBytes of a response are never refused, so that the outcome of a change is not lost.
	consoleSmallBytes = 256 << 10
)

// consoleMemory counts the largest response of each HTTP request of the console, until the request ends. It refuses
// and never waits, because a request that waited would hold what the others wait for.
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

// admit reports whether a request may keep a response. One may pass the limit, so that the largest batch can be read.
func (m *consoleMemory) admit(request *host.Scope, bytes int) bool {
	m.mu.Lock()
	defer m.mu.Unlock()
	held, open := m.byRequest[request]
	more := int64(bytes)*consoleCopies - held
	switch {
	case !open || more <= 0:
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
