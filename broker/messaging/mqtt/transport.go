package mqtt

import (
	"fmt"
	"io"
	"slices"
	"time"

	"github.com/weirmq/weir/broker/messaging/mqtt/mqttproto"
	"github.com/weirmq/weir/internal/host"
	"github.com/weirmq/weir/internal/httpwire"
)

const (
	// A read buffer has readBufferMin bytes until a read fills it, so that idle devices cost little.
	readBufferMin = 256
	readBufferMax = 4 << 10
	// deadlineSlack is added to the keep-alive deadline, so that a busy connection need not move it for each packet.
	deadlineSlack = 100 * time.Millisecond
)

// transport is the bytes of a connection, inside WebSocket frames if it began with an HTTP request. The reading task
// reads, and one task at a time writes.
type transport struct {
	c         *conn
	packets   mqttproto.Source // the transport itself, or the frames in it
	webSocket bool

	buffer, unread []byte
	credit         int           // the length of the latest large packet; see transfer.Body
	filled         bool          // the latest read filled the buffer
	patience       time.Duration // how long the client may be silent; 0 = for ever
	limit          host.Time     // by when the current packet must have arrived; 0 = none
	deadline       host.Time     // as last set
}

// open finds out which transport the client uses.
func (t *transport) open() error {
	t.packets = t
	if err := t.fill(); err != nil || !mqttproto.IsHTTP(t.unread[0]) {
		return err
	}
	response, err := mqttproto.Upgrade(t, t.refuseWebPages)
	if response != nil {
		t.c.setWriteDeadline(t.limit)
		_, _ = t.c.Write(response) // the next read fails too
		t.c.setWriteDeadline(0)
	}
	if err != nil {
		return err
	}
	t.webSocket = true
	t.packets = &mqttproto.FrameReader{From: t, Ping: t.c.out.pong}
	return nil
}

// refuseWebPages refuses the handshake of a page whose site is not allowed. A page cannot borrow an MQTT login from its
// browser, so a listener with logins serves any site unless the operator has listed some.
func (t *transport) refuseWebPages(header httpwire.Header) error {
	guard := t.c.Listener.WebGuard()
	guard.Origins = t.c.s.deps.Origins
	if !t.c.Listener.Security.RequiresLogin() {
		if err := guard.CheckHost(header.Get("Host")); err != nil {
			return err
		}
	} else if len(guard.Origins) == 0 {
		return nil
	}
	if err := guard.CheckSite(header.Get("Host"), header); err != nil {
		return fmt.Errorf("%w; to allow %.100q, add it to --mqtt-allowed-origins", err, header.Get("Origin"))
	}
	return nil
}

// receive reads from the socket within the keep-alive interval and the limit.
func (t *transport) receive(p []byte) (int, error) {
	deadline := t.limit
	if t.patience > 0 {
		silentAt := t.c.s.h.Now().Add(t.patience)
		// Keep the current deadline while it lies within deadlineSlack after silentAt.
		if t.deadline < silentAt {
			silentAt = silentAt.Add(deadlineSlack)
		} else {
			silentAt = min(t.deadline, silentAt.Add(deadlineSlack))
		}
		if deadline == 0 || silentAt < deadline {
			deadline = silentAt
		}
	}
	if deadline != t.deadline {
		t.deadline = deadline
		t.c.setReadDeadline(deadline)
	}
	return t.c.Read(p)
}

func (t *transport) fill() error {
	switch {
	case t.buffer == nil:
		t.buffer = make([]byte, readBufferMin)
	case t.filled && len(t.buffer) < readBufferMax:
		t.buffer = make([]byte, readBufferMax)
	}
	for len(t.unread) == 0 {
		n, err := t.receive(t.buffer)
		if n == 0 && err != nil {
			return err
		}
		t.unread, t.filled = t.buffer[:n], n == len(t.buffer)
	}
	return nil
}

// ReadByte implements io.ByteReader.
func (t *transport) ReadByte() (byte, error) {
	if len(t.unread) == 0 {
		if err := t.fill(); err != nil {
			return 0, err
		}
	}
	b := t.unread[0]
	t.unread = t.unread[1:]
	return b, nil
}

// Read implements io.Reader.
func (t *transport) Read(p []byte) (int, error) {
	if len(t.unread) == 0 {
		if len(p) >= readBufferMax {
			return t.receive(p)
		}
		if err := t.fill(); err != nil {
			return 0, err
		}
	}
	n := copy(p, t.unread)
	t.unread = t.unread[n:]
	return n, nil
}

func (t *transport) readBody(length int) ([]byte, error) {
	body := make([]byte, length)
	_, err := io.ReadFull(t.packets, body)
	return body, err
}

// write sends packets, the last of which continues in payload.
func (t *transport) write(packets, payload []byte) (err error) {
	switch {
	case len(packets) == 0:
	case t.webSocket:
		err = t.writeFrame(mqttproto.OpBinary, packets, payload)
	case len(payload) == 0:
		_, err = t.c.Write(packets)
	default:
		_, err = t.c.Writev([][]byte{packets, payload})
	}
	return err
}

func (t *transport) writeFrame(op mqttproto.Opcode, first, second []byte) error {
	parts := [][]byte{mqttproto.AppendFrameHead(nil, op, len(first)+len(second)), first, second}
	_, err := t.c.Writev(slices.DeleteFunc(parts, func(part []byte) bool { return len(part) == 0 }))
	return err
}

// writeLast sends the last packet, which may be empty, and ends the WebSocket.
func (t *transport) writeLast(packet []byte) {
	if t.write(packet, nil) == nil && t.webSocket {
		normalClosure := []byte{1000 >> 8, 1000 & 0xff}
		_ = t.writeFrame(mqttproto.OpClose, normalClosure, nil) // the socket is closed next
	}
}

// discard reads until the client closes or a time passes. Closing with unread input resets the connection, and a client
// that is still sending would then never read why.
func (t *transport) discard(until host.Time) {
	t.c.SetDeadlines(until, until)
	buffer := make([]byte, readBufferMax)
	for {
		if _, err := t.c.Read(buffer); err != nil {
			return
		}
	}
}
