package kafka

import "github.com/weirmq/weir/internal/host"

// callQueue passes calls from a connection's reader to its responder. Request memory bounds its length. It links the
// calls themselves, so a connection that once had a deep pipeline keeps no memory for it.
type callQueue struct {
	mu          host.Mutex
	first, last *call
	closed      bool // the reader has ended
}

func (q *callQueue) push(c *call) {
	q.mu.Lock()
	defer q.mu.Unlock()
	if q.last == nil {
		q.first = c
	} else {
		q.last.next = c
	}
	q.last = c
}

// takeAll empties the queue. It returns the oldest call, which links to the others, or nil.
func (q *callQueue) takeAll() (first *call, closed bool) {
	q.mu.Lock()
	defer q.mu.Unlock()
	first = q.first
	q.first, q.last = nil, nil
	return first, q.closed
}

// close reports whether calls are left.
func (q *callQueue) close() (pending bool) {
	q.mu.Lock()
	defer q.mu.Unlock()
	q.closed = true
	return q.first != nil
}

// idle reports whether a responder would find neither a call nor the end of the connection.
func (q *callQueue) idle() bool {
	q.mu.Lock()
	defer q.mu.Unlock()
	return q.first == nil && !q.closed
}
