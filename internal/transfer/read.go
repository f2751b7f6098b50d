package transfer

import (
	"errors"
	"io"
	"time"

	"github.com/weirmq/weir/internal/host"
)

const (
	// FirstBytes is the most that Read allocates before anything has arrived. It counts as part of the connection.
	FirstBytes = 4 << 10
	// A buffer doubles up to doubledBytesMax, and then quadruples, because the old and the new one exist side by side.
	doubledBytesMax = 4 << 20
)

// Body describes what Hold.Read reads.
type Body struct {
	Size int
	// OpenEnded means that the body ends at io.EOF, and Size is only the most to read.
	OpenEnded bool
	// Free is up to which size the buffer needs no room, because the caller has counted it elsewhere.
	Free int
	// Credit raises the size of the first buffer, for a peer that has sent as much before. That saves the copies.
	Credit int
	// Wait bounds each wait for memory; 0 leaves that to the scope.
	Wait time.Duration
	// SetDeadline, unless nil, runs whenever the buffer has grown, so that a wait does not count against the peer.
	SetDeadline func()
	// Buffers is nil for the heap.
	Buffers Pool
}

// Pool recycles buffers.
type Pool interface {
	Get(bytes int) []byte
	Put([]byte)
}

// NextSize returns the size that follows a full buffer on the way to total. The sizes are fractions of total, so that
// the last step is never a large copy for a few bytes.
func NextSize(full, total int) int {
	size := total
	for size > FirstBytes {
		smaller := (size + 1) / 2
		if size > doubledBytesMax {
			smaller = (size + 3) / 4
		}
		if smaller <= full {
			break
		}
		size = smaller
	}
	return size
}

// Read reads a body into a buffer that grows as the bytes arrive, and admits each size before it allocates it. The Hold
// must have a Peer. Even with an error Read returns what it has read, and the caller releases the Hold.
func (h *Hold) Read(sc *host.Scope, from io.Reader, body Body) ([]byte, error) {
	var buffer []byte
	h.peer.beginStep()
	for filled := 0; filled < body.Size; {
		if filled == len(buffer) {
			larger, err := h.grow(sc, buffer, &body)
			if err != nil {
				return buffer, err
			}
			buffer = larger
		}
		h.peer.BeginIO()
		n, err := from.Read(buffer[filled:])
		h.peer.EndIO(n)
		filled += n
		if body.OpenEnded && errors.Is(err, io.EOF) {
			return buffer[:filled], nil
		}
		if err != nil && filled < body.Size {
			return buffer[:filled], err
		}
	}
	return buffer, nil
}

// grow returns a larger buffer that begins with the bytes of a full one.
func (h *Hold) grow(sc *host.Scope, full []byte, body *Body) ([]byte, error) {
	size := NextSize(max(len(full), body.Credit), body.Size)
	if size > max(body.Free, FirstBytes) {
		var until host.Time
		if body.Wait > 0 {
			until = h.budget.h.Now().Add(body.Wait)
		}
		total := body.Size
		if body.OpenEnded { // most are far below their limit
			total = size
		}
		if err := h.Resize(sc, until, size, total); err != nil {
			return nil, err
		}
	}
	if body.SetDeadline != nil {
		body.SetDeadline()
	}
	if body.Buffers == nil {
		larger := make([]byte, size)
		copy(larger, full)
		return larger, nil
	}
	if cap(full) >= size {
		// The pool has lent a larger buffer than was asked for. Taking another would make one body hold two of that size,
		// although only one is admitted.
		return full[:size], nil
	}
	larger := body.Buffers.Get(size)
	if copy(larger, full) > 0 {
		body.Buffers.Put(full)
	}
	return larger, nil
}
