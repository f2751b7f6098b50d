package zoneroute

import (
	"fmt"
	"time"

	"github.com/weirmq/weir/broker/internal/frontend"
	"github.com/weirmq/weir/broker/internal/zoneroute/tunnel"
	"github.com/weirmq/weir/internal/host"
)

const (
	// declineAfter is how long an entry tries to serve a route before it asks for another entry.
	declineAfter = 2 * time.Second
	retryEvery   = 100 * time.Millisecond
	probeEvery   = 2 * time.Second
	// entryConnBytes is the memory of a connection at its entry: two stacks and a base window.
	entryConnBytes = 16<<10 + tunnel.BaseWindow
)

// entry serves one route: it listens on the route's port, and keeps a link to the target.
//
// Its task binds the port and then connects, again whenever the link ends. Each client connection has tasks of its own,
// which take the current link under mu. If the port or the target stays unavailable for declineAfter, the entry
// declines the route, so that the zone's clients get another entry, or a direct address, instead of one that leads
// nowhere.
type entry struct {
	r      *Router
	target tunnel.Broker
	route  route
	stop   func()

	mu         host.Mutex
	link       *tunnel.Link // the latest, which may have ended
	connecting bool
	connected  host.Cond // signaled when connecting changes
}

func (r *Router) startEntry(sc *host.Scope, target tunnel.Broker, via route) *entry {
	sc, stop := sc.Child(0)
	e := &entry{r: r, target: target, route: via, stop: stop, connecting: true}
	e.mu.Init(r.h)
	e.connected.Init(r.h, &e.mu)
	r.h.Go(sc, "zoneroute.entry", e.run)
	return e
}

func (e *entry) bind() (*frontend.Port, error) {
	return e.r.Gateway.BindEntry(e.r.listener.Name, e.route.Port, entryConnBytes, e.proxy)
}

func (e *entry) run(sc *host.Scope) {
	var port *frontend.Port
	bound := e.retry(sc, func() (err error) {
		port, err = e.bind()
		return err
	})
	if !bound {
		return
	}
	e.r.h.Go(sc, "zoneroute.accept", port.Accept)
	var link *tunnel.Link
	connect := func() (err error) {
		e.setLink(nil, true)
		link, err = e.r.mux.Connect(sc, e.target, e.r.Zone, e.route.Generation)
		e.setLink(link, false)
		return err
	}
	for e.retry(sc, connect) {
		if err := link.Wait(sc); sc.Err() == nil {
			e.r.h.Log().Info("zone route lost its link", "target", e.target.ID, "reason", err)
		}
	}
	port.Close()
	if link != nil {
		link.Close(e.r.Gateway.Supervisor.Root)
	}
}

// retry repeats an attempt until it succeeds, or the route or the broker ends. After declineAfter of failures it also
// declines the route.
func (e *entry) retry(sc *host.Scope, attempt func() error) (succeeded bool) {
	h := e.r.h
	for began := h.Now(); sc.Err() == nil && !e.r.Gateway.Supervisor.Draining(); {
		err := attempt()
		if err == nil {
			return true
		}
		if h.Sleep(sc, retryEvery) == nil && h.Now().Sub(began) >= declineAfter {
			e.decline(err)
		}
	}
	return false
}

func (e *entry) setLink(link *tunnel.Link, connecting bool) {
	e.mu.Lock()
	defer e.mu.Unlock()
	e.link, e.connecting = link, connecting
	e.connected.Broadcast()
}

// awaitLink waits for an attempt to connect that is in progress. It returns nil without a link.
func (e *entry) awaitLink(sc *host.Scope) *tunnel.Link {
	e.mu.Lock()
	defer e.mu.Unlock()
	for e.connecting {
		if e.connected.Wait(sc, 0) != nil {
			return nil
		}
	}
	return e.link
}

// decline lists the target in this broker's offer as one that it cannot serve, so that the route is assigned elsewhere.
// It starts a task that withdraws the refusal once the port and the target are usable again, or the target is gone.
func (e *entry) decline(reason error) {
	r := e.r
	r.mu.Lock()
	defer r.mu.Unlock()
	if _, known := r.declined[e.target.Epoch]; known {
		return
	}
	r.h.Log().Warn("declining a zone route", "target", e.target.ID, "reason", reason)
	text := fmt.Sprintf("broker %d cannot be the entry for broker %d: %v", r.Member.NodeID, e.target.ID, reason)
	r.declined[e.target.Epoch] = problem{text, r.h.Now()}
	r.h.Go(r.Gateway.Supervisor.Root, "zoneroute.probe", func(sc *host.Scope) {
		for r.h.Sleep(sc, probeEvery) == nil && r.latest().byEpoch[e.target.Epoch] != nil {
			if e.portIsUsable() && r.mux.Probe(sc, e.target) == nil {
				break
			}
		}
		r.mu.Lock()
		defer r.mu.Unlock()
		delete(r.declined, e.target.Epoch)
	})
}

// portIsUsable reports whether no other program has the route's port.
func (e *entry) portIsUsable() bool {
	if e.r.Gateway.HasPort(e.route.Port) {
		return true
	}
	port, err := e.bind()
	if err == nil {
		port.Close()
	}
	return err == nil
}
