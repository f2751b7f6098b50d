package node

import (
	"slices"
	"time"

	"github.com/weirmq/weir/controller/metadata"
	"github.com/weirmq/weir/internal/dnscache"
	"github.com/weirmq/weir/internal/host"
)

const (
	peerLinksEvery   = 2 * time.Second
	fencedCheckEvery = 500 * time.Millisecond
	// Every node resolves every broker, so those names are refreshed rarely, and whenever a broker registers.
	controllerNameMaxAge = 10 * time.Second
	brokerNameMaxAge     = 5 * time.Minute
)

// peerLinks prepares a node for a failover during a DNS outage. It keeps a connection to every controller open, and the
// addresses of all controllers and live brokers in the DNS cache.
type peerLinks struct {
	n       *Node
	names   *dnscache.Cache
	epoch   int64 // the highest broker epoch whose address was looked up
	failing bool  // name resolution was failing at the last check
}

// run works until sc ends.
func (p *peerLinks) run(sc *host.Scope) {
	p.names = dnscache.Of(p.n.h.Network())
	for {
		p.n.routes.refresh(p.n)
		p.n.peerTraffic.refresh(p.n)
		for _, addr := range p.controllers() {
			p.names.Watch(addr, controllerNameMaxAge)
			if addr != p.n.cfg.clusterAddr() || p.n.client != nil { // a broker dials its own node's controller too
				p.n.pool.Connect(addr)
			}
		}
		if p.names != nil {
			p.watchBrokers()
			p.logFailures()
		}
		if p.n.h.Sleep(sc, peerLinksEvery) != nil {
			return
		}
	}
}

func (p *peerLinks) controllers() []string {
	if p.n.controller != nil {
		return addressesOf(p.n.controller.Members())
	}
	return p.n.client.Controllers()
}

func (p *peerLinks) watchBrokers() {
	var brokers []metadata.Broker
	p.n.Metadata().Read(func(s *metadata.State) { brokers = s.Brokers() })
	seen := p.epoch
	for _, b := range brokers {
		switch {
		case !b.Live:
		case b.Epoch > seen:
			p.names.Watch(b.Address, 0) // a new registration, so resolve the name again now
			p.epoch = max(p.epoch, b.Epoch)
		default:
			p.names.Watch(b.Address, brokerNameMaxAge)
		}
	}
}

// logFailures logs when name resolution begins and ceases to fail.
func (p *peerLinks) logFailures() {
	failures := p.names.Failures()
	switch {
	case len(failures) > 0 && !p.failing:
		p.n.h.Log().Warn("name resolution is failing; using the last known addresses", "names", len(failures),
			"name", failures[0].Name, "error", failures[0].Err)
	case len(failures) == 0 && p.failing:
		p.n.h.Log().Info("name resolution is no longer failing")
	}
	p.failing = len(failures) > 0
}

// abandonFenced cancels this broker's calls to every broker that becomes fenced, until sc ends. A long poll at a broker
// that is cut off would otherwise run to its timeout, although its partition already has a new leader (rule 89).
func abandonFenced(sc *host.Scope, n *Node) {
	var before []string
	for n.h.Sleep(sc, fencedCheckEvery) == nil {
		var live []string
		n.client.Read(func(s *metadata.State) {
			for _, b := range s.Brokers() {
				if b.Live {
					live = append(live, b.Address)
				}
			}
		})
		slices.Sort(live)
		for _, addr := range before {
			if _, found := slices.BinarySearch(live, addr); !found {
				n.peers.Abandon(addr)
			}
		}
		before = live
	}
}
