package custodymodel

import (
	"fmt"

	"github.com/weirmq/weir/controller/custody"
	"github.com/weirmq/weir/sim/check/model"
)

// The kinds of steps. The system's own come first, and the faults after them.
const (
	actWorld uint8 = iota
	actCheck
	actUploads
	actPlan
	actPassOn
	actClose
	actWait
	actOutageEnds
	actScaleIn
	actDie
	actReturn
	actDrain
	actLoseStore
	actStall
	actFirewall
	actHeal
	actOutage
	actNewLeader
	actOtherCloses
)

// acts are the lines of a story. %d is a broker.
var acts = []string{
	actWorld:       "the world has %s",
	actCheck:       "broker 0 asks its witnesses",
	actUploads:     "the controller leader suspects broker 0 for its uploads",
	actPlan:        "the controller leader makes a plan",
	actPassOn:      "the recoverer passes the WAL on",
	actClose:       "the recoverer closes a range",
	actWait:        "time passes",
	actOutageEnds:  "the outage ends, for broker %d first",
	actScaleIn:     "the autoscaler removes the machine of broker 0",
	actDie:         "broker %d dies",
	actReturn:      "broker %d returns",
	actDrain:       "broker %d begins to drain",
	actLoseStore:   "broker %d loses the stores",
	actStall:       "the WAL of broker %d stalls",
	actFirewall:    "broker %d becomes unreachable",
	actHeal:        "the fault of broker %d ends",
	actOutage:      "the %s fails for everybody",
	actNewLeader:   "a new controller leader forgets everything",
	actOtherCloses: "something other than the recoverer closes a range",
}

func say(step model.Step) string {
	switch line := acts[step.Act]; {
	case step.Act == actWorld:
		return fmt.Sprintf(line, worlds[step.A].name)
	case step.Act == actOutage:
		return fmt.Sprintf(line, [...]string{dataStore: "data store", walStore: "WAL store"}[step.A])
	case step.A != nobody:
		return fmt.Sprintf(line, step.A)
	default:
		return line
	}
}

// outlook is what is known of the paths without faults from a state.
type outlook uint8

const (
	unexplored outlook = iota
	settles
	doubtful // it is being explored, or some path does not settle
)

// explorer is one exploration, with a set of rules disabled.
type explorer struct {
	off      model.Rules
	faults   int8
	outlooks map[state]outlook
}

// emitter takes a step, the broker or other thing that it is about, and the state after it.
type emitter func(act uint8, about int8, to state)

// next implements model.Model.Next.
func (x *explorer) next(s state, _ model.Rules, emit func(model.Step, state)) {
	changed := func(act uint8, about int8, to state) {
		if to != s {
			emit(model.Step{Act: act, A: about}, to)
		}
	}
	switch {
	case s.world == nobody:
		for i := range int8(len(worlds)) {
			changed(actWorld, i, state{world: i, faults: x.faults, live: everybody, writing: true, waiting: ranges})
		}
	case !s.released:
		x.work(s, changed)
		changed(actScaleIn, nobody, x.scaleIn(s))
		if s.writing {
			changed(actUploads, nobody, x.watchUploads(s))
		}
		endOutage(s, changed)
		if s.faults > 0 {
			strike(s, changed)
		}
	}
}

// work emits the steps that liveness may rely on. Time passes only if there is nothing else to do.
func (x *explorer) work(s state, emit emitter) {
	idle := true
	try := func(act uint8, to state) {
		if to != s {
			idle = false
			emit(act, nobody, to)
		}
	}
	if s.writing {
		try(actCheck, x.check(s))
		return
	}
	try(actPlan, x.plan(s))
	try(actPassOn, x.passOn(s))
	try(actClose, closeRange(s))
	if idle {
		try(actWait, wait(s))
	}
}

func endOutage(s state, emit emitter) {
	if s.outage.store == noStore || s.outage.ended != 0 {
		return
	}
	for b := range int8(brokers) {
		s.outage.ended = setOf(b)
		emit(actOutageEnds, b, s)
	}
}

// strike emits every fault that can happen in s.
func strike(s state, emit emitter) {
	try := func(possible bool, act uint8, about int8, change func(*state)) {
		if possible {
			to := s
			to.faults--
			change(&to)
			emit(act, about, to)
		}
	}
	for b := range int8(brokers) {
		live := s.live.has(b)
		well := live && s.fault[b] == healthy
		try(live, actDie, b, func(to *state) { to.fence(b) })
		try(!live, actReturn, b, func(to *state) { to.live |= setOf(b) })
		try(s.seated(b), actDrain, b, func(to *state) { to.draining |= setOf(b) })
		try(well, actLoseStore, b, func(to *state) { to.fault[b] = storeless })
		try(well && s.writing, actStall, b, func(to *state) { to.fault[b] = stalled })
		try(well && s.writing, actFirewall, b, func(to *state) { to.fault[b] = unreachable })
		try(live && !well, actHeal, b, func(to *state) { to.fault[b] = healthy })
	}
	for _, which := range []store{dataStore, walStore} {
		// Not while the writer collects evidence of a fault of its own, for which the outage would then get the blame.
		possible := s.writing && s.outage.store == noStore && !s.wasBacked
		try(possible, actOutage, int8(which), func(to *state) { to.outage.store = which })
	}
	try(s.leader != leaderMemory{}, actNewLeader, nobody, func(to *state) {
		to.leader = leaderMemory{}
		to.worked = false
	})
	try(!s.writing && s.waiting == ranges, actOtherCloses, nobody, func(to *state) { to.waiting-- })
}

// broken implements model.Model.Broken.
func (x *explorer) broken(s state) string {
	if s.broken == "" && s.world != nobody && !x.settles(s) {
		return noHolder
	}
	return s.broken
}

// settles reports whether every path without faults from s leads to a good holder. A state that is met again while it
// is being explored lies on a circle. A broken state counts as settled, because the main walk reports it.
func (x *explorer) settles(s state) bool {
	s.faults = 0
	switch {
	case s.released, s.broken != "":
		return true
	case s.writing && !s.mustGiveWay() && s.outage.ended == 0:
		return true // if it gives way after all, the main walk checks the state after that
	case !s.writing && !anyBroker(s.canHold):
		return true
	}
	if known := x.outlooks[s]; known != unexplored {
		return known == settles
	}
	x.outlooks[s] = doubtful
	moved, all := false, true
	x.work(s, func(_ uint8, _ int8, to state) {
		moved = true
		all = all && x.settles(to)
	})
	if moved && all {
		x.outlooks[s] = settles
	}
	return moved && all
}

// goals keep a model that does nothing from passing.
var goals = []model.Goal[state]{
	{Name: "the WAL is recovered", Reached: func(s state) bool { return s.released }},
	{Name: "a draining broker recovers it", Reached: func(s state) bool {
		return !s.writing && s.holder > writer && s.draining.has(s.holder) && !s.leader.current
	}},
	{Name: "every broker has had a turn", Reached: func(s state) bool { return s.had == everybody }},
	{Name: "an unreachable writer is about to give way", Reached: func(s state) bool {
		return s.watches[2].verdict == custody.Warn
	}},
}
