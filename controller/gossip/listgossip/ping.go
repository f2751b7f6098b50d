package listgossip

import (
	"net"
	"net/netip"
	"time"

	"github.com/weirmq/weir/internal/host"
)

// pingInterval is how soon a ping is repeated, so that one lost datagram does not make a node look silent.
const pingInterval = 50 * time.Millisecond

// Ping implements gossip.Membership. Each ping names one life, so a process that has taken over the port ignores it.
func (g *Gossip) Ping(sc *host.Scope, node int32) bool {
	var responded host.Future[struct{}]
	responded.Init(g.h)
	for sc.Err() == nil && g.sc.Err() == nil {
		for _, life := range g.view.LivesOf(node) {
			addr, err := netip.ParseAddrPort(life.Addr)
			if err != nil {
				continue
			}
			g.h.Go(g.sc, "gossip.ping", func(*host.Scope) {
				_, err := g.list.Ping(nameOf(&life.Report), net.UDPAddrFromAddrPort(addr))
				if err == nil {
					responded.Complete(struct{}{}, nil)
				}
			})
		}
		_, err := responded.Wait(sc, g.h.Now().Add(pingInterval))
		if err == nil {
			return true
		}
	}
	return false
}
