package tunnel

import (
	"errors"
	"io"

	"github.com/weirmq/weir/internal/host"
)

// ErrDrained ends the reads of a stream whose other end sends nothing more, but still waits for responses.
var ErrDrained = errors.New("tunnel: the entry broker has stopped reading")

// Stream is one end of a tunneled connection. It implements host.Conn.
//
// Its bytes travel in segments by two paths, directly and through relay objects, and so may arrive out of order or
// twice. The receiving window puts them back in order, so the reader sees a prefix of what was written (rule 99). The
// sender never exceeds the credit that the receiver has granted, so a client that stops reading blocks only its own
// stream (rule 103).
//
// One task may read and one may write at a time. Mux.mu guards every field except unread.
type Stream struct {
	m      *Mux
	link   *Link
	id     uint64
	client host.Peer
	unread []byte // reader only: the rest of the latest segment

	readable, writable host.Cond
	onReset            func()
	readBy, writeBy    host.Time
	flags, peerFlags   statusFlags
	opening            bool // the next status opens the stream at the target
	statusDue          bool // the stream is in link.changed

	in        window
	reserved  int64 // the memory counted for in
	announced int64 // the credit in the latest status

	sent, wanted, credit int64 // offsets: bytes are queued up to sent, ready up to wanted, and allowed up to credit
	unconfirmed          int64 // bytes that are reserved or sent, and that the other end has not confirmed
}

// Peer returns the client.
func (s *Stream) Peer() host.Peer { return s.client }

// SetDeadlines implements host.Conn.
func (s *Stream) SetDeadlines(read, write host.Time) {
	s.m.mu.Lock()
	defer s.m.mu.Unlock()
	s.readBy, s.writeBy = read, write
	s.wake()
}

// LoggedIn lets the client use relay objects, and memory beyond BaseWindow. The target calls it.
func (s *Stream) LoggedIn() {
	s.m.mu.Lock()
	defer s.m.mu.Unlock()
	s.flags |= loggedIn
	s.grant()
	s.sendStatus()
}

// OnReset sets what to call when the link ends before the stream is closed. The function must neither block nor use the
// stream. It stops the work on requests that were already read (rule 101).
func (s *Stream) OnReset(cancel func()) {
	s.m.mu.Lock()
	defer s.m.mu.Unlock()
	s.onReset = cancel
}

// Err returns why bytes that were already read must not be acted on any more, or nil.
func (s *Stream) Err() error {
	s.m.mu.Lock()
	defer s.m.mu.Unlock()
	return s.check(readClosed, 0)
}

// Read implements host.Conn.
func (s *Stream) Read(p []byte) (int, error) {
	if err := s.awaitSegment(); err != nil {
		return 0, err
	}
	n := copy(p, s.unread)
	s.unread = s.unread[n:]
	return n, nil
}

// Next is Read without a copy. The returned bytes count against the stream's window until the next call.
func (s *Stream) Next() ([]byte, error) {
	if err := s.awaitSegment(); err != nil {
		return nil, err
	}
	data := s.unread
	s.unread = nil
	return data, nil
}

func (s *Stream) awaitSegment() error {
	s.m.mu.Lock()
	defer s.m.mu.Unlock()
	for {
		if err := s.check(readClosed, s.readBy); err != nil {
			return err
		}
		if len(s.unread) == 0 {
			s.unread = s.in.take()
			s.grant()
		}
		complete := s.peerFlags.has(writeClosed) && s.in.taken == s.in.wanted
		switch {
		case len(s.unread) > 0:
			return nil
		case complete && s.peerFlags.has(readClosed):
			return io.EOF
		case complete:
			return ErrDrained
		}
		_ = s.readable.Wait(nil, s.readBy) // the deadline may have moved meanwhile
	}
}

// check returns why one half of the stream cannot be used now.
func (s *Stream) check(closed statusFlags, deadline host.Time) error {
	switch {
	case s.flags.has(closed):
		return host.ErrClosed
	case !s.link.alive():
		return host.ErrReset
	case deadline != 0 && s.m.h.Now() >= deadline:
		return host.ErrTimeout
	}
	return nil
}

// CloseWrite makes the other end read ErrDrained after what was written.
func (s *Stream) CloseWrite() {
	s.m.mu.Lock()
	defer s.m.mu.Unlock()
	s.close(writeClosed)
}

// Close implements host.Conn. What was written is still delivered.
func (s *Stream) Close() error {
	s.m.mu.Lock()
	defer s.m.mu.Unlock()
	s.close(writeClosed | readClosed)
	s.detach()
	return nil
}

func (s *Stream) close(halves statusFlags) {
	if s.flags&halves != halves {
		s.flags |= halves
		s.wanted = s.sent
		s.sendStatus()
		s.wake()
	}
}

// detach frees the receiving half, and makes the link ignore what arrives for it.
func (s *Stream) detach() {
	delete(s.link.streams, s.id)
	s.m.memory.add(-s.reserved)
	s.reserved, s.in.waiting = 0, nil
	s.m.progress.Broadcast()
}

func (s *Stream) wake() {
	s.readable.Broadcast()
	s.writable.Broadcast()
}

// windowFor returns the size to which a window of this stream may grow, given that it holds held bytes now.
func (s *Stream) windowFor(held int64) int64 {
	if !s.flags.has(loggedIn) {
		return BaseWindow
	}
	return s.m.memory.windowFor(held)
}

// grant raises the credit, which is the offset up to which the other end may send. It sends a status just for that only
// if the sender is waiting for credit, and the new credit covers all that it wants or adds half a BaseWindow.
func (s *Stream) grant() {
	if s.link.streams[s.id] == nil {
		return
	}
	size := s.windowFor(s.reserved)
	s.in.grant(size)
	s.m.memory.add(s.in.reserved() - s.reserved)
	s.reserved = s.in.reserved()
	s.flags &^= scarce
	if s.flags.has(loggedIn) && isScarce(size, s.in.wanted-s.in.consumed) {
		s.flags |= scarce
	}
	if s.in.wanted > s.announced && s.in.credit >= min(s.in.wanted, s.announced+BaseWindow/2) {
		s.sendStatus()
	}
}

// sendStatus schedules the stream's credit and flags for the link's next batch. Mux.mu is held.
func (s *Stream) sendStatus() {
	if !s.statusDue && s.link.err == nil {
		s.statusDue = true
		s.link.changed = append(s.link.changed, s)
		s.link.work.Signal()
	}
}

func (s *Stream) takeStatus() status {
	st := status{stream: s.id, credit: s.in.credit, wanted: s.wanted, flags: s.flags}
	if s.opening {
		st.client = &s.client
	}
	s.opening, s.statusDue = false, false
	s.announced = st.credit
	return st
}

func (s *Stream) applyStatus(st status) {
	s.credit = max(s.credit, st.credit)
	if st.flags.has(writeClosed) {
		s.in.wanted = st.wanted
	} else if !s.peerFlags.has(writeClosed) {
		s.in.wanted = max(s.in.wanted, st.wanted)
	}
	// scarce follows the latest status. The other flags stay set once they are set.
	s.peerFlags = s.peerFlags&^scarce | st.flags
	if s.link.isEntry() {
		s.flags |= st.flags & loggedIn
	}
	s.grant()
	s.wake()
}
