package check

import (
	"slices"

	"github.com/weirmq/weir/sim/messaging/msgcheck"
)

// Features are the histories of workloads that have their own topics and their own checker. A workload that did not
// run is nil.
type Features struct {
	Keyed       *KeyedHistory          `json:"keyed,omitempty"`
	Shares      *ShareHistory          `json:"shares,omitempty"`
	Assignments *AssignmentHistory     `json:"assignments,omitempty"`
	Queues      *msgcheck.QueueHistory `json:"queues,omitempty"`
	AMQP        *msgcheck.QueueHistory `json:"amqp,omitempty"`
	MQTT        *msgcheck.MQTTHistory  `json:"mqtt,omitempty"`
	Tenants     *TenantHistory         `json:"tenants,omitempty"`
}

// JudgeFeatures runs only the checkers of h.Features.
func JudgeFeatures(h *History) *Verdict {
	v := &Verdict{}
	features(h, v)
	return v
}

// features runs the checker of each workload in h.Features.
func features(h *History, v *Verdict) {
	f := &h.Features
	if f.Keyed != nil {
		checkKeyed(h, v)
	}
	if f.Shares != nil {
		checkShares(h, v)
	}
	if f.AMQP != nil {
		v.addFindings(msgcheck.CheckQueues(f.AMQP))
	}
	if f.Queues != nil {
		v.addFindings(msgcheck.CheckQueues(f.Queues))
	}
	if f.Assignments != nil {
		checkAssignments(h, v)
	}
	if f.MQTT != nil {
		v.addFindings(msgcheck.CheckMQTT(f.MQTT))
	}
	if f.Tenants != nil {
		checkTenants(h, v)
	}
}

func (v *Verdict) addFindings(found *msgcheck.Findings) {
	for _, violation := range found.Violations {
		v.add(violation.Kind, Partition{}, nil, "%s", violation.Text)
	}
	v.Work.Merge(found.Work)
}

// Falsification changes a valid history into one that a checker must reject. It shows that a workload records enough
// for that checker to fail.
type Falsification struct {
	Name  string
	Finds ViolationKind       // must be among the violations afterwards
	Apply func(*History) bool // reports false, and changes nothing, if the history has nothing to falsify
}

// Falsifications returns at least one falsification for each checker. The first applies to any history with an
// acknowledged produce.
func Falsifications() []Falsification {
	return slices.Concat(logFalsifications(), keyedFalsifications(), shareFalsifications(), assignmentFalsifications(),
		ofFeature(msgcheck.QueueFalsifications(), func(f *Features) *msgcheck.QueueHistory { return f.Queues }),
		ofFeature(msgcheck.MQTTFalsifications(), func(f *Features) *msgcheck.MQTTHistory { return f.MQTT }),
		churnFalsifications(), tenantFalsifications())
}

// ofFeature applies each falsification to the history that part selects, if a run has it.
func ofFeature[H any](list []msgcheck.Falsification[H], part func(*Features) *H) (all []Falsification) {
	for _, f := range list {
		apply := func(h *History) bool {
			history := part(&h.Features)
			return history != nil && f.Apply(history)
		}
		all = append(all, Falsification{f.Name, f.Finds, apply})
	}
	return all
}
