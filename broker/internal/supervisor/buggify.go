package supervisor

import (
	"time"

	"github.com/weirmq/weir/internal/host"
)

// InjectDelay lets the simulator pause the calling task between a decision and the action that follows from it, to
// expose races. It does nothing on a real machine. It does not report that sc has ended; the caller's next step does.
func (s *Supervisor) InjectDelay(sc *host.Scope, site string) {
	if host.Buggify(s.Host, site) {
		_ = s.Host.Sleep(sc, dawdleFor) // see above
	}
}

// dawdleFor is the injected delay. It is longer than a sync and shorter than a client's timeout.
const dawdleFor = 7 * time.Millisecond

// AtMost returns the batch size n. In simulation it sometimes returns 1, to exercise the code that runs between
// batches.
func (s *Supervisor) AtMost(n int, site string) int {
	if host.Buggify(s.Host, site) {
		return 1
	}
	return n
}
