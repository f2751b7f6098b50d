package filestore

import (
	"fmt"
	"sync/atomic"
	"time"

	"github.com/weirmq/weir/internal/host"
	"github.com/weirmq/weir/objectstore"
)

const (
	// headroomMax is the space that bulk writes leave free. On a small volume they leave an eighth.
	headroomMax = 128 << 20
	// loanTime is how long a replacement counts against the headroom if no deletion follows. Its inputs may share their
	// objects with live records, and a loan that is never repaid would stop compaction for good.
	loanTime = 2 * time.Minute
)

// headroom keeps bulk writes from filling the volume. Freeing space takes small writes first: a metadata snapshot, and
// a copy of the live records in a mostly deleted object.
//
// On a volume that is nearly full, replacements (objectstore.IsReplacement) borrow up to half of the headroom until
// deletions repay it. Bulk writes do not count what is lent, so a compaction takes none of their room.
type headroom struct {
	writing atomic.Int64 // bytes of bulk writes in progress

	mu     host.Mutex // guards the fields below
	lent   int64
	lentAt host.Time
}

// reserve admits a bulk write of size bytes, which the caller ends with release. The error is terminal so that the
// writer, which may have less to write by then, does the retrying.
func (h *headroom) reserve(vol host.Volume, size int64, now host.Time) error {
	writing := h.writing.Add(size)
	free, total, err := vol.Space()
	keep := min(headroomMax, total/8)
	// Some file systems report no size. The write then finds out by itself.
	if err == nil && total > 0 && free+min(h.outstanding(now), keep/2)-writing < keep {
		h.release(size)
		return objectstore.Terminal(fmt.Errorf("no space left on device: an upload of %d bytes must leave %d MiB free; "+
			"enlarge the disk or delete an unneeded topic: %w", size, keep>>20, host.ErrNoSpace))
	}
	return nil
}

func (h *headroom) release(size int64) { h.writing.Add(-size) }

// borrow admits a replacement of size bytes, and returns how much of the headroom it has borrowed. The error is
// terminal, as that of reserve is.
func (h *headroom) borrow(vol host.Volume, size int64, now host.Time) (int64, error) {
	free, total, err := vol.Space()
	keep, left := min(headroomMax, total/8), free-h.writing.Load()-size
	if err != nil || total == 0 || left >= 2*keep {
		return 0, nil
	}
	lent := h.outstanding(now)
	// The first loan may be larger, or a partition with one large batch could never be compacted.
	if lent > 0 && lent+size > keep/2 || left < keep/4 {
		return 0, objectstore.Terminal(fmt.Errorf("no space left on device: %d bytes of compacted records do not fit "+
			"beside the room for uploads; enlarge the disk or delete an unneeded topic: %w", size, host.ErrNoSpace))
	}
	h.mu.Lock()
	defer h.mu.Unlock()
	h.lent += size
	h.lentAt = now
	return size, nil
}

// repay counts bytes that are free again.
func (h *headroom) repay(size int64) {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.lent = max(h.lent-size, 0)
}

// outstanding returns how much of the headroom is lent.
func (h *headroom) outstanding(now host.Time) int64 {
	h.mu.Lock()
	defer h.mu.Unlock()
	if now.Sub(h.lentAt) > loanTime {
		h.lent = 0
	}
	return h.lent
}

// admit makes room for a put of body. The caller passes the outcome of the put to done.
func (s *Store) admit(body objectstore.Body) (done func(error), err error) {
	size := body.Size()
	if objectstore.IsBulk(body) {
		return func(error) { s.room.release(size) }, s.room.reserve(s.vol, size, s.h.Now())
	}
	borrowed, err := s.room.borrow(s.vol, size, s.h.Now())
	return func(err error) {
		if err != nil {
			s.room.repay(borrowed)
		}
	}, err
}

// repayable returns the size of the objects that are about to be deleted, or 0 if nothing is lent.
func (s *Store) repayable(sc *host.Scope, keys []string) (size int64) {
	for i := 0; i < len(keys) && size < s.room.outstanding(s.h.Now()); i++ {
		if info, err := s.Head(sc, keys[i]); err == nil {
			size += info.Size
		}
	}
	return size
}
