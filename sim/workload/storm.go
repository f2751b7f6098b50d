package workload

import (
	"time"

	"github.com/weirmq/weir/internal/host"
	"github.com/weirmq/weir/sim"
)

// stormPuts is how many puts of one key may begin within a second of the node's life. Who waits before it tries again,
// and twice as long each time, begins about five; where a call may take a fraction of a second only, the call after it
// begins anew. Who does not wait begins hundreds.
const stormPuts = 25

// putting looks out for somebody who repeats a put that fails without waiting.
func (r *run) putting(c sim.Call) {
	if c.Op != sim.OpStorePut {
		return
	}
	now := r.w.Now()
	times := append(r.putTimes[c.Target], now)
	r.putTimes[c.Target] = times
	if n := len(times); n > stormPuts && now-times[n-1-stormPuts] < host.Time(time.Second) {
		r.fail(oracleStorm, "%d puts of %s began within %v", stormPuts+1, c.Target, (now - times[n-1-stormPuts]).Sub(0))
	}
}
