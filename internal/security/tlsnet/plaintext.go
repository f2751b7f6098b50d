package tlsnet

import (
	"fmt"

	"github.com/weirmq/weir/host"
)

// IsHandshake reports whether the first bytes of a connection start a TLS handshake. As the length of a Kafka request
// they would exceed 350 MiB.
func IsHandshake(prefix []byte) bool {
	return len(prefix) >= 2 && prefix[0] == 0x16 && prefix[1] == 0x03
}

// Plaintext wraps a listener without TLS. The first Read of a connection that starts a TLS handshake fails, and is
// logged at a limited rate.
func Plaintext(h host.Host, l host.Listener) host.Listener {
	return &plaintextListener{Listener: l, failures: newFailureLog(h, l.Addr())}
}

type plaintextListener struct {
	host.Listener
	failures *failureLog
}

func (l *plaintextListener) Accept(sc *host.Scope) (host.Conn, error) {
	c, err := l.Listener.Accept(sc)
	if err != nil {
		return nil, err
	}
	return &plaintextConn{Conn: c, failures: l.failures}, nil
}

type plaintextConn struct {
	host.Conn
	failures *failureLog
	checked  bool
}

func (c *plaintextConn) Read(p []byte) (int, error) {
	n, err := c.Conn.Read(p)
	if !c.checked && n > 0 {
		c.checked = true
		if IsHandshake(p[:n]) {
			c.failures.report(c.Peer().Addr, errUnexpectedTLS)
			return 0, fmt.Errorf("%w: %w", host.ErrReset, errUnexpectedTLS)
		}
	}
	return n, err
}
