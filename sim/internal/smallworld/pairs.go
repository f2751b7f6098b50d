package smallworld

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/weirmq/weir/fault"
	"github.com/weirmq/weir/internal/host"
	"github.com/weirmq/weir/sim"
)

const (
	// procedureTime outlasts a move, a drain or a recovery of a small world, from its first proposal on.
	procedureTime = 600 * time.Millisecond
	// pairSteps is how many steps of such a procedure get a crash and a pause. The seed chooses them.
	pairSteps = 5
	// briefOutage outlasts the retries of a request that is only a hint, such as a listing, so that its fallback runs.
	briefOutage = 2 * time.Second
)

// procedureStarts has the proposal that begins the move, the drain or the recovery after an event.
var procedureStarts = map[string]string{
	"move-leader": "propose.begin-move", "notice-leader": "propose.drain", "crash-leader": "propose.fence",
}

// secondEvents hit the node that is about to take a step of a procedure: the old leader, its successor, the recoverer
// or the controller.
func secondEvents() []event {
	failCall := func(step fault.Step) func(*world, *member) {
		return func(x *world, _ *member) { x.callFault = &step }
	}
	return []event{
		{name: "crash", happen: crash, harm: loss, stall: failoverStall},
		{name: "pause", happen: pauseFor(longPause), harm: loss, silences: true, stall: longPause + resumeStall},
		{name: "store-error", stall: storeBlip + retryStall, happen: func(x *world, m *member) {
			x.failStore(m, sim.Faults{StoreError: sim.Always}, storeBlip)
		}},
		{name: "store-outage", stall: briefOutage + outageStall, happen: func(x *world, m *member) {
			x.failStore(m, sim.Faults{StoreError: sim.Always}, briefOutage)
		}},
		{name: "disk-error", stall: retryStall, happen: func(x *world, _ *member) {
			x.w.Inject(fault.Step{At: x.w.Now(), Nth: 1, Target: x.step.volume, Kind: diskFaults[x.step.op]})
		}},
		{name: "stale-listing", stall: retryStall, happen: func(x *world, _ *member) {
			x.w.Inject(fault.Step{At: x.w.Now(), Nth: 1, Target: sim.StoreNode, Kind: fault.StaleList, For: time.Minute})
		}},
		{name: "call-lost", atCalls: true, stall: callStall, happen: failCall(fault.Step{Kind: fault.CallFailed, Arg: 1})},
		{name: "response-lost", atCalls: true, stall: callStall,
			happen: failCall(fault.Step{Kind: fault.CallLate, For: lateCall, Arg: 1})},
	}
}

// sequel is the second event of a world.
type sequel struct {
	happen func(*world, *member)
	step   step
}

// followedBy returns the pair of two events. It may do the harm of either, and stall clients for as long as both.
func (e event) followedBy(second event, at step) event {
	e.name += "+" + second.name
	e.then = &sequel{second.happen, at}
	e.touches |= at.partsAffected()
	e.harm = max(e.harm, second.harm)
	e.silences = e.silences || second.silences
	e.lasts = e.duration() + procedureTime + second.stall
	e.stall += second.stall
	return e
}

// partsAffected returns the brokers whose clients may notice a failure of the node that takes a step.
func (s step) partsAffected() part {
	for p := front; p < controller; p <<= 1 {
		if p.String() == s.machine {
			return p
		}
	}
	return applicationBrokers | other
}

// pairsOf lists a sample of the worlds in which a second event falls inside the procedure that a world's event
// begins.
func pairsOf(w World) (list []World) {
	s, first, at := w.setup, w.event, w.step
	start := procedureStarts[first.name]
	if start == "" || !s.paired {
		return nil
	}
	x := newWorld(s, nil)
	x.procedure = &procedure{start: start}
	_ = x.run(first, at) // w reports its own failure
	for n, second := range secondEvents() {
		steps := x.procedure.stepsFor(second)
		most := pairSteps
		if second.harm == 0 { // each failed request has a retry of its own, which no other step would test
			most = max(1, len(steps))
		}
		for _, i := range sample(len(steps), most, s.Seed+uint64(n)) {
			pair := first.followedBy(second, steps[i])
			list = append(list, World{fmt.Sprint(pair.name, "/", i+1), s, pair, at})
		}
	}
	return list
}

// sample returns at most so many indexes below n, evenly apart. Successive shifts reach all of them.
func sample(n, most int, shift uint64) (indexes []int) {
	stride := max(1, (n+most-1)/most)
	for i := int(shift % uint64(stride)); i < n; i += stride {
		indexes = append(indexes, i)
	}
	return indexes
}

// procedure records the steps of a move, a drain or a recovery. Its methods do nothing if it is nil.
type procedure struct {
	start string    // the site of its first proposal
	began host.Time // 0 until then
	steps []step
}

// note keeps the first step of each kind, so that the many commits of clients do not crowd out the others.
func (p *procedure) note(s step) {
	if p == nil {
		return
	}
	if p.began == 0 && s.site == p.start {
		p.began = s.at
	}
	isInside := p.began != 0 && s.at > p.began && s.at < p.began.Add(procedureTime)
	if isInside && !slices.ContainsFunc(p.steps, func(old step) bool { return old.what == s.what }) {
		p.steps = append(p.steps, s)
	}
}

var diskFaults = map[sim.Op]fault.Kind{
	sim.OpRead: fault.ReadError, sim.OpWrite: fault.WriteError, sim.OpSync: fault.SyncError,
}

func (p *procedure) noteIO(call sim.Call) {
	if _, canFail := diskFaults[call.Op]; p != nil && canFail && strings.Contains(call.Task, "recover") {
		volume, _, _ := strings.Cut(call.Target, ":")
		what := fmt.Sprintf("%s makes a %s of %s", call.Machine, call.Op, call.Target)
		p.note(step{at: call.At, what: what, machine: call.Machine, op: call.Op, volume: call.Machine + ":" + volume})
	}
	if p != nil && (call.Op == sim.OpSync || call.Op >= sim.OpStorePut) {
		role := strings.TrimRight(call.Machine, "123") // of the controllers, their leader syncs first
		what := fmt.Sprintf("the task %s of %s makes a %s", call.Task, role, call.Op)
		p.note(step{at: call.At, what: what, machine: call.Machine, op: call.Op})
	}
}

// stepsFor returns the steps at which an event has an effect on the procedure.
func (p *procedure) stepsFor(e event) []step {
	return slices.DeleteFunc(slices.Clone(p.steps), func(s step) bool { return !s.suits(e) })
}

func (s step) suits(second event) bool {
	switch {
	case s.site != "" && !strings.HasPrefix(s.site, "propose."):
		return false // a client's request has caused it
	case second.atCalls:
		return s.site != ""
	case second.name == "disk-error":
		return s.volume != ""
	case second.name == "stale-listing":
		return s.op == sim.OpStoreList
	case strings.HasPrefix(second.name, "store-"):
		return s.op >= sim.OpStorePut
	}
	return s.volume == ""
}

// playSequel lets the second event happen, if the world has one.
func (x *world) playSequel() error {
	then := x.event.then
	if then == nil {
		return nil
	}
	if err := x.w.RunUntil(then.step.at - 1); err != nil {
		return err
	}
	x.step = then.step
	x.target = x.members[slices.IndexFunc(x.members, func(m *member) bool { return m.Name() == then.step.machine })]
	x.interrupted = x.event.harm == loss
	then.happen(x, x.target)
	return nil
}
