package check

import (
	"maps"
	"slices"
)

// Features are the histories of workloads that have their own topics and their own checker. A workload that did not
// run is nil.
type Features struct {
	Keyed       *KeyedHistory        `json:"keyed,omitempty"`
	Shares      *ShareHistory        `json:"shares,omitempty"`
	Assignments *AssignmentHistory   `json:"assignments,omitempty"`
	Sessions    *FetchSessionHistory `json:"fetch_sessions,omitempty"`
	Access      *AccessHistory       `json:"access,omitempty"`
	Queues      *QueueHistory        `json:"queues,omitempty"`
	AMQP        *QueueHistory        `json:"amqp,omitempty"`
	MQTT        *MQTTHistory         `json:"mqtt,omitempty"`
	Tenants     *TenantHistory       `json:"tenants,omitempty"`
	Usage       *UsageHistory        `json:"usage,omitempty"`
	// Tasks is the history of a streams group. An active task is its input partition; a standby task is a partition of
	// a made-up topic for its process.
	Tasks *AssignmentHistory `json:"tasks,omitempty"`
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
		checkQueues(f.AMQP, v)
	}
	if f.Queues != nil {
		checkQueues(f.Queues, v)
	}
	if f.Assignments != nil {
		checkAssignments(h, f.Assignments, v, assignmentWork{WorkHandovers, WorkMembersExpired, WorkStaleRefused})
	}
	if f.Tasks != nil {
		checkAssignments(h, f.Tasks, v, assignmentWork{WorkTaskHandovers, WorkStreamsExpired, WorkStreamsRefused})
	}
	if f.Sessions != nil {
		checkFetchSessions(h, v)
	}
	if f.Access != nil {
		checkAccess(h, v)
	}
	if f.MQTT != nil {
		checkMQTT(f.MQTT, v)
	}
	if f.Tenants != nil {
		checkTenants(h, v)
	}
	if f.Usage != nil {
		checkUsage(h, v)
	}
}

// Work counts, by name, how often a feature was seen to do its job.
type Work map[string]int

// Add adds n to one count.
func (w *Work) Add(name string, n int) {
	if n == 0 {
		return
	}
	if *w == nil {
		*w = Work{}
	}
	(*w)[name] += n
}

// Merge adds every count of other.
func (w *Work) Merge(other Work) {
	for _, name := range slices.Sorted(maps.Keys(other)) {
		w.Add(name, other[name])
	}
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
		queueFalsifications(), mqttFalsifications(), usageFalsifications(),
		fetchSessionFalsifications(), churnFalsifications(), accessFalsifications(), tenantFalsifications())
}
