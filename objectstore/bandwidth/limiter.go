package bandwidth

import (
	"math"
	"slices"
	"sync/atomic"
	"time"

	"github.com/weirmq/weir/internal/host"
)

// Class is a kind of traffic. A lower value has a higher priority.
type Class uint8

// The classes, in priority order.
const (
	Tail       Class = iota // fetches served from memory, and the object WAL
	Upload                  // uploads that free space in the WAL
	CatchUp                 // reads of committed objects
	Background              // merging and other maintenance
	classCount
)

// String returns the name used in metrics.
func (c Class) String() string {
	return [classCount]string{"tail", "upload", "catch-up", "background"}[c]
}

const (
	slicesPerSecond = 200
	// burst is how much unused time the limiter saves up. Tail may also borrow that much, so that it does not wait
	// behind the slice of a lower class.
	burst = 50 * time.Millisecond
	// maxSkipped is how many slices other classes receive before a waiting class gets one.
	maxSkipped = 16
)

// Limiter is a token bucket with priorities. It divides one broker's bandwidth among the classes of traffic, so that
// backlog reads and merges cannot crowd out tail fetches and uploads. Any task may call Wait.
//
// A transfer receives its bytes in small slices, and the waiters of a class take turns, so a large transfer does not
// hold up a small one. The highest class that waits gets the next slice, except that a class which has been passed over
// for maxSkipped slices goes first, so that none starves.
type Limiter struct {
	// Pacer works with and without a rate.
	Pacer Pacer

	h     host.Host
	rate  int64 // bytes per second; 0 = unlimited
	slice int64 // the most bytes in one grant

	bytes, waited [classCount]atomic.Int64

	mu      host.Mutex // guards the fields below
	paidAt  host.Time  // when the rate has covered all grants so far
	queues  [classCount][]*host.Cond
	skipped [classCount]int64 // bytes granted to other classes while this one waited
}

// New returns a limiter of rate bytes per second. A rate of 0 is unlimited.
func New(h host.Host, rate int64) *Limiter {
	l := &Limiter{h: h, rate: max(rate, 0), slice: max(rate/slicesPerSecond, 1)}
	l.mu.Init(h)
	return l
}

// Wait blocks until class c may transfer n bytes, or until sc ends.
func (l *Limiter) Wait(sc *host.Scope, c Class, n int64) error {
	if l.rate > 0 && n > 0 {
		began := l.h.Now()
		err := l.acquire(sc, c, n)
		l.waited[c].Add(int64(l.h.Now().Sub(began)))
		if err != nil {
			return err
		}
	}
	l.bytes[c].Add(n)
	return nil
}

// Share returns the rate, in bytes per second, that a new transfer of class c can expect beside those already waiting
// in that class. It is at least 1, and math.MaxInt without a limit.
func (l *Limiter) Share(c Class) int {
	if l.rate == 0 {
		return math.MaxInt
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	return int(max(l.rate/int64(len(l.queues[c])+1), 1))
}

// acquire queues the caller until it has received n bytes. Only the task that is next in line keeps a timer.
func (l *Limiter) acquire(sc *host.Scope, c Class, n int64) error {
	turn := &host.Cond{}
	turn.Init(l.h, &l.mu)
	l.mu.Lock()
	defer l.mu.Unlock()
	l.queues[c] = append(l.queues[c], turn)
	defer l.leave(c, turn)
	for n > 0 {
		next, at := l.next()
		if next != turn {
			next.Signal()
			at = 0 // no deadline: wait for a signal
		} else if at <= l.h.Now() {
			n -= l.grant(c, n)
			continue
		}
		if err := turn.Wait(sc, at); err != nil && (at == 0 || sc.Err() != nil) {
			return err
		}
	}
	return nil
}

// next returns the waiter that receives the next slice, or nil, and the earliest time for that.
func (l *Limiter) next() (next *host.Cond, at host.Time) {
	for c, queue := range l.queues {
		if len(queue) > 0 && (next == nil || l.skipped[c] >= maxSkipped*l.slice) {
			next = queue[0]
		}
	}
	if len(l.queues[Tail]) > 0 {
		return next, l.paidAt.Add(-burst)
	}
	return next, l.paidAt
}

// grant gives up to n bytes to the first waiter of class c and moves it to the back of its queue.
func (l *Limiter) grant(c Class, n int64) int64 {
	n = min(n, l.slice)
	cost := time.Duration(float64(n) / float64(l.rate) * float64(time.Second))
	l.paidAt = max(l.paidAt, l.h.Now().Add(-burst)).Add(cost)
	for other, queue := range l.queues {
		if len(queue) > 0 {
			l.skipped[other] += n
		}
	}
	// The loop has added n for c too, so a grant pays off maxSkipped times its size of the class's waiting.
	l.skipped[c] = max(0, l.skipped[c]-(maxSkipped+1)*n)
	l.queues[c] = append(l.queues[c][1:], l.queues[c][0])
	return n
}

func (l *Limiter) leave(c Class, turn *host.Cond) {
	l.queues[c] = slices.DeleteFunc(l.queues[c], func(w *host.Cond) bool { return w == turn })
	if next, _ := l.next(); next != nil {
		next.Signal()
	}
}

// Usage is what one class has used since the limiter was made.
type Usage struct {
	Class  Class
	Bytes  int64
	Waited time.Duration // summed over tasks
}

// Usage returns the totals of every class, in priority order.
func (l *Limiter) Usage() []Usage {
	list := make([]Usage, classCount)
	for c := range classCount {
		list[c] = Usage{c, l.bytes[c].Load(), time.Duration(l.waited[c].Load())}
	}
	return list
}
