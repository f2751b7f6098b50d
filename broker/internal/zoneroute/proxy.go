package zoneroute

import (
	"bufio"
	"encoding/binary"
	"errors"
	"io"
	"time"

	"github.com/weirmq/weir/broker/internal/access"
	"github.com/weirmq/weir/broker/internal/frontend"
	"github.com/weirmq/weir/broker/internal/stats"
	"github.com/weirmq/weir/broker/internal/zoneroute/tunnel"
	"github.com/weirmq/weir/internal/host"
	"github.com/weirmq/weir/internal/longtimer"
	"github.com/weirmq/weir/internal/zone"
)

const (
	// firstRequestMax is Kafka's default idle timeout. From the first byte on, the target's timeouts apply.
	firstRequestMax = 10 * time.Minute
	// writeStallMax is how long a client may leave a response unread, as on a direct connection.
	writeStallMax = time.Minute
	// readAhead lets one read take a small request.
	readAhead = 1 << 10

	sizeBytes, keyBytes = 4, 2 // the first fields of a Kafka request
	keyProduce          = 0
)

// proxied is a client connection at its entry broker. One task copies requests into the tunnel, and another copies
// responses out of it. The entry never responds to a request or repeats one, and any failure closes the connection, so
// the client sees only what could also happen on a direct connection (rule 99).
//
// mu keeps those tasks from replacing the deadlines that a drain has set, which would let the connection outlast the
// drain.
type proxied struct {
	h        host.Host
	client   *frontend.Conn
	counters *stats.RoutingCounters
	scale    zone.Scale

	mu       host.Mutex // orders what sets deadlines
	draining bool
}

// proxy copies a client's bytes to and from the target. It never responds itself (rule 99).
func (e *entry) proxy(client *frontend.Conn) {
	defer func() { _ = client.Close() }()
	p := &proxied{h: e.r.h, client: client, counters: e.r.Counters, scale: e.r.cfg.Scale}
	p.mu.Init(p.h)
	client.OnDrain(p.drain)
	client.OnSuspend(client.Abort)
	if client.Suspended() || client.Draining() {
		return
	}
	requests := bufio.NewReaderSize(p, readAhead)
	if err := p.awaitFirstByte(requests); err != nil {
		if !errors.Is(err, io.EOF) && !errors.Is(err, host.ErrReset) && client.Scope.Err() == nil && !client.Draining() {
			client.LogLoginFailure(err)
		}
		return
	}
	link := e.awaitLink(client.Scope)
	if link == nil {
		return
	}
	stream := link.Open(client.Peer())
	p.counters.Tunnels.Add(1)
	defer p.counters.Tunnels.Add(-1)
	p.h.Go(client.Scope, "zoneroute.requests", func(sc *host.Scope) {
		if err := p.copyRequests(stream, requests); errors.Is(err, host.ErrTimeout) {
			stream.CloseWrite()              // a drain: the target responds to what it has, and closes
			_ = p.h.Sleep(sc, writeStallMax) // the drain aborts the connection long before
		}
		_ = stream.Close()
	})
	p.copyResponses(stream)
	_ = stream.Close()
}

// Read reads from the client, and counts the bytes.
func (p *proxied) Read(buf []byte) (int, error) {
	n, err := p.client.Conn.Read(buf)
	p.counters.EntryBytesIn.Add(p.load(buf[:n]))
	return n, err
}

// load returns how many bytes data counts as in the traffic counters. That is its length, except in a scaled
// simulation.
func (p *proxied) load(data []byte) int64 {
	if p.scale != nil {
		return int64(p.scale.Load(data))
	}
	return int64(len(data))
}

// awaitFirstByte waits until the client has sent something. That completes any TLS handshake, so the name in the
// client's certificate is known before the tunnel opens.
func (p *proxied) awaitFirstByte(requests *bufio.Reader) error {
	until := longtimer.RouteFirstRequest.Deadline(p.h, firstRequestMax)
	if p.client.Listener.Security.RequiresLogin() {
		until = p.h.Now().Add(access.LoginTimeout)
	}
	p.setDeadlines(until, until)
	_, err := requests.Peek(1)
	p.setDeadlines(0, 0)
	return err
}

func (p *proxied) setDeadlines(read, write host.Time) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if !p.draining {
		p.client.SetDeadlines(read, write)
	}
}

func (p *proxied) drain(until host.Time) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.draining = true
	p.client.SetDeadlines(p.h.Now(), until)
}

func (p *proxied) copyRequests(stream *tunnel.Stream, requests *bufio.Reader) error {
	for {
		size, content, err := peekRequest(requests)
		if err != nil {
			return err
		}
		_, err = stream.Send(requests, size, content)
		if err != nil {
			return err
		}
	}
}

// peekRequest returns the size of the next frame, including its length prefix, and whether it is a Produce request and
// so holds records. Only the target judges whether a frame is valid.
func peekRequest(requests *bufio.Reader) (size int64, _ tunnel.Content, _ error) {
	head, err := requests.Peek(sizeBytes)
	if err != nil {
		return 0, tunnel.Control, err
	}
	size = sizeBytes + int64(binary.BigEndian.Uint32(head))
	if size < sizeBytes+keyBytes { // a SASL token without a Kafka header
		return size, tunnel.Control, nil
	}
	head, err = requests.Peek(sizeBytes + keyBytes)
	if err == nil && binary.BigEndian.Uint16(head[sizeBytes:]) == keyProduce {
		return size, tunnel.Records, nil
	}
	return size, tunnel.Control, err
}

func (p *proxied) copyResponses(stream *tunnel.Stream) {
	for {
		data, err := stream.Next()
		if err != nil {
			return
		}
		p.setDeadlines(0, longtimer.RouteWrite.WriteDeadline(p.h, writeStallMax))
		n, err := p.client.Conn.Write(data)
		p.counters.EntryBytesOut.Add(p.load(data[:n]))
		if err != nil {
			return
		}
	}
}
