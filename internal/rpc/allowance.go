package rpc

import (
	"sync/atomic"

	"github.com/weirmq/weir/internal/host"
)

// allowance is a semaphore that bounds the bytes of the frames in memory. A frame is charged at most three quarters of
// the allowance, however large it is. It could never acquire the whole while long polls hold a little, and its handler
// may wait for small calls that come back to this node and need room too.
type allowance struct {
	room      host.Semaphore
	chargeMax int64
	held      atomic.Int64 // the frames' actual bytes, which may exceed what they are charged
}

func (a *allowance) init(h host.Host, bytes int64) {
	a.room.InitLongTerm(h, bytes)
	a.chargeMax = bytes - bytes/4
}

func (a *allowance) TryAcquire(bytes int64) bool {
	acquired := a.room.TryAcquire(min(bytes, a.chargeMax))
	if acquired {
		a.held.Add(bytes)
	}
	return acquired
}

func (a *allowance) Acquire(sc *host.Scope, bytes int64) error {
	err := a.room.Acquire(sc, min(bytes, a.chargeMax))
	if err == nil {
		a.held.Add(bytes)
	}
	return err
}

// Release gives back the bytes of exactly one frame. Frames cannot be released together, because each charge is capped.
func (a *allowance) Release(bytes int64) {
	a.held.Add(-bytes)
	a.room.Release(min(bytes, a.chargeMax))
}

// Memory returns the bytes of the requests that are arriving or in work, and of the responses on their way out.
func (s *Server) Memory() (bytes int64) {
	for i := range s.budgets {
		bytes += s.budgets[i].arriving.Used() + s.budgets[i].requests.held.Load() + s.budgets[i].answers.held.Load()
	}
	return bytes
}
