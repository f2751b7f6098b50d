package faultlog

import (
	"cmp"
	"errors"
	"slices"
	"time"

	"github.com/weirmq/weir/host"
)

// Symptom is how a broker failed to serve a valid request.
type Symptom string

// The symptoms.
const (
	Refused      Symptom = "refused"
	Disconnected Symptom = "disconnected"
	TimedOut     Symptom = "left without a response"
	// Evicted is a producer or a group member that has lost its epoch before its timeout.
	Evicted Symptom = "fenced"
	// Throttled needs a quota, and no fault explains it.
	Throttled Symptom = "throttled"
	// NotAccepted is a dial that has failed.
	NotAccepted Symptom = "refused a connection"
)

// SymptomOf classifies the error of a dial, a read or a write.
func SymptomOf(err error) Symptom {
	if errors.Is(err, host.ErrTimeout) {
		return TimedOut
	}
	return Disconnected
}

const (
	// Patience is how long a client must have waited for its timeout to need a cause.
	Patience = 3 * time.Second
	// retryWait is the longest that weir waits before it tries again: the backoff of a store request, and the timeout
	// of a dial or of one attempt at another broker.
	retryWait = 5 * time.Second
	// storeTimeout is how long a request waits that an unreachable store has swallowed.
	storeTimeout = 10 * time.Second
	// reliefGrace is how long a connection may still work after its broker has begun to end it.
	reliefGrace = 2 * time.Second
	// tunnelGrace is how long a tunnel waits for a relay object, and how long those of an old route drain.
	tunnelGrace = 2 * time.Second
	// handoverMax is how long a move or a drain excuses itself. Beyond that, a fault must be holding it up.
	handoverMax = 20 * time.Second
)

// evicting faults make a timer run fast, deliver an old request, or give the client another coordinator.
const evicting = WallClock | Drift | Repeat | Link | Pause | Down | Stopping | Move | Fenced | Recovery

// Request is a valid request that a broker did not serve.
type Request struct {
	Symptom        Symptom
	Client, Broker string // machines
	Entry          string // the machine through which the connection is tunneled, if any
	// Since is when the client sent it. For Disconnected it is when the connection last worked.
	Since host.Time
	// NeedsLevel says that the protocol is refused until the cluster is upgraded.
	NeedsLevel bool
	// Disowned says that the broker has denied being the leader or the coordinator.
	Disowned bool
}

// Deployment is what Explain needs to know of the system under test.
type Deployment struct {
	Lease   time.Duration // 0 for a standalone server
	Clients []string      // the machines that run no node
}

// aftermath is how long after its end a fault can still keep a request from being served. In a cluster, the
// controllers may first have to elect a leader, which then waits out the leases of its predecessor.
func (d Deployment) aftermath(f Fault) time.Duration {
	if f.Kind == Relief {
		return reliefGrace
	}
	if f.Kind&(Relay|Reroute) != 0 {
		return tunnelGrace
	}
	wait := retryWait + 2*d.Lease
	if f.Kind == Store && f.window {
		wait += storeTimeout
	}
	return wait
}

// concerns reports whether a fault can cause a request's symptom. Any broker may lead what the request needs, so all
// nodes count. Of the clients' machines and links only the request's own count, and those cause no refusal.
func (d Deployment) concerns(f Fault, r Request) bool {
	switch {
	case r.Symptom == Throttled, r.Symptom == Evicted && f.Kind&evicting == 0:
		return false
	case f.Kind == Overload && (r.Symptom == NotAccepted || r.Disowned):
		return false
	case f.Kind == Relief:
		return r.NeedsLevel && r.Symptom == Disconnected && f.Machine == r.Broker
	case f.Kind == Relay:
		return r.Symptom == TimedOut && r.Entry != "" && (f.Machine == r.Entry || f.Machine == r.Broker)
	case f.Kind == Reroute && r.Entry == "":
		return r.Symptom == Disconnected && f.Machine == r.Broker && f.Peer == r.Client
	case f.Kind == Reroute:
		return r.Symptom != Refused && f.Machine == r.Entry && f.Peer == r.Broker
	case f.Kind == OldLevel:
		return r.NeedsLevel && (r.Symptom == Refused || r.Symptom == Disconnected)
	case f.Kind&(Move|Draining) != 0 && r.Since.Sub(f.From) > handoverMax:
		return false
	case f.Kind == Repeat: // a second InitProducerId or LeaveGroup ends the client's own epoch
		return r.Symptom == Evicted && f.Touches(r.Client)
	case !slices.Contains(d.Clients, f.Machine) && !slices.Contains(d.Clients, f.Peer):
		// A jump of the wall clock ends a lease or a transaction early.
		return f.Kind != WallClock || d.Lease > 0 || r.Symptom == Evicted
	}
	onPath := f.Touches(r.Client) && (f.Peer == "" || f.Touches(cmp.Or(r.Entry, r.Broker)))
	return onPath && r.Symptom != Refused && f.Kind != WallClock
}

// Explain returns the fault that explains a request. If none does, it returns the last one that could have.
func (l *Log) Explain(r Request, d Deployment) (cause Fault, explained bool) {
	concerns := func(f Fault) bool { return d.concerns(f, r) }
	cause, explained = l.Cause(r.Broker, Any, func(f Fault) bool {
		return f.Until >= r.Since.Add(-d.aftermath(f)) && concerns(f)
	})
	if !explained {
		cause = l.Last(r.Broker, Any, concerns)
	}
	return cause, explained
}
