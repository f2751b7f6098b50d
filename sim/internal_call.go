package sim

import (
	"github.com/weirmq/weir/fault"
	"github.com/weirmq/weir/internal/callsite"
)

// callEffects has the effect of each kind for an even Step.Arg, and for an odd one.
var callEffects = [...]struct {
	kind      fault.Kind
	even, odd callsite.Effect
}{
	{fault.CallFailed, callsite.Refused, callsite.RequestLost},
	{fault.CallSlow, callsite.SlowRequest, callsite.SlowResponse},
	{fault.CallLate, callsite.AppliedLate, callsite.ResponseLost},
}

// lastAttemptBit is the bit of Step.Arg that sets callsite.Fault.Last.
const lastAttemptBit = 2

// InternalCall implements callsite.Injector. Only steps strike a call; these kinds have no rate.
func (h *simHost) InternalCall(name callsite.Site) callsite.Fault {
	w := h.inc.w
	if w.cfg.OnInternalCall != nil && !h.inc.dead {
		w.self("internal call").checkHeld("internal call " + string(name))
		w.cfg.OnInternalCall(h.inc.m, string(name))
	}
	if h.inc.dead {
		return callsite.Fault{}
	}
	t := w.callSites[name]
	if t == nil {
		t = &target{}
		t.init(string(name))
		w.callSites[name] = t
	}
	for _, e := range callEffects {
		if e.kind == fault.CallLate && !name.CanBeLate() {
			continue
		}
		step := w.hit(t, &rates{}, e.kind)
		if step == nil {
			continue
		}
		delay := min(step.Lasts(), StormLeft(w))
		f := callsite.Fault{Effect: e.even, Delay: delay, Last: step.Arg&lastAttemptBit != 0}
		if step.Arg%2 == 1 {
			f.Effect = e.odd
		}
		return f
	}
	return callsite.Fault{}
}
