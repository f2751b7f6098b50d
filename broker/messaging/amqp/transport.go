package amqp

import (
	"encoding/binary"
	"slices"
	"time"

	wire "github.com/weirmq/weir/broker/messaging/amqpwire"
	"github.com/weirmq/weir/internal/host"
	"github.com/weirmq/weir/internal/longtimer"
	"github.com/weirmq/weir/internal/transfer"
)

const (
	// The read buffer grows from readBytesMin to readBytesMax while reads fill it, and beyond for a larger frame.
	readBytesMin = 1 << 10
	readBytesMax = 64 << 10
	// outputBytesMax is how many bytes may wait to be written before consumers pause. Reading pauses only when replies
	// alone reach that size, because a client may publish before it reads its deliveries.
	outputBytesMax = 1 << 20
	// stallTimeout is how long a client may send nothing while it leaves a write of at most writeBytesMax unread.
	stallTimeout  = 2 * time.Minute
	writeBytesMax = 256 << 10
	// bufferIdle is for how long a connection keeps its write buffers.
	bufferIdle = time.Second
)

var (
	errSilent       = wire.Errorf(wire.ConnectionForced, "missed heartbeats from the client")
	errStalled      = wire.Errorf(wire.ConnectionForced, "the client does not read what it is sent")
	errLoginExpired = wire.Errorf(wire.AccessRefused, "the token has expired; connect with a new one")
)

// input reads frames. It belongs to the reading task.
type input struct {
	c              *conn
	buffer, unread []byte
	filled         bool      // the latest read filled the buffer
	limit          host.Time // by when the handshake must be over; 0 after it
	// synced says that bus.Routes.Sync has run, with syncErr, since the latest bytes arrived.
	synced  bool
	syncErr error

	sender *transfer.Peer
	// login holds the buffer until the handshake is over, and is nil afterwards. If the buffers of strangers counted in
	// the client memory, they could fill it, and the users of every protocol would be refused.
	login *transfer.Hold
	// bodies holds the large messages that are arriving. All channels share it: their frames may alternate, so with a hold
	// each, one could wait for the memory of another whose next frame lies behind its own.
	bodies *transfer.Hold
}

// peek returns the next n bytes.
func (in *input) peek(n int) ([]byte, error) {
	for len(in.unread) < n {
		if err := in.makeRoom(n); err != nil {
			return nil, err
		}
		deadline := in.limit
		if deadline == 0 && in.c.heartbeat > 0 {
			deadline = in.c.s.h.Now().Add(2 * in.c.heartbeat)
		}
		in.c.setReadDeadline(deadline)
		in.sender.BeginIO()
		got, err := in.c.Read(in.buffer[len(in.unread):])
		in.sender.EndIO(got)
		if got == 0 && err != nil {
			return nil, err
		}
		in.unread = in.buffer[:len(in.unread)+got]
		in.filled, in.synced = len(in.unread) == len(in.buffer), false
	}
	return in.unread[:n], nil
}

// makeRoom moves the unread bytes to the start of the buffer, which grows towards n bytes as they fill it.
func (in *input) makeRoom(n int) error {
	size := max(transfer.NextSize(len(in.unread), n), len(in.buffer), readBytesMin)
	// A larger buffer for a busy connection only saves reads, so it grows only while half of the memory stays free.
	busy := in.filled && in.login == nil
	if busy && size < readBytesMax && in.c.state.FitsLeaving(2, readBytesMax) {
		size = min(4*size, readBytesMax)
	}
	if size > len(in.buffer) {
		if err := in.admit(size); err != nil {
			return err
		}
		in.buffer = make([]byte, size)
	}
	in.unread = in.buffer[:copy(in.buffer, in.unread)]
	return nil
}

// admit takes the memory for a larger buffer.
func (in *input) admit(size int) error {
	switch {
	case in.login == nil:
		return in.c.reserve(size - len(in.buffer))
	case size <= transfer.FirstBytes:
		return nil
	case in.login.Resize(in.c.Scope, in.limit, size, size) != nil:
		return wire.Errorf(wire.ResourceError, "the broker's memory for logins is in use; connect again")
	}
	return nil
}

// next returns a frame that is valid until the next call.
func (in *input) next() (wire.Frame, error) {
	prefix, err := in.peek(wire.PrefixBytes)
	if err != nil {
		return wire.Frame{}, err
	}
	size := wire.FrameSize(prefix)
	if size > int64(in.c.frameMax+wire.FrameOverhead) { // some clients do not count the overhead, which RabbitMQ allows
		return wire.Frame{}, wire.Errorf(wire.FrameError, "the frame has %d bytes, and the limit is %d", size, in.c.frameMax)
	}
	p, err := in.peek(int(size))
	if err != nil {
		return wire.Frame{}, err
	}
	in.unread = in.unread[size:]
	return wire.DecodeFrame(p)
}

// hasNext reports whether the next frame has begun to arrive, and is a certain method.
func (in *input) hasNext(id wire.MethodID) bool {
	const idBytes = 4
	return len(in.unread) >= wire.PrefixBytes+idBytes && in.unread[0] == wire.FrameMethod &&
		wire.MethodID(binary.BigEndian.Uint32(in.unread[wire.PrefixBytes:])) == id
}

// skipAck consumes the next frame if all of it has arrived, and it acknowledges exactly one given delivery.
func (in *input) skipAck(channel uint16, tag uint64) bool {
	if !in.hasNext(wire.BasicAck) {
		return false
	}
	size := wire.FrameSize(in.unread)
	if size > int64(len(in.unread)) {
		return false
	}
	var m wire.Method
	f, err := wire.DecodeFrame(in.unread[:size])
	if err != nil || f.Channel != channel || m.Decode(f.Payload) != nil || m.Tag != tag || m.Multiple {
		return false
	}
	in.unread = in.unread[size:]
	return true
}

// awaitCloseOK reads until the client agrees to close, or a time passes. Closing with unread input resets the
// connection, and a client that is still sending would then never read why.
func (in *input) awaitCloseOK(until host.Time) {
	in.limit = until
	in.c.SetDeadlines(until, until)
	for {
		f, err := in.next()
		if err != nil {
			break
		}
		var m wire.Method
		if f.Type == wire.FrameMethod && m.Decode(f.Payload) == nil && m.ID == wire.ConnectionCloseOK {
			return
		}
	}
	in.discard(until) // after a bad frame, the rest cannot be parsed
}

// discard reads until the client hangs up, or a time passes.
func (in *input) discard(until host.Time) {
	in.c.SetDeadlines(until, until)
	for len(in.buffer) > 0 {
		if _, err := in.c.Read(in.buffer); err != nil {
			return
		}
	}
}

// output is the frames that wait to be written to a connection. Any task appends to frames under c.mu without blocking.
// The writing task swaps that buffer for an empty one, and writes it without the mutex.
//
// Appending never fails, so the producers limit themselves: consumers have no credit while outputBytesMax is queued,
// and reading pauses at as many bytes of replies. That bounds the memory of a client that does not read. After seal,
// further frames are dropped, so nothing follows connection.close or connection.close-ok.
type output struct {
	c          *conn
	wake       host.Cond // of the writing task
	frames     []byte
	replies    int             // bytes in frames that are not deliveries
	confirming []*channel      // those with outcomes to report
	muted      map[uint16]bool // channels that have timed out, whose method in progress must not reply
	charged    int             // bytes of buffers that are charged to conn.deliveries
	sealed     bool            // the last frame is queued
	ended      bool            // the writing task has ended

	receiver *transfer.Peer
	// large counts the large messages that were queued although the client memory was full, until they are written. That
	// keeps the leaders of queues from reading more of them. largeQueued is the part that is still in frames.
	large       *transfer.Hold
	largeQueued int
}

// send queues a method.
func (out *output) send(channel uint16, m *wire.Method) {
	if out.muted[channel] {
		return
	}
	before := len(out.frames)
	out.queue(m.Append(out.frames, channel))
	out.replies += len(out.frames) - before
}

// sendContent queues a method with its message.
func (out *output) sendContent(channel uint16, m *wire.Method, p *wire.Properties, body []byte) {
	if out.muted[channel] {
		return
	}
	before := len(out.frames)
	out.queue(wire.AppendContent(m.Append(out.frames, channel), channel, p, body, out.c.frameMax))
	if isLarge(len(body)) && !out.sealed && out.c.crowded() {
		out.largeQueued += len(body)
		out.large.Force(out.large.Bytes() + len(body))
	}
	if m.ID != wire.BasicDeliver {
		out.replies += len(out.frames) - before
	}
}

// queue installs frames, which is out.frames with further frames appended, and wakes the writing task. After seal it
// drops them.
func (out *output) queue(frames []byte) {
	if !out.sealed {
		out.charge(cap(frames) - cap(out.frames))
		out.frames = frames
		out.wake.Signal()
	}
}

func (out *output) charge(bytes int) {
	if bytes != 0 {
		out.charged += bytes
		out.c.deliveries.Add(int64(bytes))
	}
}

// seal ends the output: the writing task writes what is queued, and later frames are dropped.
func (out *output) seal() {
	out.sealed = true
	out.wake.Signal()
}

// run is the writing task.
func (out *output) run(sc *host.Scope) {
	c := out.c
	var frames []byte
	for {
		frames = out.swap(sc, frames[:0])
		if len(frames) == 0 {
			break
		}
		if err := out.write(frames); err != nil {
			c.writeFailed(err)
			break
		}
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	out.frames, out.replies, out.sealed, out.ended = nil, 0, true, true
	out.charge(-out.charged)
	out.large.Release()
	c.changed.Broadcast()
}

func (out *output) write(frames []byte) error {
	c := out.c
	for part := range slices.Chunk(frames, writeBytesMax) {
		if longtimer.AMQPWrite.InjectExpiry(c.s.h) {
			return host.ErrTimeout
		}
		c.locked(c.extendWriteDeadline)
		out.receiver.BeginIO()
		n, err := c.Write(part)
		out.receiver.EndIO(n)
		if err != nil {
			return err
		}
	}
	return nil
}

// swap waits for frames, and returns them in exchange for the empty buffer spare. It returns none when the output has
// ended. While it waits, it also queues confirms and heartbeats, ends a connection whose token has expired, and frees
// idle buffers.
func (out *output) swap(sc *host.Scope, spare []byte) []byte {
	c := out.c
	c.mu.Lock()
	defer c.mu.Unlock()
	out.large.Force(out.largeQueued)
	if isLarge(cap(spare)) && c.crowded() {
		out.charge(-cap(spare))
		spare = nil
	}
	wroteAt := c.s.h.Now()
	for sc.Err() == nil {
		now := c.s.h.Now()
		out.reportOutcomes()
		if c.loginUntil != 0 && now >= c.loginUntil {
			c.loginUntil = 0
			c.endLocked(errLoginExpired)
		}
		if c.heartbeat > 0 && len(out.frames) == 0 && now.Sub(wroteAt) >= c.heartbeat/2 {
			out.queue(wire.Frame{Type: wire.FrameHeartbeat}.Append(out.frames))
		}
		if len(out.frames) > 0 || out.sealed {
			frames := out.frames
			out.frames, out.replies = spare, 0
			out.largeQueued = 0
			c.starved.wake()
			c.changed.Broadcast()
			return frames
		}
		if now.Sub(wroteAt) >= bufferIdle {
			out.charge(-out.charged)
			out.frames, spare = nil, nil
		}
		_ = out.wake.Wait(sc, out.nextChore(wroteAt)) // the loop tests every reason
	}
	return nil
}

// nextChore returns when the idle writing task must next wake for one of swap's timed duties, or 0 for never.
func (out *output) nextChore(wroteAt host.Time) host.Time {
	at := out.c.loginUntil
	if out.charged > 0 {
		at = earlier(at, wroteAt.Add(bufferIdle))
	}
	if out.c.heartbeat > 0 {
		at = earlier(at, wroteAt.Add(out.c.heartbeat/2))
	}
	return at
}

// earlier returns the earlier of two times. An a of 0 means never.
func earlier(a, b host.Time) host.Time {
	if a == 0 {
		return b
	}
	return min(a, b)
}

// reportOutcomes queues the confirms of all channels that have any. It is called as late as possible, so that one
// confirm covers many messages.
func (out *output) reportOutcomes() {
	for _, ch := range out.confirming {
		ch.reportOutcomes()
		ch.listed = false
	}
	clear(out.confirming)
	out.confirming = out.confirming[:0]
}
