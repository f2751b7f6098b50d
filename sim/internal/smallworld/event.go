package smallworld

import (
	"slices"
	"time"

	"github.com/weirmq/weir/controller/health"
	"github.com/weirmq/weir/fault"
	"github.com/weirmq/weir/internal/host"
	"github.com/weirmq/weir/sim"
	"github.com/weirmq/weir/sim/internal/resident"
)

// harm is the most that an event may do to a client besides delaying it. Each includes those before it, and 0 is no
// error at all.
type harm int

const (
	// redirects are the errors that tell a Kafka client of a new leader or coordinator.
	redirects harm = iota + 1
	// refusals are any errors on a connection that stays. The outcome of a request may be unknown.
	refusals
	// failures also close connections.
	failures
	// loss is that of what a broker knew and had not stored, such as an acknowledgement.
	loss
	// eviction ends a session, a membership or a transaction. No event may: they all outlast every bound.
	eviction
)

// event is the one thing that goes wrong in a world.
type event struct {
	name   string
	target part
	happen func(x *world, target *member)
	// atCalls makes it happen at each internal call, instead of at each I/O step.
	atCalls bool
	// late says that its harm comes long after its step, so that one step stands for all.
	late bool

	// touches is the brokers whose clients may notice it.
	touches part
	harm    harm
	// stall is how much longer than usual a message may take.
	stall time.Duration
	// These apply, if they allow more, to an application that is connected to the target.
	harmConnected  harm
	stallConnected time.Duration
	// lasts is for how long after the event a message may be delayed, if that is longer than the stall.
	lasts time.Duration
	// keepsConnections says that only a protocol without error responses may close a connection, whatever the harm.
	keepsConnections bool
	// silences says that a node or a link stops responding, which the others may report.
	silences bool
	// hints says that a library gets a failover hint although the event does not touch it.
	hints bool
	// returnsAfter, unless 0, is when a broker that was lost serves again.
	returnsAfter time.Duration
	// reported, unless empty, must show in the health of some node.
	reported health.Cause
	// then, unless nil, follows inside the move, the drain or the recovery that the event begins.
	then *sequel
}

func (e event) duration() time.Duration { return max(e.lasts, e.stall, e.stallConnected) }

// mayReport reports whether the event is a cause for a problem in the health of some node.
func (e event) mayReport(cause health.Cause, isTarget bool) bool {
	return e.silences && (isTarget || cause != health.Isolated)
}

// How long the events themselves last.
const (
	shortPause   = time.Second
	longPause    = 8 * time.Second
	restartTime  = time.Second
	storeBlip    = 50 * time.Millisecond
	storeOutage  = 8 * time.Second
	longElection = 4 * time.Second
	lateCall     = 200 * time.Millisecond
)

// nothing lasts long enough for the timers of idle brokers to fire: uploads, sweeps and expiries.
var nothing = event{name: "nothing", happen: func(*world, *member) {}, target: other, lasts: 75 * time.Second}

// eventsOf lists those that happen at each step of a setup.
func eventsOf(s Setup) (list []event) {
	if s.zonal { // no other broker can take over, so the partition waits for its own, which is fenced by then
		return []event{{
			name: "late-restart-leader", target: leader, touches: leader, happen: restartAfter(longPause),
			harm: loss, stall: longPause + resumeStall,
		}}
	}
	if s.load != nil {
		return loadEvents(s)
	}
	if s.stores != "" {
		return zonalEvents(s)
	}
	for _, target := range []part{front, leader, coordinator, other} {
		if target&(s.uses|other) != 0 { // a broker that the application does not use is like the bystander's
			list = append(list, brokerEvents(s, target)...)
		}
	}
	for _, link := range [][2]part{{front, leader}, {front, coordinator}, {leader, coordinator}} {
		if s.uses&link[0] != 0 && s.uses&link[1] != 0 {
			list = append(list, linkEvent(link[0], link[1]))
		}
	}
	list = append(list, combinedNodeEvent(s))
	if s.routed {
		list = append(list, event{name: "greedy-neighbour", target: front, happen: stallNeighbour, lasts: longPause})
	}
	return slices.Concat(list, controllerEvents(), storeEvents(s), callEvents())
}

func brokerEvents(s Setup, target part) []event {
	list := []event{
		{name: "crash", happen: crash, harm: loss, stall: failoverStall},
		{name: "restart", happen: restartAfter(restartTime), harm: loss, stall: failoverStall, returnsAfter: restartTime},
		// A dial during the pause is repeated a second later.
		{name: "short-pause", happen: pauseFor(shortPause), stall: shortPause + moveStall, lasts: 2 * shortPause},
		{
			name: "pause", happen: pauseFor(longPause), harm: loss, silences: true,
			stall: failoverStall, stallConnected: longPause + resumeStall, returnsAfter: longPause,
		},
		{name: "cut", happen: isolate, harm: loss, silences: true, stall: failoverStall, stallConnected: isolationStall},
		{
			name: "notice", happen: notice, harmConnected: failures, stall: moveStall, lasts: drainDelay + 2*time.Second,
		},
	}
	if target == leader || target == coordinator {
		list = append(list, event{name: "move", happen: moveAway,
			harmConnected: redirects, stall: moveStall, lasts: time.Second})
	}
	// A client that dials a machine without power waits for its own timeout, so only brokers do that here.
	if target&(s.connects|other) == 0 {
		list = append(list, event{name: "power-loss", happen: losePower, harm: loss, stall: failoverStall})
	}
	for i := range list {
		list[i].name += "-" + target.String()
		list[i].target = target
		list[i].touches = target
	}
	return list
}

// controllerEvents hit the leader of the controllers. Any request may wait for its successor, but no client may lose
// its connection.
func controllerEvents() []event {
	list := []event{
		{name: "crash-controller", happen: crash},
		{name: "pause-controller", happen: pauseFor(longPause), silences: true},
		{name: "cut-controller", happen: isolate, silences: true},
		{name: "long-election", happen: splitControllers, silences: true, harm: refusals, stall: longElection},
	}
	for i := range list {
		list[i].target = controller
		list[i].touches = applicationBrokers | other
		list[i].stall += failoverStall
	}
	return list
}

// combinedNodeEvent is the loss of a node that has both roles, and leads in both. The failover waits for an election.
func combinedNodeEvent(s Setup) event {
	end := losePower
	if s.connects&leader != 0 {
		end = crash
	}
	return event{
		name: "crash-leader-and-controller", target: leader, touches: applicationBrokers | other,
		harm: loss, stall: 2 * failoverStall,
		happen: func(x *world, m *member) {
			end(x, x.playing(controller))
			end(x, m)
		},
	}
}

func crash(_ *world, m *member) { m.crash() }

func losePower(_ *world, m *member) {
	m.up = nil
	m.Kill()
}

func restartAfter(d time.Duration) func(*world, *member) {
	return func(x *world, m *member) {
		m.crash()
		x.w.After(host.Time(d), func() { x.boot(m) })
	}
}

func notice(x *world, m *member) { x.leave(m) }

func pauseFor(d time.Duration) func(*world, *member) {
	return func(_ *world, m *member) { m.Pause(d) }
}

// isolate cuts a node from all others for good. It keeps its clients and the store.
func isolate(x *world, m *member) {
	for _, peer := range x.members {
		if peer != m {
			x.cut(m, peer)
		}
	}
}

// splitControllers keeps them from electing a leader until the brokers' leases have ended.
func splitControllers(x *world, _ *member) {
	controllers := x.members[brokerCount:]
	for i, m := range controllers {
		x.cut(m, controllers[(i+1)%len(controllers)])
	}
	x.w.After(host.Time(longElection), x.w.Heal)
}

// moveAway moves what a broker leads to the bystander's.
func moveAway(x *world, from *member) {
	x.move(func(topic string) part {
		if x.playing(partOf(topic)) == from {
			return other
		}
		return partOf(topic)
	})
}

// linkEvent cuts the link between two brokers for good.
func linkEvent(a, b part) event {
	return event{
		name: "cut-" + a.String() + "-from-" + b.String(), target: a, touches: a | b,
		happen: func(x *world, m *member) { x.cut(m, x.playing(b)) },
		harm:   failures, keepsConnections: true, stall: failoverStall, silences: true,
	}
}

// storeEvents make the store fail the application's brokers. With volume WALs, only relay objects and dormant
// partitions depend on it.
func storeEvents(s Setup) []event {
	failing := func(faults sim.Faults, lasts time.Duration) func(*world, *member) {
		return func(x *world, _ *member) {
			for _, p := range []part{front, leader, coordinator} {
				x.failStore(x.playing(p), faults, lasts)
			}
		}
	}
	refusing, forgetting := sim.Faults{StoreError: sim.Always}, sim.Faults{StoreAppliedError: sim.Always}
	outage := event{
		name: "store-outage", happen: failing(refusing, storeOutage), harm: failures,
		stall: storeOutage + outageStall, lasts: storeOutage + outageStall,
	}
	wakes := s.load != nil && s.load.idleTopics > 0
	if !s.ObjectWAL && !wakes {
		outage.stall = relayStall
	}
	list := []event{
		{name: "store-error", happen: failing(refusing, storeBlip), stall: storeBlip + retryStall},
		{name: "store-response-lost", happen: failing(forgetting, storeBlip), stall: storeBlip + retryStall},
		outage,
	}
	if s.routed && !s.ObjectWAL {
		list[2].reported = health.ZoneRoutingDegraded
		corruption := list[2]
		corruption.name = "relay-corruption"
		corruption.happen = failing(sim.Faults{BodyFlipped: sim.Always}, storeOutage)
		list = append(list, corruption)
	}
	for i := range list {
		list[i].target = leader
		if s.ObjectWAL || s.routed || wakes {
			list[i].touches = applicationBrokers
		}
	}
	return list
}

func (x *world) failStore(m *member, faults sim.Faults, lasts time.Duration) {
	m.SetFaults(&faults)
	x.w.After(host.Time(lasts), func() { m.SetFaults(nil) })
}

// callEvents make one internal call fail, and then also tell its caller that it has no time to repeat the call.
func callEvents() (list []event) {
	const lastAttempt = 2 // see docs/reference/fault-plan.md for the arguments of these steps
	for _, kind := range []struct {
		name string
		step fault.Step
	}{
		{"call-refused", fault.Step{Kind: fault.CallFailed}},
		{"call-lost", fault.Step{Kind: fault.CallFailed, Arg: 1}},
		{"call-late", fault.Step{Kind: fault.CallLate, For: lateCall}},
		{"call-response-lost", fault.Step{Kind: fault.CallLate, For: lateCall, Arg: 1}},
	} {
		add := func(name string, step fault.Step) {
			e := event{
				name: name, target: leader, happen: func(x *world, _ *member) { x.callFault = &step }, atCalls: true,
				touches: applicationBrokers, harm: loss, keepsConnections: true, stall: callStall,
			}
			if step == (fault.Step{Kind: fault.CallFailed}) { // the caller knows the outcome, and can try again
				e.harm = failures
			}
			list = append(list, e)
		}
		add(kind.name, kind.step)
		kind.step.Arg |= lastAttempt
		add("last-"+kind.name, kind.step)
	}
	return list
}

// stallNeighbour adds a consumer that shares the application's route and reads no response.
func stallNeighbour(x *world, _ *member) {
	h := x.application.h
	h.Go(nil, "neighbour", func(sc *host.Scope) {
		if err := resident.Stall(h, sc, x.clientsOf(applicationName, x.Scenario, 0)); sc.Err() == nil {
			x.w.Fail(err)
		}
	})
}
