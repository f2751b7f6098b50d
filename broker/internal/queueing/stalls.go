package queueing

import (
	"cmp"
	"errors"
	"fmt"
	"sync/atomic"
	"time"

	"github.com/weirmq/weir/broker/internal/delivery/queue"
	"github.com/weirmq/weir/broker/internal/replica"
	"github.com/weirmq/weir/host"
)

// stallShown is how long health names a stall. Whatever is stalled looks again well within it.
const stallShown = 30 * time.Second

// ErrOverLimit means that a queue delivers no more until some of its messages are settled.
var ErrOverLimit = errors.New("the queue has too many messages in flight")

// limitTexts follow the name of a queue.
var limitTexts = [...]string{
	queue.LeaseLimit:  "has as many messages in flight as it may; delete some, or use more queues",
	queue.KeyLimit:    "has 120,000 messages waiting behind others of their groups; use more message groups",
	queue.MemoryLimit: "has no memory for more unacknowledged messages; acknowledge some, or raise --memory",
}

func limitError(limit queue.Limit) error {
	if limit == queue.NoLimit {
		return nil
	}
	return replica.Explain(ErrOverLimit, "the queue "+limitTexts[limit])
}

// stalls tells operators why queues keep messages back.
type stalls struct {
	h      host.Host
	count  *atomic.Int64
	latest atomic.Pointer[stall]
}

type stall struct {
	text     string
	at       host.Time
	loggedAt host.Time
}

// NoteStall may be called under any lock.
func (s *stalls) NoteStall(name, why string) {
	s.count.Add(1)
	now := s.h.Now()
	next := &stall{text: fmt.Sprintf("the queue %.260q %s", name, why), at: now, loggedAt: now}
	if last := s.latest.Load(); last != nil && now.Sub(last.loggedAt) < stallShown {
		next.loggedAt = last.loggedAt
	} else {
		s.h.Log().Warn("a queue keeps messages back", "reason", next.text)
	}
	s.latest.Store(next)
}

// Stall describes the latest stall on this broker, or returns "".
func (s *stalls) Stall() string {
	if last := s.latest.Load(); last != nil && s.h.Now().Sub(last.at) < stallShown {
		return last.text
	}
	return ""
}

func (u *unit) noteStall(why string) {
	if t := u.deps.Topics.ByID(u.partition.TopicID()); t != nil {
		u.NoteStall(cmp.Or(queueOf(t).Name, t.Name), why)
	}
}
