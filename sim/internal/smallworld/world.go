package smallworld

import (
	"cmp"
	"fmt"
	"io"
	"slices"
	"strings"
	"time"

	"github.com/weirmq/weir/fault"
	"github.com/weirmq/weir/internal/host"
	"github.com/weirmq/weir/sim"
	"github.com/weirmq/weir/sim/internal/resident"
)

const (
	applicationName = "application"
	bystanderName   = "bystander"
	clientZone      = "a"

	// storeRequest is the longest that the store takes for a request. The shortest is 24 ms.
	storeRequest = 36 * time.Millisecond
	// longPoll is the longest that SQS allows, and longer than every bound.
	longPoll = 20 * time.Second
	// work is how long a consumer has each message, so that events find it in its hands.
	work = 5 * time.Millisecond
	// messageLease outlasts every bound, so a consumer that has a message can still delete it.
	messageLease = 12 * time.Second

	// poll is how often the world is looked at.
	poll = 20 * time.Millisecond
	// alarmPoll is shorter than any suspension of clients.
	alarmPoll = 400 * time.Millisecond
	// patience is how long a world waits for anything before it gives up. It outlasts every event.
	patience = 90 * time.Second
	// afterword is how long the world runs after the last message, for a duplicate to show.
	afterword = time.Second
)

// world is one run.
type world struct {
	Setup
	*cluster
	application, bystander *ledger

	event     event
	step      step
	target    *member     // of the event, once it has happened
	callFault *fault.Step // that awaits the internal call of the step
	judgedAt  host.Time   // when the warm-up ended
	checkedAt host.Time   // when the nodes were last asked for their health
	reported  bool        // one of them has reported the event

	// The steps and the internal calls between the warm-up and the event.
	steps, calls []step
	procedure    *procedure // nil unless the steps after the event are wanted
}

func newWorld(s Setup, log io.Writer) *world {
	x := &world{Setup: s}
	cfg := sim.Config{Seed: s.Seed, Log: log, Hooks: sim.Hooks{OnCall: x.noteStep}, OnInternalCall: x.noteCall}
	cfg.Store.Latency = sim.Latency{Min: storeRequest / 3, Max: storeRequest / 2} // each way
	if s.routed || s.soleEntry {
		cfg.OnSend = x.noteCrossing
	}
	if s.load != nil && s.load.idleTopics > 0 { // as on a broker with more partitions than it keeps open
		cfg.AlwaysBuggify = []string{"broker.dormant.all"}
	}
	cfg.OnPut = func(key string, b []byte) { x.zonalStores.Stored(key, b) }
	x.cluster = newCluster(sim.New(cfg), s)
	return x
}

// findSteps returns those of the first message after the warm-up, until the second is sent.
func findSteps(s Setup) (steps, calls []step, _ error) {
	x := newWorld(s, nil)
	err := x.warmUp()
	if err == nil {
		err = x.awaitMessages(2, x.w.Now())
	}
	if err := x.finish(err); err != nil {
		return nil, nil, err
	}
	round := x.application.messages[x.application.judgedFrom:]
	end := max(round[1].sentAt, round[0].doneAt())
	isOutside := func(s step) bool { return s.at <= x.judgedAt || s.at < round[0].sentAt || s.at >= end }
	return slices.DeleteFunc(x.steps, isOutside), slices.DeleteFunc(x.calls, isOutside), nil
}

func (x *world) run(e event, at step) error {
	err := x.warmUp()
	if err == nil {
		err = x.play(e, at)
	}
	return x.finish(err)
}

// finish ends the world and judges it. The verdict on a message comes first, because it says more than a timeout.
func (x *world) finish(err error) error {
	if x.isJudged() && x.w.Err() == nil {
		err = cmp.Or(judge(x.Setup, x.event, x.application), judge(x.Setup, x.event, x.bystander), err)
	}
	return cmp.Or(err, x.w.Close())
}

// isJudged reports whether the warm-up is over.
func (x *world) isJudged() bool { return x.application != nil && x.application.judgedFrom > 0 }

// warmUp forms the cluster, lets the applications create what they need, and gives each broker its part.
func (x *world) warmUp() error {
	for _, m := range slices.Backward(x.members) {
		x.boot(m)
	}
	if err := x.await("the cluster to form", x.isFormed); err != nil {
		return err
	}
	x.application = x.start(applicationName, x.Scenario, 0)
	x.bystander = x.start(bystanderName, bystander, 1)
	if err := x.fillTopics(); err != nil {
		return err
	}
	if err := x.awaitMessages(1, 0); err != nil {
		return err
	}
	x.move(partOf)
	if err := x.await("the first moves", func() bool { return len(x.misplaced(partOf)) == 0 }); err != nil {
		return err
	}
	if err := x.startLoad(); err != nil {
		return err
	}
	if err := x.awaitZonalCommits(); err != nil {
		return err
	}
	if err := x.awaitMessages(2, x.w.Now()); err != nil {
		return err
	}
	if err := x.awaitLocal(); err != nil {
		return err
	}
	x.application.judgedFrom = len(x.application.messages)
	x.bystander.judgedFrom = len(x.bystander.messages)
	x.judgedAt = x.w.Now()
	x.application.sendBurst(leaderTopic)
	return nil
}

// start starts an application on a machine of its own, at the broker with an index.
func (x *world) start(name string, s Scenario, broker int) *ledger {
	m := x.w.Machine(name)
	m.Boot(nil)
	l := &ledger{Scenario: s, name: name, w: x.w, h: m.Host(), wake: m.Host().Parker()}
	if s.load != nil {
		l.reconnect = s.load.library.Run(m.Host(), x.clientsOf(name, s, broker), l)
	} else {
		resident.Run(m.Host(), nil, x.clientsOf(name, s, broker), l)
	}
	return l
}

func (x *world) clientsOf(name string, s Scenario, broker int) resident.Config {
	at := resident.Place{Broker: broker}
	if s.routed || s.soleEntry {
		at.Zone = clientZone
	}
	return resident.Config{
		Protocol: s.protocol, Name: name, Brokers: bootstrapBrokers, ProducerAt: at, ConsumerAt: at,
		Poll: longPoll, Work: work, Lease: messageLease, Label: sim.Label,
	}
}

// play lets the event happen. The applications then send one message that finds out which of its connections have
// ended, and a last one that must meet no trouble at all.
func (x *world) play(e event, at step) error {
	if err := x.w.RunUntil(at.at - 1); err != nil {
		return err
	}
	x.event = e
	x.step = at
	x.target = x.playing(e.target)
	x.application.noteEvent()
	x.bystander.noteEvent()
	e.happen(x, x.target)
	over := x.w.Now().Add(e.duration())
	// By then weir must be ready, but the clients may not know the new leaders of their idle topics.
	if x.load != nil && x.load.burst+x.load.idleTopics > 0 {
		x.w.After(host.Time(e.duration()-libraryBackoff), func() { x.application.sendBurst() })
	}
	if err := x.playSequel(); err != nil {
		return err
	}
	if err := x.awaitMessages(1, over); err != nil {
		return err
	}
	if e.reported != "" && !x.reported {
		return fmt.Errorf("no node has reported %s", e.reported)
	}
	if x.callFault != nil {
		return fmt.Errorf("the call %s has not come again, so the world does not replay", x.step.site)
	}
	if unfired := x.w.Unfired(); e.then != nil && len(unfired) > 0 {
		return fmt.Errorf("the fault %v has struck nothing, so the world tests nothing", unfired[0])
	}
	if x.routed && e.returnsAfter > 0 { // a route that moves back closes its connections
		if err := x.awaitMessages(1, at.at.Add(e.returnsAfter+routeReturn)); err != nil {
			return err
		}
	}
	if err := x.awaitLocal(); err != nil {
		return err
	}
	x.application.stopAfter(1)
	x.bystander.stopAfter(1)
	err := x.await("the last messages", func() bool { return x.application.hasStopped() && x.bystander.hasStopped() })
	if err != nil {
		return err
	}
	end := x.w.Now().Add(afterword)
	if x.leases && x.uses&e.touches != 0 { // an acknowledgement that was lost shows when its lease ends
		end = max(end, at.at.Add(e.duration()+messageLease+afterword))
	}
	return x.w.RunUntil(end)
}

// awaitMessages waits until each application has had n round trips that began after a time.
func (x *world) awaitMessages(n int, since host.Time) error {
	return x.await("a message's round trip", func() bool {
		return x.application.doneSince(since) >= n && x.bystander.doneSince(since) >= n
	})
}

// awaitLocal waits for a message that has crossed no zone.
func (x *world) awaitLocal() error {
	return x.await("a message that stays in its zone", func() bool {
		last := x.application.last()
		return !x.routed || last.isDone() && last.crossing == ""
	})
}

func (x *world) await(what string, done func() bool) error {
	for until := x.w.Now().Add(patience); !done(); {
		if x.w.Now() > until {
			return fmt.Errorf("waited %v for %s%s", patience, what, x.lastTroubles())
		}
		if err := x.w.RunUntil(x.w.Now().Add(poll)); err != nil {
			return err
		}
		if x.isJudged() && x.w.Now().Sub(x.checkedAt) >= alarmPoll {
			x.checkedAt = x.w.Now()
			reported, err := checkAlarms(x.cluster, x.event, x.target)
			x.reported = x.reported || reported
			x.w.Fail(err)
		}
	}
	return x.w.Err()
}

func (x *world) lastTroubles() (text string) {
	for _, l := range []*ledger{x.application, x.bystander} {
		if l != nil && len(l.messages) > 0 && len(l.last().troubles) > 0 {
			text += fmt.Sprint("; ", l.last().troubles[len(l.last().troubles)-1])
		}
	}
	return text
}

// isAside reports whether a machine or an address is the bystander's or a controller's. Their traffic goes on
// regardless of the application's message.
func isAside(name string) bool {
	return slices.ContainsFunc([]string{controller.String(), other.String(), bystanderName}, func(aside string) bool {
		return strings.HasPrefix(name, aside)
	})
}

func (x *world) noteStep(call sim.Call) {
	x.procedure.noteIO(call)
	counts := call.Op == sim.OpSend || call.Op == sim.OpSync || call.Op == sim.OpStorePut
	if !counts || !x.isJudged() || x.target != nil || isAside(call.Machine) || isAside(call.Target) {
		return
	}
	if len(x.steps) == 0 || x.steps[len(x.steps)-1].at < call.At {
		what := fmt.Sprintf("the task %s of %s makes a %s to %s", call.Task, call.Machine, call.Op, call.Target)
		x.steps = append(x.steps, step{at: call.At, what: what})
	}
}

// noteCall records an internal call, or makes it fail if it is the event's.
func (x *world) noteCall(m *sim.Machine, site string) {
	call := step{at: x.w.Now(), what: m.Name() + " calls " + site, site: site, machine: m.Name()}
	switch {
	case x.target == nil && x.isJudged() && !isAside(m.Name()):
		x.calls = append(x.calls, call)
	case x.target == nil:
	case x.callFault == nil:
		x.procedure.note(call)
	case site == x.step.site && m.Name() == x.step.machine:
		f := *x.callFault
		f.At = x.w.Now()
		f.Nth = 1
		f.Target = site
		x.callFault = nil
		x.w.Inject(f)
	}
}

func (x *world) noteCrossing(from, to string, p []byte) {
	a, b := x.zoneOf(from), x.zoneOf(to)
	if a != "" && b != "" && a != b && x.protocol.HasMessage(p) {
		x.application.last().crossing = fmt.Sprintf("from %s to %s at %v", from, to, x.w.Now().Sub(0))
	}
}
