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

const (
	// A stalled TLS handshake can hold about 128 KiB, and no budget counts it. One for each memoryPerHandshake keeps all
	// of them within an eighth of --memory. handshakesMin leaves room for a burst on a server with many listeners.
	memoryPerHandshake, handshakesMin = 1 << 20, 64
	// httpConnsMax is far above what probes, scrapers and the console's users need. It bounds the memory of their headers.
	httpConnsMax = 256
)

// handshakesMax returns how many handshakes each TLS listener may have in progress. openFiles is 0 without a limit.
func handshakesMax(openFiles, memory int64, specs []listenerSpec) int {
	listeners := int64(0)
	for _, s := range specs {
		if s.usesTLS() {
			listeners++
		}
	}
	listeners = max(listeners, 1)
	limit := max(handshakesMin, memory/memoryPerHandshake/listeners)
	if openFiles > 0 {
		limit = min(limit, max(1, openFiles/uncountedShare/listeners))
	}
	return int(limit)
}

// httpConns bounds the HTTP connections that wait for a request, and apart from them those that have one in progress.
// It closes the oldest instead of refusing the newest, so that health probes get in beside a client that leaks
// connections, or pauses within its requests.
type httpConns struct {
	limit int // of each list

	mu         sync.Mutex
	idle, busy list.List // of net.Conn, oldest first
	elements   map[net.Conn]*list.Element
}

func newHTTPConns(openFiles int64) *httpConns {
	limit := httpConnsMax
	if openFiles > 0 {
		limit = min(limit, max(1, int(openFiles)/uncountedShare))
	}
	return &httpConns{limit: limit, elements: map[net.Conn]*list.Element{}}
}

// track is http.Server.ConnState.
func (h *httpConns) track(c net.Conn, state http.ConnState) {
	if secure, ok := c.(*tls.Conn); ok {
		c = secure.NetConn() // closing it writes nothing, and so cannot block
	}
	h.mu.Lock()
	defer h.mu.Unlock()
	h.remove(c)
	switch state {
	case http.StateNew, http.StateIdle:
		h.add(&h.idle, c)
	case http.StateActive:
		h.add(&h.busy, c)
	case http.StateHijacked, http.StateClosed:
	}
}

func (h *httpConns) add(to *list.List, c net.Conn) {
	h.elements[c] = to.PushBack(c)
	if to.Len() > h.limit {
		oldest := to.Front().Value.(net.Conn)
		h.remove(oldest)
		_ = oldest.Close() // its client may have closed it too
	}
}

func (h *httpConns) remove(c net.Conn) {
	if e := h.elements[c]; e != nil {
		h.idle.Remove(e) // a list ignores the elements of another
		h.busy.Remove(e)
		delete(h.elements, c)
	}
}
