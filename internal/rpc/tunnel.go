package rpc

import (
	"encoding/binary"
	"errors"
	"fmt"
	"io"

	"github.com/weirmq/weir/internal/host"
)

// tunnelShare limits tunnels to a quarter of a Server's connections, so that they never crowd out heartbeats.
const tunnelShare = 4

// addrBytesMax holds the longest DNS name and a port.
const addrBytesMax = 512

var errNoRelay = errors.New("rpc: the node does not relay this connection")

// path is a way to a peer.
type path struct {
	addr  string
	relay string // "" for the direct path
	hops  uint8  // the most relays that the connection may pass
}

// dial returns a connection that is ready for the peer's handshake, and the ID of the relay if the path has one. sc
// must have a deadline.
func (p path) dial(sc *host.Scope, h host.Host, self Identity) (_ host.Conn, relayNode int32, _ error) {
	if p.relay == "" {
		nc, err := h.Network().Dial(sc, p.addr)
		return nc, 0, err
	}
	nc, err := h.Network().Dial(sc, p.relay)
	if err != nil {
		return nil, 0, fmt.Errorf("dial relay %s: %w", p.relay, err)
	}
	mine := newHello(self, Urgent)
	mine.hops = p.hops
	theirs, err := newWire(h, nc).exchangeHellos(mine, sc.Until())
	if err == nil && theirs.hops != p.hops { // an older release ignores the field
		err = errNoRelay
	}
	if err == nil {
		// Name the peer: the length of its address in two bytes, and then the address.
		_, err = nc.Write(append(binary.LittleEndian.AppendUint16(nil, uint16(len(p.addr))), p.addr...))
	}
	if err != nil {
		_ = nc.Close() // err tells more
		return nil, 0, fmt.Errorf("open a tunnel through %s: %w", p.relay, err)
	}
	return nc, theirs.Node, nil
}

// admitTunnel reports whether the Server relays a connection that begins with this hello. If so, the caller must
// release one unit of s.tunnels.
func (s *Server) admitTunnel(theirs *hello) bool {
	return s.cfg.Router != nil && theirs.hops > 0 && theirs.hops <= hopsMax && theirs.Cluster == s.cfg.Cluster &&
		s.tunnels.TryAcquire(1)
}

// relay connects a dialler to the peer that it names, and copies bytes until either end closes.
func (c *conn) relay() error {
	router := c.s.cfg.Router
	addr, theirs, err := readTunnelRequest(c.w)
	if errors.Is(err, io.ErrUnexpectedEOF) {
		return nil // the dialler gave up a probe, because another path responded first
	}
	if err != nil {
		return fmt.Errorf("read the request for a tunnel: %w", err)
	}
	if !router.cfg.Member(addr) {
		return nil // the dialler sees a failed probe; it may know of a node that this one has forgotten
	}
	theirs.relayed, theirs.relay = true, c.s.cfg.Node
	p := router.pathTo(addr, c.hops-1)
	peer, response, err := c.passOn(p, &theirs)
	if err != nil {
		router.suspect(p)
		return nil
	}
	router.connected(p)
	g := host.NewGroup(c.s.h, c.sc)
	g.Go("rpc.relay", func(*host.Scope) error { return copyBytes(peer, c.w) })
	g.Go("rpc.relay", func(*host.Scope) error {
		if err := c.w.sendHello(&response, c.s.h.Now().Add(helloWithin)); err != nil {
			return err
		}
		return copyBytes(c.w, peer)
	})
	var never host.Future[struct{}]
	never.Init(c.s.h)
	_, _ = never.Wait(g.Scope(), 0) // until a copy fails or the Server stops
	_ = peer.nc.Close()             // only closing ends the copies, which do not watch their scope
	_ = c.nc.Close()
	_ = g.Wait() // the two ends report why a connection ended
	return nil
}

// MixedNetwork is a host.Network that may accept both authenticated connections and others. A network that wraps
// one must implement it too.
type MixedNetwork interface {
	// Onward returns the network with which to relay a connection that came from the given peer. Its connections have the
	// same protection as the incoming one.
	Onward(from host.Peer) host.Network
}

// passOn sends a dialler's hello along a path, and returns the connection with the peer's hello.
func (c *conn) passOn(p path, theirs *hello) (_ *wire, response hello, _ error) {
	h := c.s.h
	if network, ok := h.Network().(MixedNetwork); ok {
		h = host.WithNetwork(h, network.Onward(c.nc.Peer()))
	}
	sc, cancel := c.sc.Child(h.Now().Add(probeWithin))
	defer cancel()
	nc, _, err := p.dial(sc, h, c.s.cfg.Identity)
	if err != nil {
		return nil, response, err
	}
	w := newWire(h, nc)
	if err = w.sendHello(theirs, sc.Until()); err == nil {
		response, err = w.takeHello(sc.Until())
	}
	if err != nil {
		_ = nc.Close() // err tells more
		return nil, response, err
	}
	w.boundReads(0) // the dialler's silence ends the tunnel
	return w, response, nil
}

// readTunnelRequest reads the peer's address, and the hello for the peer.
func readTunnelRequest(w *wire) (addr string, _ hello, _ error) {
	var size [2]byte
	if _, err := io.ReadFull(wireReader{w}, size[:]); err != nil {
		return "", hello{}, err
	}
	n := binary.LittleEndian.Uint16(size[:])
	if n > addrBytesMax {
		return "", hello{}, fmt.Errorf("%w: an address of %d bytes", ErrProtocol, n)
	}
	p := make([]byte, n+helloSize)
	if _, err := io.ReadFull(wireReader{w}, p); err != nil {
		return "", hello{}, err
	}
	theirs, err := decodeHello(p[n:])
	return string(p[:n]), theirs, err
}

// wireReader reads what a wire has buffered, and then its connection.
type wireReader struct{ w *wire }

func (r wireReader) Read(p []byte) (int, error) { return r.w.take(p) }

// copyBytes copies from one wire to the other until a read or write fails, and returns that error.
func copyBytes(to, from *wire) error {
	buf := make([]byte, readBytes)
	for {
		n, err := from.take(buf)
		if err != nil {
			return err
		}
		to.boundWrites(to.h.Now().Add(writeStall))
		if _, err := to.nc.Write(buf[:n]); err != nil {
			return err
		}
	}
}
