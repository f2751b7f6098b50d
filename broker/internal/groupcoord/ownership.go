package groupcoord

import (
	"sync/atomic"

	"github.com/weirmq/weir/broker/internal/storage"
	"github.com/weirmq/weir/internal/host"
	"github.com/weirmq/weir/internal/invariant"
)

// ownership confirms that this broker still leads its partitions, for offset commits that wrote no record (rule 28).
// One check covers all requests that were handled before it began. A connection awaits its pipelined commits one by
// one, so a separate check for each commit would limit the connection to one commit per round trip.
//
// A request takes its number after the coordinator has handled it, and confirm reads submitted before it checks. This
// order ensures that no request is covered by a check that began before the request was handled. Any task may call the
// methods, without a lock.
type ownership struct {
	storage   *storage.Storage
	submitted atomic.Uint64 // the number of the latest request
	confirmed atomic.Uint64 // requests up to this number need no further check
}

// number returns the number of a request that a coordinator has just handled.
func (o *ownership) number() uint64 { return o.submitted.Add(1) }

// confirm reports whether this broker still owned its partitions after the request with that number.
func (o *ownership) confirm(sc *host.Scope, request uint64) bool {
	//guard:admit confirmed
	if request <= o.confirmed.Load() {
		return true
	}
	covered := o.submitted.Load()
	if !invariant.Holds(request <= covered, invariant.Contract) {
		invariant.Fail(invariant.Contract, "ownership is confirmed for request %d, the latest is %d", request, covered)
	}
	//guard:refuse ConfirmOwnership
	if !o.storage.ConfirmOwnership(sc) {
		return false
	}
	o.confirmed.Store(covered) // a slower check may lower it, which costs only another check
	return true
}
