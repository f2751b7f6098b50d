package wal

import (
	"fmt"

	"github.com/weirmq/weir/internal/host"
	"github.com/weirmq/weir/internal/probe"
)

// ReadRaw fills dst with the ring's bytes from pos on as they are, right or not: frames, pads and damage alike,
// no checksum is looked at. It is for copies of what recovery could not make sense of. All of it must lie in
// [Trimmed, Durable). It takes the volume's time in bounded chunks. Errors: ErrTrimmed, ErrClosed, host.ErrIO,
// sc.Err(). It works on a dead log too.
//
// Blocks that cannot be read are an error at first, and zero once the copy has met such for unreadAfter: what it
// replaces is trimmed behind it. since is when it met the first, 0 before; it belongs to the copy, however often that
// is begun.
func (l *Log) ReadRaw(sc *host.Scope, pos Position, dst []byte, since *host.Time) error {
	buf, err := l.borrow(sc)
	if err != nil {
		return err
	}
	defer l.giveBack(buf)
	for len(dst) > 0 {
		if err := l.holds(pos, len(dst)); err != nil {
			return err
		}
		from := pos / BlockSize * BlockSize
		skip := int(pos - from)
		span := min(alignUp(skip+len(dst), BlockSize), len(buf))
		unread, err := l.readAround(sc, buf[:span], from)
		if err != nil {
			return err
		}
		if unread != nil {
			if *since == 0 {
				*since = l.h.Now()
			}
			if l.h.Now() < since.Add(unreadAfter) {
				return unread
			}
			probe.Hit(probe.WalCopiedUnreadable)
			l.h.Log().Warn("wal: unreadable region is zero-filled in the copy", "file", l.ring.name,
				"from", uint64(from), "to", uint64(from)+uint64(span), "error", unread)
		}
		if err := l.holds(pos, 0); err != nil {
			return err // its space may have been reused meanwhile
		}
		n := copy(dst, buf[skip:span])
		dst, pos = dst[n:], pos+Position(n)
	}
	return nil
}

// holds reports with an error that n bytes from pos on are not the log's any more, or not yet.
func (l *Log) holds(pos Position, n int) error {
	l.mu.Lock()
	defer l.mu.Unlock()
	switch end := pos + Position(n); {
	case l.closing:
		return ErrClosed
	case pos < l.trim.pos:
		return ErrTrimmed
	case end > l.durable:
		return fmt.Errorf("wal: raw read of %s up to position %d, durable is %d", l.ring.name, end, l.durable)
	}
	return nil
}
