package storage

import (
	"errors"
	"slices"
	"time"

	"github.com/weirmq/weir/internal/host"
	"github.com/weirmq/weir/internal/rpc"
)

const (
	// readsPerHolder is how many reads of pending uploads one broker has in flight to another.
	readsPerHolder = 4
	// peerReadTimeout is below the 5 s that a stream.Reader gives a whole read.
	peerReadTimeout = 4 * time.Second
)

// readLimiter bounds the reads of pending uploads from each WAL holder.
//
// A holder sends its response even if the reader has given up. Partitions often move because their broker's link is
// saturated, and unlimited retries would keep it so: each response would queue behind abandoned ones and be late too.
// So a read that is abandoned after a time t counts as in flight for another 2t.
//
// Every task that reads from another broker's WAL calls do, which blocks while readsPerHolder reads of that holder are
// in flight (rule 27). The mutex is not held during the call.
type readLimiter struct {
	h     host.Host
	mu    host.Mutex // guards reads
	ended host.Cond
	reads []*peerRead
}

// holderEpoch is one epoch of a broker. Its abandoned responses do not outlive it.
type holderEpoch struct {
	broker int32
	epoch  int64
}

type peerRead struct {
	from    holderEpoch
	expires host.Time // when it stops counting as in flight; 0 while its caller waits
}

func newReadLimiter(h host.Host) *readLimiter {
	l := &readLimiter{h: h}
	l.mu.Init(h)
	l.ended.Init(h, &l.mu)
	return l
}

// do runs call, an RPC to a holder, once the limit allows. It returns host.ErrTimeout if that is not before until.
func (l *readLimiter) do(
	sc *host.Scope, from holderEpoch, until host.Time, call func() ([]byte, error),
) ([]byte, error) {
	read, err := l.begin(sc, from, until)
	if err != nil {
		return nil, err
	}
	began := l.h.Now()
	response, err := call()
	l.mu.Lock()
	defer l.mu.Unlock()
	read.expires = l.h.Now()
	if errors.Is(err, rpc.ErrUnknown) {
		read.expires = read.expires.Add(2 * read.expires.Sub(began))
	}
	l.ended.Broadcast()
	return response, err
}

func (l *readLimiter) begin(sc *host.Scope, from holderEpoch, until host.Time) (*peerRead, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	for l.h.Now() < until {
		now := l.h.Now()
		l.reads = slices.DeleteFunc(l.reads, func(r *peerRead) bool { return r.expires != 0 && r.expires <= now })
		inFlight, wake := 0, until
		for _, r := range l.reads {
			if r.from != from {
				continue
			}
			inFlight++
			if r.expires != 0 {
				wake = min(wake, r.expires)
			}
		}
		if inFlight < readsPerHolder {
			read := &peerRead{from: from}
			l.reads = append(l.reads, read)
			return read, nil
		}
		if err := l.ended.Wait(sc, wake); err != nil && (sc.Err() != nil || !errors.Is(err, host.ErrTimeout)) {
			return nil, err
		}
	}
	return nil, host.ErrTimeout
}
