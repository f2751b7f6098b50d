package mqtt

import (
	"errors"
	"maps"
	"math"
	"slices"
	"sync/atomic"
	"time"

	"github.com/weirmq/weir/broker/internal/clientmem"
	"github.com/weirmq/weir/broker/internal/coordinator"
	"github.com/weirmq/weir/broker/internal/forward"
	"github.com/weirmq/weir/broker/internal/replica"
	"github.com/weirmq/weir/broker/internal/session"
	"github.com/weirmq/weir/broker/messaging/mqtt/mqttsession"
	"github.com/weirmq/weir/broker/tenant"
	"github.com/weirmq/weir/controller/metadata"
	"github.com/weirmq/weir/internal/callsite"
	"github.com/weirmq/weir/internal/host"
	"github.com/weirmq/weir/internal/invariant"
	"github.com/weirmq/weir/internal/longtimer"
	"github.com/weirmq/weir/internal/window"
	"github.com/weirmq/weir/wal/stream"
)

const (
	sessionPartitions = 8
	// maintenanceInterval is how often an owner trims its log and drops unused tickets.
	maintenanceInterval = 30 * time.Second
	// loggingBytesMax bounds the commands of a partition that wait for the WAL, and outboxBytesMax its outbox.
	loggingBytesMax = 16 << 20
	outboxBytesMax  = 32 << 20
	// A Connect of up to freeConnectBytes needs no free memory if its session ends with the connection, because the limit
	// on connections bounds those sessions.
	freeConnectBytes = 1 << 10
	// A session may grow only if that leaves room for sessionsLeftMin sessions of its size, so that small sessions still
	// fit after the large ones of the same user are refused. The room to leave is at most a quarter of the partition's
	// memory in use.
	sessionsLeftMin = 256
)

var errOwnerBusy = replica.Explain(forward.ErrUnavailable, "too many MQTT session changes are waiting to be stored")

// owner runs the partitions of SessionTopic that this broker leads, and calls those of any broker. It implements
// replica.Kind.
type owner struct {
	s           *Server
	router      coordinator.Router[*sessionPartition]
	endpoint    *forward.Endpoint
	producerIDs session.ProducerIDs
	maintaining atomic.Bool
}

func (o *owner) init(s *Server) {
	d := &s.deps
	o.s = s
	o.router = coordinator.Router[*sessionPartition]{
		Name: SessionTopic, Member: d.Member, Storage: d.Storage, Topics: d.Topics,
	}
	o.endpoint = d.Forwarder.NewEndpoint(methodSession, "broker.mqtt.session", o.serve)
	o.producerIDs.Init(d.Member)
	d.Topics.Reserve(replica.InternalTopic{Name: SessionTopic, Partitions: sessionPartitions, Kind: o})
}

// call has the owner of a session execute a command.
func (o *owner) call(sc *host.Scope, c *mqttsession.Command) (mqttsession.Result, error) {
	t := o.router.Topic()
	if t == nil {
		return mqttsession.Result{}, replica.Explain(forward.ErrUnavailable, "waiting for the topic "+SessionTopic)
	}
	to := forward.Partition{Topic: t.ID, Index: int32(coordinator.KeyPartition(c.Client, len(t.Partitions)))}
	response, err := o.s.deps.Forwarder.Call(sc,
		forward.Request{Site: siteOf(c.Kind), To: to, Endpoint: o.endpoint, Body: c.Encode(), Idempotent: isRepeatable(c)})
	if err != nil {
		return mqttsession.Result{}, err
	}
	return mqttsession.DecodeResult(response)
}

func siteOf(kind mqttsession.Kind) callsite.Site {
	switch kind {
	case mqttsession.Prepare:
		return callsite.MQTTPrepare
	case mqttsession.Connect:
		return callsite.MQTTConnect
	case mqttsession.Disconnect:
		return callsite.MQTTDisconnect
	default:
		return callsite.MQTTUpdate
	}
}

// isRepeatable reports whether a command may be sent again after an unknown outcome. A Connect with a will may not. It
// may have been logged, and a takeover or the end of its broker may have published the will since. A second Connect
// would store that will again.
func isRepeatable(c *mqttsession.Command) bool { return c.Will == nil }

func (o *owner) serve(sc *host.Scope, request []byte) ([]byte, error) {
	c, err := mqttsession.DecodeCommand(request)
	if err != nil {
		return nil, err
	}
	p, err := o.router.Route(c.Client)
	if err != nil {
		return nil, replica.Explain(replica.ErrNotLeader, "waiting for the broker that stores the MQTT session")
	}
	if c.Kind == mqttsession.Prepare {
		return p.prepare(c)
	}
	if !isRepeatable(c) { // a move would leave its outcome unknown, and the client would be refused
		if !p.replica.BeginOperation() {
			return nil, replica.Explain(replica.ErrNotLeader, "the MQTT session is moving to another broker")
		}
		defer p.replica.EndOperation()
	}
	response, err := p.submit(sc, c)
	if err == nil && (c.Kind == mqttsession.Connect || len(c.Changes.Publish) > 0) {
		// Respond only when the client's messages have left the outbox. PUBREC then follows the append, and nothing that a
		// client publishes overtakes its previous will.
		err = p.awaitOutbox(sc, c.Client)
	}
	return response, err
}

// hasEnded reports whether this broker's metadata shows that an epoch of a broker is over.
func (o *owner) hasEnded(b mqttsession.Broker) (ended bool) {
	o.s.deps.Member.Meta.Read(func(s *metadata.State) {
		newest, known := s.Broker(b.ID)
		ended = known && (newest.Epoch > b.Epoch || newest.Epoch == b.Epoch && !newest.Live)
	})
	return ended
}

// isLive reports whether this broker's metadata shows an epoch of a broker as live. It is not the opposite of hasEnded:
// both are false if the metadata does not have that broker or epoch.
func (o *owner) isLive(b mqttsession.Broker) (live bool) {
	o.s.deps.Member.Meta.Read(func(s *metadata.State) {
		newest, known := s.Broker(b.ID)
		live = known && newest.Epoch == b.Epoch && newest.Live
	})
	return live
}

// NewMachine implements replica.Kind.
func (o *owner) NewMachine(_ *replica.Topic, r *replica.Replica) replica.Machine {
	p := &sessionPartition{
		s: o.s, account: o.s.deps.Coordinators.Account(coordinator.SessionState), tickets: map[string]ticket{},
		// The leader epoch in the upper bits keeps these tickets apart from those of earlier owners.
		lastTicket: uint64(r.Epoch) << 40, replica: r, connecting: map[string]loggingConnect{},
	}
	windows := coordinator.Windows{Decided: window.MQTTDecided, Durable: window.MQTTDurable}
	p.Init(o.s.deps.Gateway.Supervisor, r, "broker.mqtt.sessions", windows, p)
	p.changed.init(o.s.h)
	p.forwarded.init(o.s.h)
	return p
}

// NewShadow implements replica.Kind.
func (*owner) NewShadow(at int64, state []byte) (stream.Shadow, error) {
	return coordinator.NewShadow(at, state, func(snapshot []byte) (coordinator.Store, error) {
		return mqttsession.Restore(snapshot)
	})
}

// ForgetTopic implements replica.Kind. A session notices a new message topic when it resumes.
func (*owner) ForgetTopic(*host.Scope, ...*replica.Topic) error { return nil }

func (o *owner) maintain(sc *host.Scope) {
	for o.s.h.Sleep(sc, longtimer.MQTTMaintenance.Start(o.s.h, maintenanceInterval)) == nil {
		o.router.Trim(sc, o.s.h)
		now := o.s.h.Now()
		for _, p := range o.router.Open() {
			p.Locked(func() {
				for _, key := range slices.Sorted(maps.Keys(p.tickets)) {
					if now.Sub(p.tickets[key].at) > maintenanceInterval {
						delete(p.tickets, key)
					}
				}
			})
		}
	}
}

// sessionPartition is one partition of SessionTopic, and the owner of the sessions whose client identifiers hash to it.
// It logs each command and executes it only when it is durable, so all takeovers of a session have one order, which a
// failover preserves.
//
// A connection takes a session in two steps. Prepare issues a ticket, and names the previous connection, which the new
// one closes. Connect is then logged only with the latest ticket, and uses that up. So a delayed or repeated Connect
// cannot take the session back from a newer connection (rule 72).
//
// Requests, the keeper and the WAL's commit task all use it under the runtime's mutex.
type sessionPartition struct {
	coordinator.Runtime[struct{}, []byte]
	s                  *Server
	replica            *replica.Replica
	changed, forwarded signal // changed fires after every command, forwarded when the outbox may have shrunk

	// Guarded by the runtime's mutex.
	store      *mqttsession.Store
	account    coordinator.Account
	logging    int // bytes of the commands that are not durable yet
	tickets    map[string]ticket
	lastTicket uint64
	connecting map[string]loggingConnect // by client
	appended   map[string]int            // by client, messages that are in their topic but still in the outbox
	stopKeeper func()
}

// ticket lets a connection log one Connect. Tickets are not stored: after a move the connection asks again.
type ticket struct {
	holder mqttsession.Holder
	number uint64
	at     host.Time
	// provisional means that its connection may be serving already, without waiting for the Connect (see provisional.go).
	provisional bool
}

// loggingConnect is the latest Connect of a client that is not durable yet.
type loggingConnect struct {
	holder mqttsession.Holder
	// lasting means that it, or an earlier one that is not durable either, has a will or a persistent session.
	lasting bool
}

// Restore implements replica.Machine.
func (p *sessionPartition) Restore(snapshot []byte) (_ []byte, err error) {
	p.store, err = mqttsession.Restore(snapshot)
	return snapshot, err
}

// Serve implements replica.Machine.
func (p *sessionPartition) Serve() {
	var sc *host.Scope
	p.Begin(func() {
		p.account.Load(p.store.Memory())
		p.attribute(1, p.store.Keys()...)
		sc, p.stopKeeper = p.s.root().Child(0)
	})
	p.s.h.Go(sc, "broker.mqtt.keep", (&keeper{p: p, s: p.s}).run)
	if p.s.owner.maintaining.CompareAndSwap(false, true) {
		p.s.spawn("broker.mqtt.maintain", p.s.owner.maintain)
	}
}

// TimerFired implements coordinator.State. The keeper has the timers.
func (*sessionPartition) TimerFired(struct{}) {}

// Stopped implements coordinator.State.
func (p *sessionPartition) Stopped() {
	p.account.Set(0)
	p.attribute(-1, p.store.Keys()...)
	p.stopKeeper()
	p.forwarded.fire()
}

// Persisted implements coordinator.State.
func (p *sessionPartition) Persisted(_ struct{}, token uint64, record []byte) {
	c, err := mqttsession.DecodeCommand(record)
	invariant.Check(err == nil, invariant.StateMatchesLog, "MQTT sessions: our own record: %v", err)
	p.attribute(-1, c.Client)
	result := p.store.Execute(c)
	p.attribute(1, c.Client)
	p.logging -= len(record)
	p.account.Set(p.store.Memory() + p.logging)
	p.Reply(token, result.Encode())
	p.changed.fire()
	if c.Kind == mqttsession.Connect && p.connecting[c.Client].holder == c.Holder {
		delete(p.connecting, c.Client)
	}
	if c.Kind == mqttsession.Forwarded || c.Kind == mqttsession.Seal {
		p.appended = nil
	}
	if c.Kind == mqttsession.Forwarded {
		p.forwarded.fire()
	}
}

// attribute counts sessions for their tenants and users, or with a sign of -1 takes that back.
func (p *sessionPartition) attribute(sign int64, clients ...string) {
	for _, client := range clients {
		if s := p.store.Session(client); s != nil {
			p.shareOf(client, s.User).Attribute(sign * int64(len(client)+s.Size()))
		}
	}
}

func (p *sessionPartition) shareOf(client, user string) clientmem.Share {
	return p.account.For(clientmem.OwnerOf(tenant.Of(client)), clientmem.OwnerOf(user))
}

// Replay implements coordinator.State.
func (p *sessionPartition) Replay(record []byte) error { return p.store.Apply(record) }

// DurableState implements coordinator.State.
func (p *sessionPartition) DurableState() []byte { return p.store.Snapshot() }

// prepare issues a ticket, and names the connection to close first. Nothing depends on that name being current, so it
// needs no fence check. c.Clean says that the connection has no will and a session that ends with it.
func (p *sessionPartition) prepare(c *mqttsession.Command) ([]byte, error) {
	var result mqttsession.Result
	alone := !p.s.deps.Member.Failover()
	// No write confirms a provisional verdict, so this broker must know that it still owns the partition. Without its
	// lease, a successor may hold a persistent session or a will for this client by now.
	if c.Clean && !alone && !p.s.deps.Storage.CanServeReads() {
		return nil, coordinator.ErrNotCoordinator
	}
	err := p.Do(func() {
		previous := p.latestHolder(c.Client)
		delete(p.tickets, c.Client)
		if alone && c.Clean && p.store.Session(c.Client) == nil && !p.store.HasUnsent(c.Client) {
			result.Verdict = mqttsession.Unlogged // the only broker sees every takeover itself
			return
		}
		if previous != c.Holder {
			result.Previous = previous
		}
		provisional := c.Clean && !p.hasLastingState(c.Client)
		if provisional {
			result.Verdict = mqttsession.Provisional
		}
		p.lastTicket++
		result.Ticket = p.lastTicket
		p.tickets[c.Client] = ticket{holder: c.Holder, number: p.lastTicket, at: p.s.h.Now(), provisional: provisional}
	})
	return result.Encode(), err
}

// latestHolder returns the newest connection that may be serving a client, or the zero value. The runtime's mutex is
// held.
func (p *sessionPartition) latestHolder(client string) mqttsession.Holder {
	if t := p.tickets[client]; t.provisional {
		return t.holder
	}
	if logging, found := p.connecting[client]; found && !logging.lasting {
		return logging.holder
	}
	if stored := p.store.Session(client); stored != nil {
		return stored.Holder
	}
	return mqttsession.Holder{}
}

// hasLastingState reports whether a client has a persistent session, a will or unsent messages. Its next CONNACK must
// wait until those are durably dealt with. The runtime's mutex is held.
func (p *sessionPartition) hasLastingState(client string) bool {
	stored := p.store.Session(client)
	return stored != nil && (stored.Expiry > 0 || stored.Will != nil) ||
		p.connecting[client].lasting || p.store.HasUnsent(client)
}

// submit logs a connection's command, and returns its encoded result.
func (p *sessionPartition) submit(sc *host.Scope, c *mqttsession.Command) ([]byte, error) {
	p.revokeWills(sc, c)
	c.Now = p.s.h.Wall().UnixMilli()
	record := c.Encode()
	stateMax := stream.MaxState
	response, err := p.Ask(sc, func(token uint64) {
		if p.logging > loggingBytesMax {
			p.Reply(token, nil)
			return
		}
		if refusal := p.admit(c, len(record), stateMax); refusal.Verdict != mqttsession.Done {
			p.Reply(token, refusal.Encode())
			return
		}
		if c.Kind == mqttsession.Connect {
			lasting := p.connecting[c.Client].lasting || c.Expiry > 0 || c.Will != nil
			p.connecting[c.Client] = loggingConnect{holder: c.Holder, lasting: lasting}
		}
		p.append(token, record)
	})
	switch {
	case errors.Is(err, coordinator.ErrNotCoordinator):
		return nil, replica.Explain(replica.ErrUnknownOutcome, "the MQTT session has moved to another broker")
	case err == nil && response == nil:
		return nil, errOwnerBusy
	}
	return response, err
}

func (p *sessionPartition) append(token uint64, record []byte) {
	p.logging += len(record)
	p.Append(struct{}{}, token, record)
}

// admit decides whether a command of that size is logged. A Connect needs the client's latest ticket. Any command of
// the ticket's holder, except an Update, uses the ticket up.
func (p *sessionPartition) admit(c *mqttsession.Command, size, stateMax int) (r mqttsession.Result) {
	if c.Kind != mqttsession.Update {
		t := p.tickets[c.Client]
		if c.Kind == mqttsession.Connect && (t.holder != c.Holder || t.number != c.Sequence) {
			return mqttsession.Result{Verdict: mqttsession.NoTicket}
		}
		if t.holder == c.Holder {
			delete(p.tickets, c.Client)
		}
	}
	if size > p.roomFor(c, stateMax) || size > p.s.deps.Storage.Log.MaxEntry() {
		r.Verdict = mqttsession.Full
	}
	return r
}

// roomFor returns how large a command may be. Only a new persistent session and new subscriptions are held to the fair
// part of their tenant and user. Other commands have no limit, unless they add a session, a will or messages.
func (p *sessionPartition) roomFor(c *mqttsession.Command, stateMax int) int {
	stored := p.store.Session(c.Client)
	newcomers, growth := p.account.Free()
	// A quarter of the snapshot is left for progress, which is never refused.
	snapshot := stateMax - stateMax/4 - p.store.Memory() - p.logging
	lasting := func(user string) int {
		return int(p.shareOf(c.Client, user).FairPart(int64(min(newcomers, snapshot*sessionPartitions))))
	}
	room := growth
	switch {
	case c.Kind == mqttsession.Connect && c.Expiry == 0:
		room = max(newcomers, freeConnectBytes)
	case c.Kind == mqttsession.Connect && (stored == nil || stored.Expiry == 0):
		room = lasting(c.User)
	case stored != nil && stored.GrowsBy(&c.Changes):
		room = lasting(stored.User) - min(sessionsLeftMin*(stored.Size()+c.Changes.Size()), p.store.Memory()/4)
	case c.Will == nil && len(c.Changes.Publish) == 0:
		return math.MaxInt
	}
	if len(c.Changes.Publish) > 0 {
		room = min(room, outboxBytesMax-p.store.OutboxBytes())
	}
	return min(room, snapshot)
}

// awaitOutbox waits until all of a client's messages in the outbox are in their topic.
func (p *sessionPartition) awaitOutbox(sc *host.Scope, client string) error {
	for {
		seen, unsent := p.forwarded.count(), false
		if err := p.Do(func() { unsent = p.store.Unsent(client) > p.appended[client] }); err != nil || !unsent {
			return err
		}
		if err := p.forwarded.wait(sc, seen, 0); err != nil {
			return replica.Explain(replica.ErrUnknownOutcome, "waiting for the leader of the topic "+MessageTopic)
		}
	}
}

// signal lets tasks wait for a change of state that the runtime's mutex guards, on which they cannot wait themselves. A
// waiter reads count, checks the state, and then passes the count to wait, so a fire in between is not missed.
type signal struct {
	mu    host.Mutex
	cond  host.Cond
	fired uint64
}

func (s *signal) init(h host.Host) {
	s.mu.Init(h)
	s.cond.Init(h, &s.mu)
}

func (s *signal) fire() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.fired++
	s.cond.Broadcast()
}

func (s *signal) count() uint64 {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.fired
}

// wait returns once the count differs from seen.
func (s *signal) wait(sc *host.Scope, seen uint64, until host.Time) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	for s.fired == seen {
		if err := s.cond.Wait(sc, until); err != nil {
			return err
		}
	}
	return nil
}
