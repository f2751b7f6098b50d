package hedge

import (
	"cmp"
	"errors"
	"time"

	"github.com/weirmq/weir/internal/host"
	"github.com/weirmq/weir/objectstore"
)

// attempt is one request of a call.
type attempt struct {
	hedge  bool
	cancel func()

	// Set when it finishes.
	took time.Duration
	data []byte
	err  error
}

// answered reports whether the store has decided the request.
func (a *attempt) answered() bool {
	return a.err == nil || objectstore.Definite(a.err) && !errors.Is(a.err, objectstore.ErrTerminal)
}

// race is one store call with its attempts: the original request and its hedges. The caller's task runs it and makes
// every decision. Each attempt runs in a task of its own, which only adds the attempt to finished.
//
// At most two attempts are live: kept and latest. The first definite response decides the call, and a transient error
// of one attempt does not end the call while the other may still succeed. So one stuck connection costs an append the
// hedge delay instead of a full request timeout.
type race struct {
	h         host.Host
	policy    *policy
	latencies *latencies
	size      int64
	send      func(*host.Scope) ([]byte, error)

	began host.Time
	// kept is the older live attempt. It is left to finish, so that a store which is only slow still answers. latest is
	// the newest hedge, or nil. A new hedge replaces latest, or kept while mayAbandon allows that.
	kept, latest *attempt
	hedges       uint64

	mu       host.Mutex // guards finished
	changed  host.Cond
	finished []*attempt
}

// run returns the first answer, or an error once every attempt has failed. It cancels the losers without waiting.
func (r *race) run(sc *host.Scope) ([]byte, error) {
	sc, cancel := sc.Child(0)
	defer cancel()
	r.mu.Init(r.h)
	r.changed.Init(r.h, &r.mu)
	r.began = r.h.Now()
	r.kept = r.start(sc, cmp.Or(sc.TaskName(), "objectstore.request"))
	delay := r.policy.delay(r.latencies, r.size)
	interval, due := delay, r.began.Add(delay)
	var failure error
	for r.kept != nil {
		a, err := r.next(due)
		switch {
		case errors.Is(err, host.ErrTimeout) && r.hedge(sc):
			interval = min(2*interval, max(maxDelay, 2*delay))
			due = r.h.Now().Add(interval)
		case errors.Is(err, host.ErrTimeout):
			due = r.h.Now().Add(minDelay)
		case err != nil:
			return nil, err
		case a.answered():
			r.account(a, delay)
			return a.data, a.err
		case a == r.kept:
			failure = cmp.Or(failure, a.err)
			r.kept, r.latest = r.latest, nil
		case a == r.latest && errors.Is(a.err, objectstore.ErrConcurrentPut) && r.mayAbandon():
			// The slow attempt holds the key, so no hedge can win before it is cancelled: fail, and let the caller retry. In
			// case that attempt was healthy, a long latency sample gives the retry more time before its first hedge.
			r.policy.observe(r.latencies, r.size, 2*r.h.Now().Sub(r.began))
			return nil, a.err
		case a == r.latest:
			r.latest = nil
		}
	}
	return nil, failure
}

// mayAbandon reports whether kept is the original request and may still be cancelled. After maxDelay, that would throw
// away too much progress.
func (r *race) mayAbandon() bool { return !r.kept.hedge && r.h.Now().Sub(r.began) < maxDelay }

// hedge starts another attempt, if the budget allows it.
func (r *race) hedge(sc *host.Scope) bool {
	if sc.Err() != nil || !r.policy.take(r.h.Now()) {
		return false
	}
	switch {
	case r.latest == nil:
	case r.mayAbandon(): // some servers make a PUT wait for an earlier one to the same key
		r.kept.cancel()
		r.kept = r.latest
	default:
		r.latest.cancel()
	}
	r.latest = r.start(sc, objectstore.HedgeTask)
	r.hedges++
	return true
}

// account updates the latency estimate and the hedge budget from the winning attempt. A hedge that won quickly is
// refunded: the store was healthy, and the original would have needed a retry anyway.
func (r *race) account(winner *attempt, delay time.Duration) {
	r.policy.observe(r.latencies, r.size, winner.took)
	r.policy.refund(answerRefund)
	if winner.took > slowAnswer {
		r.policy.noteSlowAnswer(r.h.Now())
	}
	if winner.hedge && winner.took < delay {
		r.policy.refund(hedgeCost)
	}
}

func (r *race) start(sc *host.Scope, task string) *attempt {
	sc, cancel := sc.Child(0)
	a := &attempt{hedge: task == objectstore.HedgeTask, cancel: cancel}
	began := r.h.Now()
	r.h.Go(sc, task, func(sc *host.Scope) {
		a.data, a.err = r.send(sc)
		a.took = r.h.Now().Sub(began)
		r.mu.Lock()
		defer r.mu.Unlock()
		r.finished = append(r.finished, a)
		r.changed.Broadcast()
	})
	return a
}

// next waits for an attempt to finish. It ignores the call's scope: the attempts end with it, and their errors name
// the cause.
func (r *race) next(until host.Time) (*attempt, error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	for len(r.finished) == 0 {
		if err := r.changed.Wait(nil, until); err != nil && len(r.finished) == 0 {
			return nil, err
		}
	}
	a := r.finished[0]
	r.finished = r.finished[1:]
	return a, nil
}
