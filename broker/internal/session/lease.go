package session

import (
	"errors"
	"time"

	"github.com/weirmq/weir/controller/api"
	"github.com/weirmq/weir/internal/host"
	"github.com/weirmq/weir/internal/longtimer"
	"github.com/weirmq/weir/internal/probe"
)

const (
	// longStart is how long a failed start must have taken for the broker to wait for a failover before it exits. It is
	// shorter than the time after which the controllers stop counting a restart as part of a crash loop (see package
	// controller).
	longStart = 10 * time.Second
	// yieldMax bounds the wait for others to take over.
	yieldMax = time.Minute
)

// ErrFenced is the error with which a broker fails when the controllers have ended its epoch.
var ErrFenced = errors.New("broker: this broker epoch was fenced and its partitions were reassigned")

// StartLease renews the broker's lease while healthy reports true. None of the functions may block.
func (m *Member) StartLease(healthy func() bool, load func() Load, stalls func() []api.RecoveryStall) {
	m.lease = m.StartSession(m.sup.Root, m.Epoch, SessionHooks{
		Alive: func() bool { return !m.sup.HasFailed() && !m.unfit.Load() && healthy() },
		Load:  load,
		Fenced: func() {
			probe.Hit(probe.BrokerEpochFenced)
			m.sup.Fail(ErrFenced)
			if m.sup.Starting() {
				m.sup.Cancel() // the start may wait for what never comes
			}
		},
		RecoveryStalls: stalls,
	})
}

// StopLease ends the heartbeats, so that the lease expires.
func (m *Member) StopLease() { m.lease.Stop() }

// StartFailed delays the exit of a broker whose slow start has failed until its partitions have failed over.
func (m *Member) StartFailed(began host.Time, err error) {
	if m.lease != (noLease{}) && longtimer.LongStart.Passed(m.h, m.h.Now().Sub(began), longStart) {
		m.yield(err)
	}
}

// yield stops renewing the lease after a slow start has failed, and waits until the broker is fenced. A broker that
// restarts within its lease gets its WAL back, and the controllers do not take slow restarts for a crash loop. If it
// exited at once, it could fail over and over while no other broker took over its partitions.
func (m *Member) yield(err error) {
	probe.Hit(probe.BrokerYields)
	m.h.Log().Warn("startup failed; the broker will exit after failover", "error", err)
	m.unfit.Store(true)
	_ = m.sup.AwaitFailure(m.sup.Root, longtimer.Yield.Deadline(m.h, yieldMax)) // fenced, or the process ends anyway
}

// LeaseCheck returns the function that the WAL calls before each acknowledgement. That function blocks until the lease
// is held, and reports whether it had to wait. LeaseCheck returns nil for a standalone broker, which has no lease.
func (m *Member) LeaseCheck() func(*host.Scope) (bool, error) {
	if m.lease == (noLease{}) {
		return nil
	}
	return func(sc *host.Scope) (bool, error) {
		if m.lease.Held() {
			return false, nil
		}
		return true, m.lease.WaitHeld(sc)
	}
}

// HoldsLease reports whether the broker holds its lease now. It is always true for a standalone broker.
func (m *Member) HoldsLease() bool {
	if m.lease.Held() {
		return true
	}
	probe.Hit(probe.BrokerLeaseLapsed)
	return false
}

// AwaitReadLease is that method of broker.ReadLeases. A session without it has only the whole lease.
func (m *Member) AwaitReadLease(at host.Time, wall time.Time, until host.Time) bool {
	if s, has := m.lease.(ReadLeases); has {
		return s.AwaitReadLease(at, wall, until)
	}
	return m.lease.Held()
}

// WaitForLease returns when the lease is held, or at until. The caller checks HoldsLease afterwards.
func (m *Member) WaitForLease(sc *host.Scope, until host.Time) {
	if !m.HoldsLease() {
		wait, cancel := sc.Child(until)
		defer cancel()
		_ = m.lease.WaitHeld(wait)
	}
}
