package rpc

import (
	"errors"
	"fmt"

	"github.com/weirmq/weir/internal/host"
)

// use makes one connection on the current path and serves it. It returns why the connection ended or was not made.
// steady says that the connection lasted for at least youngConn.
func (l *link) use(sc *host.Scope) (steady bool, _ error) {
	router := l.p.cfg.Router
	p := router.pathTo(l.key.addr, hopsMax)
	if router != nil {
		g := host.NewGroup(l.h, sc)
		g.Go("rpc.watch", func(sc *host.Scope) error {
			if l.watchPath(sc, p) {
				g.Cancel()
				l.cut()
			}
			return nil
		})
		defer func() {
			g.Cancel()
			_ = g.Wait() // so that it cannot cut the next connection
		}()
		sc = g.Scope()
	}
	w, err := l.connect(sc, p)
	if err != nil {
		if sc.Err() == nil && !permanent(err) {
			router.suspect(p)
		}
		return false, err
	}
	router.connected(p)
	begun := l.h.Now()
	err = l.serve(sc, w)
	return l.h.Now().Sub(begun) >= youngConn, err
}

var errAbandoned = errors.New("rpc: the peer has left the cluster")

// abandon fails the link's queued calls, and cuts the connection if any call awaits a response. It empties the queue
// first, so that the link has no reason to dial again.
func (l *link) abandon() {
	l.mu.Lock()
	l.drop(errAbandoned)
	awaited := len(l.pending) > 0
	l.mu.Unlock()
	if awaited {
		l.cut()
	}
}

// watchPath has the Router probe the peer whenever the link is silent. It reports whether the Router chose another path
// before sc ended. It is a task of its own because the link's task may be blocked in a write.
func (l *link) watchPath(sc *host.Scope, p path) (rerouted bool) {
	router := l.p.cfg.Router
	for quietSince := l.h.Now(); !router.awaitReroute(sc, p, quietSince.Add(suspectAfter)); {
		if sc.Err() != nil {
			return false
		}
		heard, established := l.lastHeard()
		if established { // a relay accepts a tunnel before it has reached the peer
			router.heard(p, heard)
		}
		quietSince = max(quietSince, heard)
		if now := l.h.Now(); now.Sub(quietSince) >= suspectAfter {
			router.suspect(p)
			quietSince = now
		}
	}
	return true
}

// lastHeard returns when the link last received something, or 0 without a connection. Until the peer's hello has
// arrived, established is false and the time is when the connection was made.
func (l *link) lastHeard() (_ host.Time, established bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.wire == nil {
		return 0, false
	}
	return l.wire.lastHeard(), l.wire.established.Load()
}

// connect dials and exchanges hellos.
func (l *link) connect(sc *host.Scope, p path) (*wire, error) {
	l.p.stats.dials.Add(1)
	until := l.h.Now().Add(helloWithin)
	dial, cancel := sc.Child(until)
	nc, _, err := p.dial(dial, l.h, l.p.cfg.Identity)
	cancel()
	if err != nil {
		return nil, err
	}
	w := newWire(l.h, nc)
	w.class = l.key.class
	l.mu.Lock()
	l.wire, l.readErr = w, nil
	l.mu.Unlock()
	// Check the scope only after l.wire is set. A task that ends the scope later then finds the wire, and cuts it.
	if err = sc.Err(); err == nil {
		_, err = w.exchangeHellos(newHello(l.p.cfg.Identity, l.key.class), until)
	}
	if err != nil {
		_ = nc.Close() // err tells more
		return nil, fmt.Errorf("send handshake: %w", err)
	}
	w.established.Store(true)
	w.boundReads(0)
	return w, nil
}

func newHello(self Identity, class Class) hello {
	return hello{low: versionLow, high: versionHigh, Identity: self, class: class}
}

// exchangeHellos is the dialler's part of the handshake.
func (w *wire) exchangeHellos(mine hello, until host.Time) (hello, error) {
	if err := w.sendHello(&mine, until); err != nil {
		return hello{}, err
	}
	theirs, err := w.takeHello(until)
	if err != nil {
		return hello{}, err
	}
	return theirs, mine.accept(&theirs)
}
