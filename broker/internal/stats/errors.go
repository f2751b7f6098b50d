package stats

import "sync/atomic"

const unknownServerError = -1

// ErrorCounts counts the Kafka error codes in the responses of one API. It takes memory at the first error.
type ErrorCounts struct {
	byCode atomic.Pointer[[256]atomic.Int64] // at code + 1
}

// Count counts code unless it is 0. A code outside Kafka's range counts as UNKNOWN_SERVER_ERROR.
func (e *ErrorCounts) Count(code int16) {
	if code == 0 {
		return
	}
	if e.byCode.Load() == nil {
		e.byCode.CompareAndSwap(nil, new([256]atomic.Int64))
	}
	counts := e.byCode.Load()
	if code < unknownServerError || int(code)+1 >= len(counts) {
		code = unknownServerError
	}
	counts[code+1].Add(1)
}

// All yields each code that has occurred, in ascending order, with its count.
func (e *ErrorCounts) All(yield func(code int16, count int64) bool) {
	counts := e.byCode.Load()
	for i := 0; counts != nil && i < len(counts); i++ {
		if n := counts[i].Load(); n > 0 && !yield(int16(i-1), n) {
			return
		}
	}
}
