package localcluster

import "net"

// Request is a piece of data that a client is sending through a proxy.
type Request struct {
	Link Link
	From net.Addr // the client's end of the connection

	pair *pair
}

// Loss decides whether a response of some size is lost, and how many of its bytes still arrive.
type Loss func(size int) (arriving int, isLost bool)

// WatchRequests has watch called before a proxy passes on what comes from Clients. It may be called from any goroutine.
func (n *Net) WatchRequests(watch func(Request)) { n.watcher.Store(&watch) }

// LoseResponse asks loss when the server next sends on the request's connection. If the bytes are lost, the connection
// is reset.
func (r Request) LoseResponse(loss Loss) { r.pair.loss.Store(&loss) }

// inspect reports a client's request, or loses a response. It returns false if it has ended the pair.
func (q *pair) inspect(to net.Conn, p []byte, l Link) bool {
	if l.From == Clients {
		if watch := q.net.watcher.Load(); watch != nil {
			(*watch)(Request{Link: l, From: q.front.RemoteAddr(), pair: q})
		}
		return true
	}
	loss := q.loss.Swap(nil)
	if loss == nil {
		return true
	}
	arriving, isLost := (*loss)(len(p))
	if isLost {
		_, _ = to.Write(p[:arriving]) // the connection ends either way
		q.reset()
	}
	return !isLost
}
