package tunnel

import (
	"cmp"
	"errors"
	"slices"

	"github.com/weirmq/weir/broker/internal/clientmem"
	"github.com/weirmq/weir/internal/invariant"
)

const (
	// BaseWindow is the bytes that each direction of a stream may hold even when memory is short, so that every frame can
	// proceed.
	BaseWindow = 32 << 10
	// relayWindowMin is the smallest window worth a relay object's latency: it carries about 5 MB/s.
	relayWindowMin = 1 << 20
	windowMax      = 32 << 20
)

var errNoCredit = errors.New("tunnel: the peer sent more than its credit")

// window is the receiving half of a stream. It holds back a segment until all earlier ones have arrived, drops
// duplicates, and grants the credit that bounds its memory. The offsets keep the order consumed <= taken <= credit, and
// credit never falls, because the sender may already have used it. It does no I/O, and Mux.mu guards it.
type window struct {
	waiting  []segment // by offset
	taken    int64     // the end of the segments that take has returned
	consumed int64     // up to here the reader needs no memory any more
	credit   int64     // the offset up to which the sender may send
	wanted   int64     // the offset up to which the sender has bytes to send
}

// insert keeps a segment unless it is a duplicate.
func (w *window) insert(s segment) error {
	if s.offset+int64(len(s.data)) > w.credit {
		return errNoCredit
	}
	at, repeated := slices.BinarySearchFunc(w.waiting, s.offset, func(x segment, offset int64) int {
		return cmp.Compare(x.offset, offset)
	})
	if !repeated && s.offset >= w.taken {
		w.waiting = slices.Insert(w.waiting, at, s)
	}
	return nil
}

// take returns the next bytes of the stream, or nil if they have not arrived. It marks the previous ones consumed.
func (w *window) take() []byte {
	w.consumed = w.taken
	if len(w.waiting) == 0 || w.waiting[0].offset != w.taken {
		return nil
	}
	data := w.waiting[0].data
	w.waiting[0] = segment{}
	w.waiting = w.waiting[1:]
	w.taken += int64(len(data))
	invariant.Check(w.taken <= w.credit, invariant.Contract, "a tunnel delivers more than its credit")
	return data
}

// grant raises the credit towards what the sender wants, as far as a window of that size allows.
func (w *window) grant(size int64) {
	w.credit = max(w.credit, min(max(w.wanted, w.consumed)+BaseWindow, w.consumed+size))
}

// reserved returns the bytes beyond BaseWindow that have arrived or may arrive.
func (w *window) reserved() int64 { return max(0, w.credit-w.consumed-BaseWindow) }

// memory divides the tunnels' share of the client memory among windows.
type memory struct {
	share clientmem.Share
	used  int64
}

func (m *memory) add(bytes int64) {
	m.used += bytes
	m.share.Add(bytes)
}

// windowFor returns the size to which a window that holds held bytes may grow: half of the memory that the other
// windows leave. So a few stalled clients cannot take all of it.
func (m *memory) windowFor(held int64) int64 {
	return min(max((m.share.Limit()-m.used+held)/2, BaseWindow), windowMax)
}

// isScarce reports whether a window is so small that relay objects would throttle a stream that needs more.
func isScarce(size, needed int64) bool { return size < min(needed, relayWindowMin) }
