package frontend

import (
	"github.com/weirmq/weir/internal/host"
)

// closingListener closes its port at the first connection that a suspended Gateway gets, and binds it again afterwards.
type closingListener struct {
	gateway *Gateway
	network host.Network
	addr    string

	mu     host.Mutex    // guards the fields below
	bound  host.Listener // nil while the port is closed
	closed bool          // for good
}

func newClosingListener(g *Gateway, network host.Network, bound host.Listener) *closingListener {
	l := &closingListener{gateway: g, network: network, addr: bound.Addr(), bound: bound}
	l.mu.Init(g.h)
	return l
}

func (l *closingListener) Addr() string { return l.addr }

func (l *closingListener) Accept(sc *host.Scope) (host.Conn, error) {
	bound, err := l.bind()
	for ; err == nil && bound == nil; bound, err = l.bind() {
		if err := l.gateway.h.Sleep(sc, acceptRetry); err != nil {
			return nil, err
		}
	}
	if err != nil {
		return nil, err
	}
	nc, err := bound.Accept(sc)
	if l.gateway.Suspended() {
		_ = l.unbind(false) // the port is gone either way
	}
	return nc, err
}

// bind returns nil while the port has to stay closed.
func (l *closingListener) bind() (host.Listener, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	switch {
	case l.closed:
		return nil, host.ErrClosed
	case l.bound != nil || l.gateway.Suspended():
		return l.bound, nil
	}
	bound, err := l.network.Listen(l.addr)
	if err == nil {
		l.bound = bound
	}
	return bound, err
}

func (l *closingListener) Close() error { return l.unbind(true) }

func (l *closingListener) unbind(forGood bool) error {
	l.mu.Lock()
	defer l.mu.Unlock()
	bound := l.bound
	l.bound, l.closed = nil, l.closed || forGood
	if bound == nil {
		return nil
	}
	return bound.Close()
}
