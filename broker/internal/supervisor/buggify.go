package supervisor

import (
	"time"

	"github.com/weirmq/weir/host"
)

// InjectDelay stops for a moment where a task may be stopped anyway, between what it has seen and what it does next;
// never on a real machine. An ended scope is for the caller to find.
func (s *Supervisor) InjectDelay(sc *host.Scope, site string) {
	if host.Buggify(s.Host, site) {
		_ = s.Host.Sleep(sc, dawdleFor) // see above
	}
}

// dawdleFor is longer than a sync and shorter than a client's patience.
const dawdleFor = 7 * time.Millisecond

// AtMost is n, or 1 where the code may as well go in single steps.
func (s *Supervisor) AtMost(n int, site string) int {
	if host.Buggify(s.Host, site) {
		return 1
	}
	return n
}
