package tunnel

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"sync/atomic"
	"time"

	"github.com/weirmq/weir/broker/internal/clientmem"
	"github.com/weirmq/weir/broker/internal/stats"
	"github.com/weirmq/weir/internal/backoff"
	"github.com/weirmq/weir/internal/host"
	"github.com/weirmq/weir/internal/probe"
	"github.com/weirmq/weir/internal/rpc"
	"github.com/weirmq/weir/internal/zone"
	"github.com/weirmq/weir/objectstore"
)

const (
	// drainMax is how long the streams of an old route may take to finish.
	drainMax = 2 * time.Second
	// connectMax leaves a target the time to drain the old route.
	connectMax = drainMax + time.Second
	// scarceReported is how long Problem reports a lack of memory after that lack last made records go directly.
	scarceReported = 10 * time.Second
)

// Config connects a Mux to its broker.
type Config struct {
	Store    objectstore.Store
	Memory   clientmem.Share
	Counters *stats.RoutingCounters
	// Pace returns the current pace of relay objects. It must not block.
	Pace  func() zone.Pace
	Scale zone.Scale // that of zone.Routing
	// RequiresLogin is set if the target calls Stream.LoggedIn. Otherwise every stream is logged in from the start.
	RequiresLogin bool
	// Call sends a request to a live broker.
	Call func(sc *host.Scope, until host.Time, broker int32, e rpc.Endpoint, request []byte) ([]byte, error)
	// Accept takes over a stream of which this broker is the target. It must not block.
	Accept func(*Stream)
}

// Mux owns the links of one broker epoch, both those for which it is the entry and those for which it is the target. As
// a target it serves one link for each zone. It accepts a newer route's link only after it has ended the old one, so
// that a request on the old route cannot arrive after its retry on the new one (rule 101).
//
// The tasks of client connections, of links and of the relay, and the RPC handlers, all work under mu, which also
// guards every link and stream. None holds it across I/O.
type Mux struct {
	h   host.Host
	cfg Config
	// Set by Start.
	root    *host.Scope
	self    Broker
	cluster string
	started atomic.Bool

	mu        host.Mutex
	links     []*Link
	lastLink  uint64
	newest    map[string]connectRequest // by zone: the newest request for a link to this target
	memory    memory
	relay     relay
	linkEnded host.Cond
	progress  host.Cond // signaled when a link may have become idle
}

// New returns a Mux that refuses links until Start.
func New(h host.Host, cfg Config) *Mux {
	m := &Mux{h: h, cfg: cfg, newest: map[string]connectRequest{}, memory: memory{share: cfg.Memory}}
	m.mu.Init(h)
	m.linkEnded.Init(h, &m.mu)
	m.progress.Init(h, &m.mu)
	m.relay.init(m)
	return m
}

// Register makes s serve the other ends of links.
func (m *Mux) Register(s *rpc.Server) {
	// Each notice waits for the store, and an entry may have dozens of peers with many objects in flight.
	const noticesMax = 1024
	s.Handle(rpc.Endpoint{Method: methodConnect, Name: "tunnel.connect", Handler: m.serveConnect})
	s.Handle(rpc.Endpoint{
		Method: methodDeliver, Name: "tunnel.deliver", Handler: m.serveMessages, RequestMax: messageBytesMax,
	})
	s.Handle(rpc.Endpoint{
		Method: methodNotice, Name: "tunnel.notice", Handler: m.relay.serveNotice, Concurrency: noticesMax,
	})
	s.Handle(rpc.Endpoint{Method: methodPing, Name: "tunnel.ping", Handler: m.serveMessages})
}

// Start runs the Mux until sc ends.
func (m *Mux) Start(sc *host.Scope, cluster string, self Broker) {
	m.root, m.cluster, m.self = sc, cluster, self
	m.started.Store(true)
	m.h.Go(sc, "tunnel.seal", m.relay.sealOnTime)
	m.h.Go(sc, "tunnel.delete", m.relay.deleteOnTime)
}

// Stop delivers what closed streams have left, ends the links and deletes the relay objects, within drainMax.
func (m *Mux) Stop(sc *host.Scope) {
	sc, cancel := sc.Child(m.h.Now().Add(drainMax))
	defer cancel()
	m.mu.Lock()
	links := slices.Clone(m.links)
	m.mu.Unlock()
	closing := host.NewGroup(m.h, sc)
	for _, l := range links {
		closing.Go("tunnel.close", func(sc *host.Scope) error {
			l.Close(sc)
			return nil
		})
	}
	_ = closing.Wait() // none fails
	m.relay.deleteUsed(sc)
}

// Connect makes this broker the entry of its zone for a target. A later route has a higher generation, from 1.
func (m *Mux) Connect(sc *host.Scope, target Broker, zone string, generation uint64) (*Link, error) {
	r := connectRequest{entry: m.self.ID, targetEpoch: target.Epoch, zone: zone, generation: generation}
	m.mu.Lock()
	m.lastLink++
	r.link = linkID{m.self.Epoch, m.lastLink}
	m.mu.Unlock()
	if err := m.requestLink(sc, target, r); err != nil {
		return nil, err
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.addLink(target, r), nil
}

// Probe returns nil if this broker and a target can call each other.
func (m *Mux) Probe(sc *host.Scope, target Broker) error {
	return m.requestLink(sc, target, connectRequest{entry: m.self.ID, targetEpoch: target.Epoch})
}

func (m *Mux) requestLink(sc *host.Scope, target Broker, r connectRequest) error {
	_, err := m.callWithRetry(sc, m.h.Now().Add(connectMax), target.ID, methodConnect, encode(nil, r, codeConnect))
	return err
}

// Problem returns why records go directly although they should not, or "".
func (m *Mux) Problem() string {
	m.mu.Lock()
	defer m.mu.Unlock()
	for _, l := range m.links {
		switch {
		case l.breaker.err != nil:
			return fmt.Sprintf("relay objects for broker %d fail: %v", l.peer.ID, l.breaker.err)
		case l.scarceAt != 0 && m.h.Now().Sub(l.scarceAt) < scarceReported:
			return fmt.Sprintf("the tunnels between brokers %d and %d lack memory; raise --memory", m.self.ID, l.peer.ID)
		}
	}
	return ""
}

func (m *Mux) addLink(peer Broker, r connectRequest) *Link {
	sc, cancel := m.root.Child(0)
	l := &Link{
		m: m, id: r.link, peer: peer, zone: r.zone, generation: r.generation, cancel: cancel,
		heardAt: m.h.Now(), streams: map[uint64]*Stream{},
	}
	l.work.Init(m.h, &m.mu)
	m.links = append(m.links, l)
	m.h.Go(sc, "tunnel.send", l.sendBatches)
	m.h.Go(sc, "tunnel.keepalive", l.keepAlive)
	return l
}

// findLink returns the first link that matches, unless it has ended.
func (m *Mux) findLink(matches func(*Link) bool) *Link {
	i := slices.IndexFunc(m.links, matches)
	if i < 0 || !m.links[i].alive() {
		return nil
	}
	return m.links[i]
}

func refuse(reason string) error { return &rpc.Status{Code: codeNoLink, Text: reason} }

func (m *Mux) serveConnect(sc *host.Scope, _ *rpc.Peer, request []byte) ([]byte, error) {
	r, err := decode(request, codeConnect)
	if err != nil {
		return nil, err
	}
	if !m.started.Load() || r.targetEpoch != m.self.Epoch {
		return nil, refuse("that broker epoch is not serving")
	}
	// An empty delivery checks that calls also work in the other direction.
	_, err = m.callWithRetry(sc, m.h.Now().Add(connectMax), r.entry, methodDeliver, encode(nil, nil, codeMessages))
	if err != nil {
		return nil, refuse("the target cannot call the entry: " + err.Error())
	}
	if r.generation == 0 { // only a Probe
		return nil, nil
	}
	return nil, m.acceptLink(sc, r)
}

// acceptLink replaces the link of a zone (rule 101). Draining the old link releases the mutex, so it checks afterwards
// that no newer request has arrived.
func (m *Mux) acceptLink(sc *host.Scope, r connectRequest) error {
	m.mu.Lock()
	defer m.mu.Unlock()
	newest := m.newest[r.zone]
	if cmp.Or(cmp.Compare(r.generation, newest.generation), cmp.Compare(r.link.number, newest.link.number)) <= 0 {
		return refuse("the route or its link is not the newest") // also a repeated request: its link may have ended
	}
	m.newest[r.zone] = r
	if old := m.findLink(func(l *Link) bool { return !l.isEntry() && l.zone == r.zone }); old != nil {
		if old.generation < r.generation { // otherwise its entry has given it up
			old.drain(sc)
		}
		old.end(errReplaced)
	}
	if m.newest[r.zone] != r {
		return refuse(errReplaced.Error())
	}
	m.addLink(Broker{r.entry, r.link.entryEpoch}, r)
	return nil
}

func (m *Mux) serveMessages(_ *host.Scope, _ *rpc.Peer, request []byte) ([]byte, error) {
	messages, err := decode(request, codeMessages)
	if err != nil {
		return nil, err
	}
	if !m.deliver(messages) {
		return nil, refuse("the link has ended")
	}
	return nil, nil
}

// deliver applies messages to their links, and passes the streams that they open to Config.Accept. It reports whether
// all of those links are alive.
func (m *Mux) deliver(messages []message) (alive bool) {
	alive = true
	var opened []*Stream
	m.mu.Lock()
	for _, msg := range messages {
		if l := m.findLink(func(l *Link) bool { return l.id == msg.link }); l != nil {
			opened = append(opened, l.receive(msg)...)
		} else {
			alive = false
		}
	}
	m.mu.Unlock()
	for _, s := range opened {
		m.cfg.Accept(s)
	}
	return alive
}

// callWithRetry repeats a call until a handler has responded, the broker's process is known to be gone, or until
// passes. sentAt is the time at which the last attempt was sent.
func (m *Mux) callWithRetry(
	sc *host.Scope, until host.Time, broker int32, method rpc.Method, request []byte,
) (sentAt host.Time, err error) {
	retry := backoff.Exponential{Min: 5 * time.Millisecond, Max: 200 * time.Millisecond}
	for {
		sentAt = m.h.Now()
		_, err = m.cfg.Call(sc, until, broker, rpc.Endpoint{Method: method}, request)
		refusal, refused := errors.AsType[*rpc.Status](err)
		final := err == nil || refused && refusal.Code != rpc.CodeBusy || errors.Is(err, host.ErrRefused)
		if final || retry.Wait(sc, m.h) != nil || m.h.Now() >= until {
			return sentAt, err
		}
		probe.Hit(probe.ZoneCallRetried)
	}
}
