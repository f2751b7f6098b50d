package custodymodel

import (
	"fmt"
	"slices"

	"github.com/weirmq/weir/sim/check/model"
)

// The properties, which the package comment explains.
const (
	noHolder     = "NoHolder"
	sharedOutage = "SharedOutage"
	noSuccessor  = "NoSuccessor"
	needlessWait = "NeedlessWait"
	workLost     = "WorkLost"
	volumeLost   = "VolumeLost"
)

// The indexes of rules.
const (
	orphansAssigned = iota
	turnsEnd
	stallReported
	eachInTurn
	otherZones
	broughtHome
	workKept
	drainingRecover
	passedOn
	machineKept
	givesWay
	witnessAsked
	nextWitness
	confirmed
	storeTested
	localKnown
	zonesKnown
	storesKnown
	othersUpload
)

// rule is a rule with the claim of what breaks without it, and after how many steps.
type rule struct {
	number, name, says string
	broken             string
	steps              int
	why                string
}

var rules = []rule{
	orphansAssigned: {
		"7", "orphans-assigned", "A WAL without a holder gets a recoverer.",
		noHolder, 2, "nobody recovers the WAL of a dead broker",
	},
	turnsEnd: {
		"7", "turns-end", "A recoverer that closes no range in time is replaced.",
		noHolder, 2, "a recoverer without the store keeps the WAL for ever",
	},
	stallReported: {
		"7", "stall-reported", "A recoverer that reports a stall is replaced before its deadline.",
		needlessWait, 7, "a recoverer that has lost the store uses up its turn",
	},
	eachInTurn: {
		"7", "each-in-turn", "Every broker has a turn before any has a second.",
		noHolder, 4, "two brokers that cannot read the WAL alternate",
	},
	otherZones: {
		"7", "other-zones", "Brokers outside the WAL's zone have turns too.",
		noHolder, 2, "a shared volume waits for a zone without brokers",
	},
	broughtHome: {
		"7", "brought-home", "A volume goes to a broker of its zone as soon as there is one.",
		needlessWait, 11, "a recoverer in the wrong zone uses up its turn",
	},
	workKept: {
		"7", "work-kept", "A recoverer in another zone keeps a volume on which it closes ranges.",
		workLost, 7, "a working recovery starts again",
	},
	drainingRecover: {
		"40", "draining-recover", "A draining broker recovers a WAL that it is expected to reach.",
		noHolder, 4, "the only broker with the volume is never asked",
	},
	passedOn: {
		"48", "passed-on", "A recoverer passes on a WAL whose volume or store it lacks.",
		needlessWait, 7, "a recoverer waits for its deadline although it knows better",
	},
	machineKept: {
		"40", "machine-kept", "A machine stays while a WAL of its broker is recovered.",
		volumeLost, 4, "scaling in destroys a local volume",
	},
	givesWay: {
		"54, 90", "gives-way", "A broker in trouble gives way to a healthy successor.",
		noHolder, 2, "a broker keeps partitions that it cannot serve",
	},
	witnessAsked: {
		"54, 90", "witness-asked", "A broker gives way only if a successor passes a test.",
		sharedOutage, 5, "a store outage fences the broker",
	},
	nextWitness: {
		"54", "next-witness", "After a No, a broker asks another successor.",
		noHolder, 3, "a broker asks only a successor that is no better off",
	},
	confirmed: {
		"54", "confirmed", "A witness must say yes for some time.",
		sharedOutage, 5, "the first broker to see an outage end fences the others",
	},
	storeTested: {
		"54", "store-tested", "A witness tests the store that is failing.",
		sharedOutage, 5, "a witness with another WAL store vouches for the data store",
	},
	localKnown: {
		"54, 90", "local-known", "Nobody succeeds a broker whose local WAL works.",
		noSuccessor, 5, "a broker leaves a WAL that only it can read",
	},
	zonesKnown: {
		"54, 90", "zones-known", "A broker whose volume works gives way only within the volume's zone.",
		noSuccessor, 5, "a broker leaves a volume that no other can attach",
	},
	storesKnown: {
		"48, 54", "stores-known", "Only a broker that writes to a WAL store succeeds another that does.",
		sharedOutage, 5, "a broker without the WAL store vouches for it",
	},
	othersUpload: {
		"27", "others-upload", "A broker is suspected for its uploads only if a successor uploads.",
		sharedOutage, 3, "the controller leader fences a broker in a store outage",
	},
}

// maxFaults bounds the faults on one path. A broker's return, the end of its fault and a change of the controller
// leader count as faults too.
const maxFaults = 5

// storyFaults is enough for every counterexample. The longer ones would otherwise cost as much as the whole model.
const storyFaults = 3

// Claims returns the model, for the table of `weir sim models`.
func Claims() *model.Claims { return claims(maxFaults) }

func claims(faults int8) *model.Claims {
	c := &model.Claims{
		Name: "custody",
		About: fmt.Sprintf("Who holds a WAL and when a broker gives way, decided by weir's own code: three brokers, two "+
			"zones, %d setups of volumes and stores, and up to %d faults. It also checks liveness: once the faults stop, "+
			"a WAL that a broker can reach gets such a holder. Delays of commands and leases are left out.",
			len(worlds), faults),
		Cases: []model.Case{{Why: "every rule on"}},
		Check: func(c model.Case) *model.Claim { return check(c, faults) },
	}
	c.Rules = modelRules()
	for _, r := range rules {
		c.Cases = append(c.Cases, model.Case{Off: []string{r.name}, Broken: r.broken, Steps: r.steps, Why: r.why})
	}
	return c
}

func modelRules() (list []model.Rule) {
	for _, r := range rules {
		list = append(list, model.Rule{Number: r.number, Name: r.name, Says: r.says})
	}
	return list
}

// check explores one case. Each has an explorer of its own, because liveness depends on which rules are disabled.
func check(c model.Case, faults int8) *model.Claim {
	if len(c.Off) > 0 {
		faults = storyFaults
	}
	x := &explorer{faults: faults, outlooks: map[state]outlook{}}
	for i, r := range rules {
		if slices.Contains(c.Off, r.name) {
			x.off |= 1 << i
		}
	}
	v := model.Explore(&model.Model[state]{
		Name: "custody", Rules: modelRules(), Acts: acts, Start: state{world: nobody},
		Next: x.next, Broken: x.broken, Say: say, Goals: goals,
	}, c.Off, model.Limit)
	// With every rule on, custody never lets the autoscaler take this step.
	v.Idle = slices.DeleteFunc(v.Idle, func(act string) bool { return act == acts[actScaleIn] })
	claim := &model.Claim{Case: c, Verdict: v}
	switch {
	case v.Cut:
		claim.Wrong = fmt.Sprintf("the walk saw %d states and was not at its end", v.States)
	case v.Broken != c.Broken || len(v.Story) != c.Steps:
		claim.Wrong = fmt.Sprintf("claimed %q after %d steps, but found %q after %d", c.Broken, c.Steps, v.Broken,
			len(v.Story))
	case len(c.Off) == 0 && len(v.Missed)+len(v.Idle) > 0:
		claim.Wrong = fmt.Sprintf("goals never reached: %v; steps never taken: %v", v.Missed, v.Idle)
	}
	return claim
}
