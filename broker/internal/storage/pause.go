package storage

import (
	"errors"
	"sync/atomic"
	"time"

	"github.com/weirmq/weir/internal/host"
)

// PauseMax is how long a pause lasts if nobody ends it, as when the broker that asked for it has died.
const PauseMax = time.Second

// Pause holds back the WAL's acknowledgements while a backup cuts all logs at one moment (rule 124). Appends go on, but
// none becomes visible to a producer, a consumer or a coordinator.
type Pause struct {
	h     host.Host
	begun atomic.Bool // a pause may be in force; the WAL's commit task looks at nothing else otherwise

	mu    host.Mutex // guards the fields below
	ended host.Cond
	token string
	until host.Time
}

func (p *Pause) init(h host.Host) {
	p.h = h
	p.mu.Init(h)
	p.ended.Init(h, &p.mu)
}

// Begin starts a pause, and reports false if another is in force. No entry that is placed after Begin has returned is
// acknowledged before the pause ends.
func (p *Pause) Begin(token string) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.h.Now() < p.until {
		return false
	}
	p.token = token
	p.until = p.h.Now().Add(PauseMax)
	p.begun.Store(true)
	return true
}

// End ends a pause, and reports whether it was in force until now.
func (p *Pause) End(token string) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	if token != p.token || p.h.Now() >= p.until {
		return false
	}
	p.until = 0
	p.ended.Broadcast()
	return true
}

// await returns once no pause is in force, and reports whether it had to wait.
func (p *Pause) await(sc *host.Scope) (waited bool, _ error) {
	if !p.begun.Load() {
		return false, nil
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	for p.h.Now() < p.until {
		waited = true
		err := p.ended.Wait(sc, p.until)
		if err != nil && (sc.Err() != nil || !errors.Is(err, host.ErrTimeout)) {
			return true, err
		}
	}
	p.begun.Store(false)
	return waited, nil
}

// beforeAcknowledging returns wal.Config.Lease. The lease comes last, because it may run out during a pause (rule 6).
func (own *Storage) beforeAcknowledging() func(*host.Scope) (bool, error) {
	checkLease := own.member.LeaseCheck()
	return func(sc *host.Scope) (bool, error) {
		paused, err := own.Pause.await(sc)
		if err != nil || checkLease == nil {
			return paused, err
		}
		parked, err := checkLease(sc)
		return paused || parked, err
	}
}
