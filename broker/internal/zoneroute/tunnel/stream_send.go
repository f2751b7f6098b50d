package tunnel

import (
	"bytes"
	"io"

	"github.com/weirmq/weir/internal/invariant"
)

// Content says how bytes may travel.
type Content bool

// Only Records enter relay objects.
const (
	Control Content = false
	Records Content = true
)

// outgoing is a segment that the receiver has not confirmed.
type outgoing struct {
	segment
	from *Stream
}

// Write implements host.Conn.
func (s *Stream) Write(p []byte) (int, error) {
	n, err := s.Send(bytes.NewReader(p), int64(len(p)), Control)
	return int(n), err
}

// Writev implements host.Conn.
func (s *Stream) Writev(bufs [][]byte) (int64, error) { return s.SendBuffers(bufs, Control) }

// SendBuffers is Writev for any content.
func (s *Stream) SendBuffers(bufs [][]byte, content Content) (int64, error) {
	var size int64
	for _, p := range bufs {
		size += int64(len(p))
	}
	return s.Send(&buffersReader{bufs: bufs}, size, content)
}

// Send writes the next size bytes of r. It reads only what it has credit for, and passes on each read at once, so the
// other end sees a slow client as slow.
func (s *Stream) Send(r io.Reader, size int64, content Content) (sent int64, _ error) {
	for sent < size {
		room, relay, err := s.reserve(size-sent, content)
		if err != nil {
			return sent, err
		}
		for buf := make([]byte, room); len(buf) > 0; {
			n, err := r.Read(buf)
			if n == 0 && err != nil {
				s.unreserve(len(buf))
				return sent, err
			}
			s.enqueue(buf[:n:n], relay)
			buf = buf[n:]
			sent += int64(n)
		}
	}
	return sent, nil
}

// reserve waits until there is credit and memory for at least one of size bytes. It returns how many it has reserved,
// and whether they may travel in a relay object.
func (s *Stream) reserve(size int64, content Content) (room int64, relay bool, _ error) {
	s.m.mu.Lock()
	defer s.m.mu.Unlock()
	for {
		if err := s.check(writeClosed, s.writeBy); err != nil {
			return 0, false, err
		}
		if end := s.sent + size; end > max(s.credit, s.wanted) {
			s.wanted = end
			s.sendStatus()
		}
		limit := s.windowFor(s.unconfirmed)
		room = min(size, segmentBytesMax, s.credit-s.sent, limit-s.unconfirmed)
		if s.peerFlags.has(readClosed) {
			// The bytes are discarded. An error would make the caller drop what the other end wrote before it closed.
			room = min(size, BaseWindow)
		}
		if room > 0 {
			relay = content == Records && s.flags.has(loggedIn)
			if relay && (s.peerFlags.has(scarce) || isScarce(limit, s.unconfirmed+size)) {
				relay, s.link.scarceAt = false, s.m.h.Now()
			}
			s.hold(room)
			return room, relay, nil
		}
		_ = s.writable.Wait(nil, s.writeBy) // the deadline may have moved meanwhile
	}
}

func (s *Stream) unreserve(size int) {
	s.m.mu.Lock()
	defer s.m.mu.Unlock()
	s.hold(-int64(size))
}

// hold counts unconfirmed bytes or, if negative, frees them.
func (s *Stream) hold(size int64) {
	s.unconfirmed += size
	invariant.Check(s.unconfirmed >= 0, invariant.Contract, "a tunnel frees a segment twice")
	s.link.unconfirmed += size
	s.m.memory.add(size)
	if size < 0 {
		s.writable.Broadcast()
		s.m.progress.Broadcast()
	}
}

// enqueue sends reserved bytes.
func (s *Stream) enqueue(data []byte, relay bool) {
	s.m.mu.Lock()
	defer s.m.mu.Unlock()
	if len(data) == 0 || s.flags.has(writeClosed) || s.peerFlags.has(readClosed) || s.link.err != nil {
		s.hold(-int64(len(data)))
		return
	}
	out := outgoing{segment{stream: s.id, offset: s.sent, data: data}, s}
	s.sent += int64(len(data))
	if relay && s.m.relay.pays(len(data)) && s.link.breaker.err == nil && !s.link.hurried {
		s.m.relay.add(s.link, out)
	} else {
		s.link.sendDirectly(out)
	}
}

func release(segments []outgoing) {
	for _, out := range segments {
		out.from.hold(-int64(len(out.data)))
	}
}

func messageOf(link linkID, segments []outgoing) (m message, dataBytes int64) {
	m.link = link
	for _, out := range segments {
		m.segments = append(m.segments, out.segment)
		dataBytes += int64(len(out.data))
	}
	return m, dataBytes
}

// buffersReader fills each read from as many buffers as it takes, so that a response makes few segments.
type buffersReader struct {
	bufs [][]byte
	at   int // in the first
}

func (r *buffersReader) Read(p []byte) (n int, _ error) {
	if len(r.bufs) == 0 {
		return 0, io.EOF
	}
	for n < len(p) && len(r.bufs) > 0 {
		copied := copy(p[n:], r.bufs[0][r.at:])
		n += copied
		r.at += copied
		if r.at == len(r.bufs[0]) {
			r.bufs, r.at = r.bufs[1:], 0
		}
	}
	return n, nil
}
