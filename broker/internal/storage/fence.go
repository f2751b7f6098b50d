package storage

import (
	"github.com/weirmq/weir/broker/internal/session"
	"github.com/weirmq/weir/controller/metadata"
	"github.com/weirmq/weir/internal/host"
	"github.com/weirmq/weir/internal/probe"
)

// HoldsFence reports whether this broker still holds its WAL's fence (no other broker has taken the WAL over) and its
// lease. A request that must be linearizable and appends nothing reads its result first and calls HoldsFence afterwards
// (rule 28). Without that check, a broker that was paused and replaced would return state that the new leader has since
// changed.
//
// Any task may call it. It reads the volume or the store, so the caller must hold no mutex. A lost fence fails the WAL,
// and with it the broker.
func (own *Storage) HoldsFence(sc *host.Scope) bool {
	if own.cfg.ObjectWAL { // the check is a store request, which needs a deadline
		var cancel func()
		sc, cancel = sc.Child(own.h.Now().Add(session.CatchUpMax))
		defer cancel()
	}
	//guard:refuse CheckFence
	if own.Log.CheckFence(sc) != nil {
		probe.Hit(probe.BrokerFenceLost)
		return false
	}
	//guard:admit HoldsLease
	return own.member.HoldsLease()
}

// ConfirmOwnership gives the guarantee of HoldsFence for frequent requests, without the time and the fee of a store
// request for each. In a cluster, no other broker can take over this broker's partitions until the controllers have
// fenced its epoch (rule 7), so a linearizable read of the metadata is proof too. Unlike the lease, it depends on no
// clock.
func (own *Storage) ConfirmOwnership(sc *host.Scope) bool {
	member := own.member
	if !own.cfg.ObjectWAL || !member.Failover() {
		//guard:admit HoldsFence
		return own.HoldsFence(sc)
	}
	//guard:refuse HoldsLease
	if !member.HoldsLease() {
		return false
	}
	if _, err := member.SyncUntil(sc, own.h.Now().Add(readLeaseWait)); err != nil {
		//guard:admit HoldsFence
		return own.HoldsFence(sc) // the controllers may be electing a leader
	}
	var live bool
	member.Meta.Read(func(s *metadata.State) { live = s.Live(member.NodeID, member.Epoch) })
	//guard:admit live Err
	return live && own.Log.Err() == nil
}

// CanServeReads is HoldsFence for responses that may be stale if a clock stalls. Checking the fence of an object WAL
// costs a store request, so there it checks the read lease, which may take a heartbeat.
func (own *Storage) CanServeReads() bool { return own.deployment.canServeReads(nil, false) }

// CanRejectOffset is CanServeReads for a response that reports an offset as out of range. The client then resets its
// position for good, so the lease, whose clock may have stalled, is not enough.
func (own *Storage) CanRejectOffset(sc *host.Scope) bool {
	return own.deployment.canServeReads(sc, true)
}
