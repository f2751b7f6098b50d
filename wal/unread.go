package wal

import (
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/weirmq/weir/internal/backoff"
	"github.com/weirmq/weir/internal/host"
	"github.com/weirmq/weir/internal/probe"
)

const (
	// unreadAfter is how long a start waits for blocks that cannot be read, all together, before it believes that they
	// never will be.
	unreadAfter = 30 * time.Second
	// unreadPause is the longest pause between two tries.
	unreadPause = 500 * time.Millisecond
)

// patience waits for a volume that fails to read. What cannot be read is lost for good once it is called so: a volume
// that is away for a moment must not be taken for a bad one.
type patience struct {
	h     host.Host
	sc    *host.Scope
	until host.Time // 0 = nothing has failed yet
	pause backoff.Exponential
}

// again waits a little and reports whether it is worth another try. An error ends the start: its scope has ended.
func (p *patience) again() (bool, error) {
	now := p.h.Now()
	if p.until == 0 {
		p.until, p.pause = now.Add(unreadAfter), backoff.Exponential{Min: 10 * time.Millisecond, Max: unreadPause}
	}
	if now >= p.until {
		return false, nil
	}
	return true, p.pause.Wait(p.sc, p.h)
}

// fetch fills p from pos. Blocks that cannot be read are zero, and in s.unread.
func (s *scanner) fetch(p []byte, pos Position) error {
	err := s.ring.read(p, pos)
	if !errors.Is(err, host.ErrIO) {
		return err
	}
	for at := 0; at < len(p); at += BlockSize {
		if err := s.fetchBlock(p[at:at+BlockSize], pos+Position(at)); err != nil {
			return err
		}
	}
	return nil
}

func (s *scanner) fetchBlock(b []byte, pos Position) error {
	for {
		err := s.ring.read(b, pos)
		if err == nil {
			delete(s.unread, pos)
			return nil
		}
		if !errors.Is(err, host.ErrIO) {
			return err
		}
		if s.unread[pos] {
			clear(b)
			return nil
		}
		if more, e := s.patience.again(); e != nil {
			return e
		} else if more {
			continue
		}
		if !s.ring.alive(b) {
			return err
		}
		probe.Hit(probe.WalBlockUnreadable)
		if s.unread == nil {
			s.unread = map[Position]bool{}
		}
		s.unread[pos] = true
		s.rec.Warnings = append(s.rec.Warnings, fmt.Sprintf("%s: the block at position %d, byte %d of the file, cannot "+
			"be read", s.ring.name, pos, s.ring.offset(pos)))
	}
}

// alive reports whether a superblock can be read into b: then it is not the volume that fails.
func (r *ring) alive(b []byte) bool {
	for slot := range 2 {
		if _, err := r.r.ReadAt(b, slotOffset(slot, fileSize(r.capacity))); err == nil {
			return true
		}
	}
	return false
}

// explainRead adds ErrUnavailable to the error of a read if the whole volume fails. It overwrites block.
func (r *ring) explainRead(err error, block []byte) error {
	if errors.Is(err, host.ErrIO) && !r.alive(block) {
		return fmt.Errorf("%w: %w", ErrUnavailable, err)
	}
	return err
}

// hidden reports whether a block from pos up to pos+n cannot be read.
func (s *scanner) hidden(pos Position, n int) bool {
	if len(s.unread) == 0 {
		return false
	}
	for at := pos / BlockSize * BlockSize; at < pos+Position(n); at += BlockSize {
		if s.unread[at] {
			return true
		}
	}
	return false
}

// healed reports whether h, whose chain is not that of the frame before it, follows an earlier one: what lies between
// could not be read when a later run went on behind it, and now it can.
func (s *scanner) healed(h *header) bool {
	return h.epoch > s.epoch && (slices.Contains(s.parted, h.chain) ||
		slices.ContainsFunc(s.marks, func(m mark) bool { return m.chain == h.chain }))
}

// readSearching reads for a search. A block that stays unreadable is zero: if it hides a frame, nobody will ever see
// that frame. An error is one of the whole volume, or of the scope.
func (l *Log) readSearching(sc *host.Scope, buf []byte, pos Position) (readable bool, err error) {
	unread, err := l.readAround(sc, buf, pos)
	if unread != nil {
		probe.Hit(probe.WalPassedUnreadable)
		l.h.Log().Warn("wal: unreadable region ahead of the write position", "file", l.ring.name, "from", uint64(pos),
			"error", unread)
	}
	return unread == nil, err
}

// readAround fills buf from pos with what can be read. Blocks that stay unreadable are zero, and unread says why. An
// error is one of the whole volume, or of the scope.
func (l *Log) readAround(sc *host.Scope, buf []byte, pos Position) (unread, err error) {
	err = l.readPatiently(sc, buf, pos)
	if !errors.Is(err, host.ErrIO) {
		return nil, err
	}
	for at := 0; at < len(buf); at += BlockSize {
		b := buf[at : at+BlockSize]
		e := l.ring.read(b, pos+Position(at))
		if e == nil {
			continue
		}
		if !errors.Is(e, host.ErrIO) || !l.ring.alive(b) {
			return nil, err
		}
		clear(b)
		unread = e
	}
	return unread, nil
}
