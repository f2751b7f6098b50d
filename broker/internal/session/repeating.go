package session

import (
	"sync/atomic"
	"time"

	"github.com/weirmq/weir/controller/metadata"
	"github.com/weirmq/weir/controller/metadata/metadatapb"
	"github.com/weirmq/weir/internal/backoff"
	"github.com/weirmq/weir/internal/host"
)

// slowFactor times the duration of the last proposal is the least that the next one gets, so that busy controllers are
// not sent every command twice.
const slowFactor = 3

// repeating is Member.Repeating in a cluster. Any task may call it.
type repeating struct {
	metadata.Service
	clock host.Clock
	last  atomic.Int64 // the duration of the last attempt that succeeded
}

// Propose implements metadata.Service. After an error the outcome is unknown, whatever the error says.
func (r *repeating) Propose(sc *host.Scope, cmd *metadatapb.Command) (*metadatapb.Result, error) {
	limit := max(backoff.Slow, slowFactor*time.Duration(r.last.Load()))
	return backoff.RepeatIfSlow(sc, r.clock, limit, func(sc *host.Scope) (*metadatapb.Result, error) {
		began := r.clock.Now()
		result, err := r.Service.Propose(sc, cmd)
		if err == nil {
			r.last.Store(int64(r.clock.Now().Sub(began)))
		}
		return result, err
	})
}
