package server

import (
	"container/list"
	"crypto/tls"
	"net"
	"net/http"
	"sync"
)

// uncountedShare divides the open file limit. The broker keeps a sixteenth of it from its clients: half for TLS
// handshakes, which it counts only once they are complete, and half for the HTTP port.
const uncountedShare = 32

// handshakeFiles returns how many handshakes each TLS listener may have in progress, or 0 without a limit.
func handshakeFiles(openFiles int64, specs []listenerSpec) int {
	listeners := 0
	for _, s := range specs {
		if s.usesTLS() {
			listeners++
		}
	}
	if openFiles == 0 || listeners == 0 {
		return 0
	}
	return max(1, int(openFiles)/uncountedShare/listeners)
}

// idleConns bounds the HTTP connections that have no request in progress. It closes the oldest instead of refusing the
// newest, so that health probes get in beside a client that leaks connections.
type idleConns struct {
	limit int // 0 = none

	mu       sync.Mutex
	order    list.List // of net.Conn, oldest first
	elements map[net.Conn]*list.Element
}

func newIdleConns(openFiles int64) *idleConns {
	return &idleConns{limit: int(openFiles) / uncountedShare, elements: map[net.Conn]*list.Element{}}
}

// track is http.Server.ConnState.
func (i *idleConns) track(c net.Conn, state http.ConnState) {
	if secure, ok := c.(*tls.Conn); ok {
		c = secure.NetConn() // closing it writes nothing, and so cannot block
	}
	i.mu.Lock()
	defer i.mu.Unlock()
	i.remove(c)
	if i.limit == 0 || state != http.StateNew && state != http.StateIdle {
		return
	}
	i.elements[c] = i.order.PushBack(c)
	if i.order.Len() > i.limit {
		oldest := i.order.Front().Value.(net.Conn)
		i.remove(oldest)
		_ = oldest.Close() // its client may have closed it too
	}
}

func (i *idleConns) remove(c net.Conn) {
	if e := i.elements[c]; e != nil {
		i.order.Remove(e)
		delete(i.elements, c)
	}
}
