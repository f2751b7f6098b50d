package check

import "sync"

// Judge runs every checker over the history. least is what the history must at
// least have exercised: a run in which nothing was acknowledged breaks no promise
// and proves none.
//
// A partition that Sweep found broken is not searched by Linear: its verdict is
// known, and a search without solution is the slow kind.
//
// The logs, the anomalies and the registers are judged side by side, each into a
// verdict of its own; these are put together in this order, whichever ends first.
func Judge(h *History, least Counts) *Verdict {
	v := &Verdict{}
	x := buildIndex(h, v)
	var anomalies *jepsen
	var registers *Verdict
	var rest sync.WaitGroup
	rest.Go(func() { anomalies = x.jepsen() })
	rest.Go(func() { registers = Registers(h) })
	x.logs(v)
	rest.Wait()
	anomalies.report(v)
	v.merge(registers)
	transactions(h, v)
	features(h, v)
	if v.Total == 0 {
		v.demand(least)
	}
	return v
}

func (x *index) logs(v *Verdict) {
	if v.Total > 0 {
		x.sweep(v)
		return
	}
	broken := x.sweep(v)
	for n := range x.parts {
		if !broken[n] {
			x.linear(n, v)
		}
	}
}
