package sqs

import (
	"cmp"
	"errors"
	"time"

	"github.com/weirmq/weir/broker/messaging/queueing/bus"
	"github.com/weirmq/weir/internal/host"
)

const (
	// attemptLifetime is how long SQS lets a client repeat a ReceiveRequestAttemptId.
	attemptLifetime = 5 * time.Minute
	// attemptBytesMax is the size at which a generation of attempts is full. A broker keeps two generations.
	attemptBytesMax = 2 << 20
	// deliveryOverhead is about what a remembered delivery takes besides its body and headers.
	deliveryOverhead = 1 << 10
)

// attempts remembers what this broker's latest receives with a ReceiveRequestAttemptId returned. A client that repeats
// one has lost the response, and its message groups would otherwise be blocked until the visibility timeout.
//
// The tasks of all connections share it under mu. It keeps two generations and drops the older when the newer is full,
// which bounds its memory. It is not stored, so a repeat that reaches another broker, or comes after its entry was
// dropped, is an ordinary receive.
type attempts struct {
	mu            host.Mutex
	recent, older map[attemptKey]attempt
	recentBytes   int
}

type attemptKey struct{ principal, queue, id string }

type attempt struct {
	deliveries []bus.Delivery // never changed
	until      host.Time
}

func (a *attempts) remember(key attemptKey, made attempt) {
	bytes := 0
	for _, d := range made.deliveries {
		bytes += deliveryOverhead + len(d.Body)
		for _, h := range d.Headers {
			bytes += len(h.Key) + len(h.Value)
		}
	}
	a.mu.Lock()
	defer a.mu.Unlock()
	if a.recent == nil || a.recentBytes+bytes > attemptBytesMax {
		a.older, a.recent, a.recentBytes = a.recent, map[attemptKey]attempt{}, 0
	}
	a.recent[key] = made
	a.recentBytes += bytes
}

func (a *attempts) find(key attemptKey) attempt {
	a.mu.Lock()
	defer a.mu.Unlock()
	if made, found := a.recent[key]; found {
		return made
	}
	return a.older[key]
}

// receiveAttempt is receive for a request that may have an attempt id. A request that repeats an id gets the same
// deliveries with renewed leases. If one of those leases has ended, it is an ordinary receive.
func (k *call) receiveAttempt(q *bus.Info, want bus.Receive, id string) ([]bus.Delivery, error) {
	if id == "" || !q.FIFO {
		return k.receive(q, want)
	}
	key := attemptKey{k.client.Principal, k.client.Namespace.Add(q.Name), id}
	if made := k.attempts.find(key); k.h.Now() < made.until {
		renewals := hiding(made.deliveries, *cmp.Or(want.Lease, &q.Lease))
		outcomes, err := k.queues.Settle(k.sc, bus.Queue{Name: q.Name}, renewals)
		err = cmp.Or(err, cmp.Or(outcomes...))
		if err == nil {
			return made.deliveries, nil
		}
		if !errors.Is(err, bus.ErrNotInFlight) && !errors.Is(err, bus.ErrReceipt) {
			return nil, err
		}
	}
	deliveries, err := k.receive(q, want)
	if len(deliveries) > 0 && *cmp.Or(want.Lease, &q.Lease) > 0 {
		k.attempts.remember(key, attempt{deliveries, k.h.Now().Add(attemptLifetime)})
	}
	return deliveries, err
}
