package storage

import (
	"sync/atomic"
	"time"

	"github.com/weirmq/weir/internal/host"
	"github.com/weirmq/weir/internal/probe"
)

const (
	// readLeaseWait is how long a response waits for the controllers before the broker asks the store too.
	readLeaseWait = 100 * time.Millisecond
	// fenceCheckPoll is how often the response then looks for the store's result.
	fenceCheckPoll = 10 * time.Millisecond
	// electionPause is for how long after one check the controllers are expected to be slow again.
	electionPause = 500 * time.Millisecond
)

// sharedFenceCheck lets all responses that wait use one check of the WAL's fence.
type sharedFenceCheck struct {
	running atomic.Bool
	beganAt atomic.Int64 // the host.Time at which the last successful check began
}

// HoldsReadLease reports whether a broker on an object WAL answers a read without asking anybody. It never blocks.
func (own *Storage) HoldsReadLease() bool {
	return own.member.AwaitReadLease(own.h.Now(), own.h.Wall(), 0)
}

// confirmReads reports whether no other broker had taken over this one's object WAL when it was called. The whole lease
// does not prove that, because the controllers wait only for the read lease if this broker's port refuses connections
// (rule 120).
func (own *Storage) confirmReads() bool {
	now, wall := own.h.Now(), own.h.Wall()
	check := &own.fenceCheck
	patience := readLeaseWait
	if at := host.Time(check.beganAt.Load()); at != 0 && now.Sub(at) < electionPause {
		patience = fenceCheckPoll
	}
	for until := now.Add(patience); own.member.HoldsLease(); until = own.h.Now().Add(fenceCheckPoll) {
		//guard:admit AwaitReadLease beganAt
		if own.member.AwaitReadLease(now, wall, until) || host.Time(check.beganAt.Load()) >= now {
			return true
		}
		if own.sup.HasFailed() || own.Log.Err() != nil { // neither the controllers nor the store will confirm anything
			return false
		}
		// The session returns at once when it has ended.
		if own.h.Sleep(own.sup.Root, until.Sub(own.h.Now())) != nil {
			return false
		}
		// Without the store's word, every election of a controller leader would stop all consumers.
		if check.running.CompareAndSwap(false, true) {
			own.h.Go(own.sup.Root, "broker.fence.check", own.checkFenceForReads)
		}
	}
	return false
}

func (own *Storage) checkFenceForReads(sc *host.Scope) {
	probe.Hit(probe.BrokerReadsAskStore)
	began := own.h.Now()
	//guard:admit HoldsFence
	if own.HoldsFence(sc) {
		own.fenceCheck.beganAt.Store(int64(began))
	}
	own.fenceCheck.running.Store(false)
}
