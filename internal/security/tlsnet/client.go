package tlsnet

import (
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"time"

	"github.com/weirmq/weir/internal/host"
)

// HandshakeTimeout bounds a handshake in either direction.
const HandshakeTimeout = 10 * time.Second

// Client performs a client handshake on raw, and closes raw if it fails. In TLS 1.3 a server's rejection of the client
// certificate arrives later, as the error of the first Read.
func Client(sc *host.Scope, clock host.Clock, raw host.Conn, cfg *tls.Config) (host.Conn, error) {
	until := clock.Now().Add(HandshakeTimeout)
	if limit := sc.Until(); limit != 0 {
		until = min(until, limit)
	}
	raw.SetDeadlines(until, until)
	t := &transport{Conn: raw}
	c := tls.Client(t, cfg)
	// If sc ends, interrupt the handshake by setting deadlines in the past.
	w := host.Waiter{Wake: func() { raw.SetDeadlines(1, 1) }}
	err := sc.Enlist(&w)
	if err == nil {
		err = c.Handshake()
		sc.Delist(&w)
	}
	if err == nil {
		raw.SetDeadlines(0, 0)
		return newConn(c, t), nil
	}
	_ = raw.Close()
	var header tls.RecordHeaderError
	switch ended := sc.Err(); {
	case ended != nil:
		return nil, ended
	case errors.Is(err, os.ErrDeadlineExceeded):
		return nil, fmt.Errorf("TLS handshake: %w", host.ErrTimeout)
	case errors.Is(err, io.EOF), errors.Is(err, host.ErrReset), errors.As(err, &header):
		return nil, fmt.Errorf("TLS handshake: %w; check that the server has TLS enabled on this port", host.ErrReset)
	}
	return nil, rejected(fmt.Errorf("TLS handshake: %w: %w", host.ErrRefused, err))
}

// Network is a host.Network that adds TLS to the network of Host.
type Network struct {
	Host   host.Host
	Client *tls.Config // nil dials in plaintext; an empty ServerName stands for the dialled host
	Server ListenerConfig
	// DialPlaintext makes Dial use plaintext although Client is set. Client then serves only the connections that Onward
	// passes on.
	DialPlaintext bool
}

// Onward returns the network on which to pass on an accepted connection: with TLS if, and only if, its peer has shown a
// certificate. A relay thus neither lends its own certificate nor exposes what was encrypted.
func (n Network) Onward(from host.Peer) host.Network {
	n.DialPlaintext = from.Name == ""
	return n
}

// Dial implements host.Network.
func (n Network) Dial(sc *host.Scope, addr string) (host.Conn, error) {
	raw, err := n.Host.Network().Dial(sc, addr)
	if err != nil || n.Client == nil || n.DialPlaintext {
		return raw, err
	}
	cfg := n.Client
	if cfg.ServerName == "" {
		cfg = cfg.Clone()
		cfg.ServerName, _, _ = net.SplitHostPort(addr)
	}
	return Client(sc, n.Host, raw, cfg)
}

// Listen implements host.Network.
func (n Network) Listen(addr string) (host.Listener, error) {
	l, err := n.Host.Network().Listen(addr)
	if err != nil {
		return nil, err
	}
	return NewListener(n.Host, l, n.Server), nil
}

// rejected marks the error of a handshake that a live peer took part in.
func rejected(err error) error { return fmt.Errorf("%w; %w", err, host.ErrHandshake) }
