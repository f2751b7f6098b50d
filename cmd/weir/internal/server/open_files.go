package server

import (
	"container/list"
	"crypto/tls"
	"net"
	"net/http"
	"sync"
)

// uncountedShare is the divisor of the open file limit for each of two uses that the broker does not count: TLS
// handshakes in progress, and connections to the HTTP port. The broker withholds a sixteenth of the limit from its
// clients for them.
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

// httpConns limits the idle HTTP connections and, separately, those with a request in progress. At a limit it closes
// the oldest connection instead of refusing the newest, so that health probes get through even if a client leaks
// connections or stalls within its requests.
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
