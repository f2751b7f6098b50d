package stream

import "time"

// PendingAge returns the age of the oldest entry that is pending upload. It is 0 if there is none. For entries
// recovered from the WAL it is the time since the first upload attempt.
func (e *Engine) PendingAge() time.Duration {
	e.mu.Lock()
	defer e.mu.Unlock()
	since := e.oldest
	if since == 0 {
		since = e.tried
	}
	if e.pending == 0 || since == 0 {
		return 0
	}
	return e.h.Now().Sub(since)
}
