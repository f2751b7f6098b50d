package frontend

import "github.com/weirmq/weir/internal/httpwire"

// WebGuard returns the guard that keeps web pages away from a listener of HTTP or WebSocket clients.
func (l *Listener) WebGuard() httpwire.Guard {
	return httpwire.Guard{Listen: l.Listen, Advertised: l.AdvertiseHost}
}
