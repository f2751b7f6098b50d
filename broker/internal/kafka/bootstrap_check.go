package kafka

import (
	"sync/atomic"
	"time"

	"github.com/weirmq/weir/broker/internal/kafka/failoverhint"
	"github.com/weirmq/weir/internal/host"
)

const (
	// bootstrapTimeout is how long a bootstrap broker has to respond, and so how long a Metadata request may be held.
	bootstrapTimeout = 500 * time.Millisecond
	bootstrapPoll    = 5 * time.Millisecond
)

// bootstrapCheck says whether all bootstrap brokers have responded since a fence. The metadata cannot say that: brokers
// that disappear together, as with their zone, are fenced one after the other.
type bootstrapCheck struct {
	failover     *failoverhint.Failover
	passed, done atomic.Bool
}

// checkBootstrap starts the check for a new failover.
func (w *failoverWatch) checkBootstrap(sc *host.Scope, failover *failoverhint.Failover) {
	check := &bootstrapCheck{failover: failover}
	w.check.Store(check)
	w.h.Go(sc, "broker.bootstrap.check", func(sc *host.Scope) {
		until := w.h.Now().Add(bootstrapTimeout)
		pings := host.NewGroup(w.h, sc)
		for _, broker := range w.bootstrap {
			pings.Go("broker.bootstrap.ping", func(sc *host.Scope) error { return w.member.Ping(sc, until, broker) })
		}
		check.passed.Store(pings.Wait() == nil)
		check.done.Store(true)
	})
}

// awaitBootstrapCheck returns when the latest check has a result, or sc ends.
func (w *failoverWatch) awaitBootstrapCheck(sc *host.Scope) {
	for check := w.check.Load(); check != nil && !check.done.Load(); check = w.check.Load() {
		if w.h.Sleep(sc, bootstrapPoll) != nil {
			return
		}
	}
}

// bootstrapLive reports whether a client that bootstraps again is sure to reach a live broker. A bootstrap broker that
// was lost and has come back does not count, because Java would reuse its silent connection to the old machine.
func (w *failoverWatch) bootstrapLive() bool {
	check := w.check.Load()
	if check == nil || !check.passed.Load() {
		return false
	}
	for _, broker := range w.bootstrap {
		if check.failover.Includes(broker) || !w.isLive(broker) {
			return false
		}
	}
	return true
}
