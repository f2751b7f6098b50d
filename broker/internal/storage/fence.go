package storage

import (
	"github.com/weirmq/weir/broker/internal/session"
	"github.com/weirmq/weir/host"
	"github.com/weirmq/weir/internal/probe"
)

// HoldsFence reports whether this broker holds its WAL's fence and its lease now. A linearizable answer that does
// not wait for an append is read first and then vouched for so (PROTOCOL rule 28): without, a broker that was stopped
// for a while would tell a state that others have moved on from. A fence that is lost ends the WAL, and so the broker.
func (own *Storage) HoldsFence(sc *host.Scope) bool {
	if own.cfg.ObjectWAL { // which asks the store
		var cancel func()
		sc, cancel = sc.Child(own.h.Now().Add(session.CatchUpMax))
		defer cancel()
	}
	if own.Log.CheckFence(sc) != nil {
		probe.Hit(probe.BrokerFenceLost)
		return false
	}
	return own.member.HoldsLease()
}

// CanServeReads is HoldsFence for responses that may be stale for a bounded time. Checking the fence of an object WAL
// costs a store request, so there it checks only the lease. It never blocks.
func (own *Storage) CanServeReads() bool { return own.deployment.canServeReads(nil, false) }

// CanRejectOffset is CanServeReads for a response that reports an offset as out of range. The client then resets its
// position for good, so the lease, whose clock may have stalled, is not enough.
func (own *Storage) CanRejectOffset(sc *host.Scope) bool {
	return own.deployment.canServeReads(sc, true)
}
