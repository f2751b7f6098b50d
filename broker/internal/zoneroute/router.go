package zoneroute

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"math"
	"slices"
	"sync/atomic"
	"time"

	"github.com/weirmq/weir/broker/internal/clientmem"
	"github.com/weirmq/weir/broker/internal/frontend"
	"github.com/weirmq/weir/broker/internal/session"
	"github.com/weirmq/weir/broker/internal/stats"
	"github.com/weirmq/weir/broker/internal/zoneroute/tunnel"
	"github.com/weirmq/weir/controller/metadata"
	"github.com/weirmq/weir/internal/callsite"
	"github.com/weirmq/weir/internal/host"
	"github.com/weirmq/weir/internal/rpc"
	"github.com/weirmq/weir/internal/zone"
	"github.com/weirmq/weir/objectstore"
)

// reportAfter is how long a problem must last before health checks report it. A failover or the next assignment of
// routes repairs most problems sooner.
const reportAfter = 5 * time.Second

// Deps are the parts of the broker that a Router uses.
type Deps struct {
	Gateway  *frontend.Gateway
	Member   *session.Member
	Store    objectstore.Store
	Memory   clientmem.Share
	Counters *stats.RoutingCounters
	Zone     string
	// Listeners are the broker's Kafka listeners, of which one is routed.
	Listeners frontend.Listeners
	// WALBudget returns the request budget that the operator has set; see zone.Routing.Pace.
	WALBudget func() float64
}

// Router is one broker's part in zone routing, which keeps the records of Kafka clients from crossing zones over the
// network. It publishes this broker's offer, follows the routes in metadata, and runs an entry for each route that is
// assigned to this broker. It is a frontend.Frontend that must come after Kafka's.
//
// The task "zoneroute.follow" alone replaces table and starts and stops entries. A published table is never modified,
// so requests read it without a lock. Routing affects only cost and latency: a client without a route gets the broker's
// direct address, and no rule of storage or fencing depends on it.
type Router struct {
	Deps
	h        host.Host
	cfg      zone.Routing
	listener frontend.Listener // only its name and security; no name if the configured one does not exist
	mux      *tunnel.Mux
	fallback *frontend.Port
	table    atomic.Pointer[table]  // the one in effect
	pending  atomic.Pointer[change] // nil if that is the latest

	mu       host.Mutex        // guards the fields below
	declined map[int64]problem // by the target's epoch
	unrouted problem
}

// problem is a reason for direct traffic. The zero value is none.
type problem struct {
	text  string
	since host.Time
}

// New returns a Router without routes.
func New(deps Deps, cfg zone.Routing) *Router {
	r := &Router{Deps: deps, h: deps.Gateway.Supervisor.Host, cfg: cfg, declined: map[int64]problem{}}
	r.mu.Init(r.h)
	r.table.Store(&table{})
	r.listener = findListener(deps.Listeners, cfg.Listener)
	r.mux = tunnel.New(r.h, tunnel.Config{
		Store: deps.Store, Memory: deps.Memory, Counters: deps.Counters,
		Call: func(sc *host.Scope, until host.Time, broker int32, e rpc.Endpoint, request []byte) ([]byte, error) {
			return deps.Member.Call(sc, callsite.ZoneTunnel, until, broker, e, request)
		},

		Pace: r.pace, Scale: cfg.Scale,
		RequiresLogin: r.listener.Security.RequiresLogin(),
		Accept:        func(s *tunnel.Stream) { r.Gateway.AdmitTunneled(s, r.listener.Name, tunnel.BaseWindow) },
	})
	return r
}

func (r *Router) pace() zone.Pace { return r.cfg.Pace(r.WALBudget()) }

func findListener(all frontend.Listeners, name string) frontend.Listener {
	for _, l := range append([]frontend.Listener{{Name: all.Name, Security: all.Security}}, all.More...) {
		l.Name = cmp.Or(l.Name, l.Security.Protocol())
		if name == "" || l.Name == name {
			return l
		}
	}
	return frontend.Listener{}
}

// Listen implements frontend.Frontend.
func (r *Router) Listen() (err error) {
	switch {
	case !r.Member.Failover() || r.Zone == "":
		return errors.New("zone routing needs a cluster, and the zone of each broker (--cluster-listen, --rack)")
	case r.listener.Name == "":
		return fmt.Errorf("no Kafka listener is named %q (--zone-routing-listener)", r.cfg.Listener)
	case r.cfg.FirstPort < 1 || r.cfg.Ports < 2 || r.cfg.FirstPort+r.cfg.Ports-1 > math.MaxUint16:
		return errors.New("zone routing needs at least two ports between 1 and 65535 (--zone-routing-ports)")
	}
	r.fallback, err = r.Gateway.BindFallback(r.listener.Name, int32(r.cfg.FirstPort))
	return err
}

// Start implements frontend.Frontend.
func (r *Router) Start() {
	sup := r.Gateway.Supervisor
	r.mux.Start(sup.Root, r.Member.ClusterID.String(), tunnel.Broker{ID: r.Member.NodeID, Epoch: r.Member.Epoch})
	r.Member.Meta.Read(func(s *metadata.State) { r.table.Store(readTable(s)) })
	sup.Go("zoneroute.follow", r.follow)
	sup.Go("zoneroute.publish", r.publish)
	r.h.Go(sup.Root, "zoneroute.accept", r.fallback.Accept)
}

// Register makes s serve the tunnels of other brokers.
func (r *Router) Register(s *rpc.Server) { r.mux.Register(s) }

// Stop delivers the bytes that are left in the tunnels after the Gateway has drained their connections.
func (r *Router) Stop(sc *host.Scope) { r.mux.Stop(sc) }

// follow keeps the table current, and runs an entry for each of this broker's routes.
func (r *Router) follow(sc *host.Scope) error {
	var known tableInputs
	var entries []*entry
	var next change
	for index := uint64(0); ; {
		applied, err := r.Member.Meta.Wait(sc, index, next.due)
		if err != nil && !errors.Is(err, host.ErrTimeout) {
			return nil // the broker is ending
		}
		index = max(index, applied)
		var t *table
		r.Member.Meta.Read(func(s *metadata.State) {
			if inputs := inputsOf(s); !inputs.equal(known) {
				known, t = inputs, readTable(s)
			}
		})
		if t != nil {
			if rest, changed := r.table.Load().withoutBroken(t); changed {
				entries = r.updateEntries(sc, r.putInEffect(rest), entries)
			}
			next = change{t, r.dueAt(t)}
			r.noteUnrouted(unroutedReason(t, r.Member.Epoch))
		}
		switch {
		case next.table == nil:
		case r.h.Now() < next.due:
			r.pending.Store(new(next))
		default:
			inEffect := r.putInEffect(*next.table)
			r.pending.Store(nil)
			entries = r.updateEntries(sc, inEffect, entries)
			next = change{}
		}
	}
}

// putInEffect takes a copy, because other tasks may be reading the pending table.
func (r *Router) putInEffect(t table) *table {
	t.routedSince = r.routedSince(&t)
	t.lightUntil = r.lightUntil(&t)
	r.table.Store(&t)
	return &t
}

func (r *Router) updateEntries(sc *host.Scope, t *table, running []*entry) (next []*entry) {
	for _, e := range running {
		if via, current := t.entryFor(t.byEpoch[e.target.Epoch], r.Zone); current == e.route {
			next = append(next, e)
		} else {
			r.logChange(e.target, via)
			e.stop()
		}
	}
	for _, target := range t.members {
		via, current := t.entryFor(target, r.Zone)
		isRunning := func(e *entry) bool { return e.target == target.Broker }
		if via != nil && via.Epoch == r.Member.Epoch && !slices.ContainsFunc(next, isRunning) {
			r.logChange(target.Broker, via)
			next = append(next, r.startEntry(sc, target.Broker, current))
		}
	}
	return next
}

func (r *Router) logChange(target tunnel.Broker, via *member) {
	id := int32(-1)
	if via != nil {
		id = via.ID
	}
	r.h.Log().Info("zone route changed", "zone", r.Zone, "target", target.ID, "entry", id)
}

// unroutedReason returns why the clients in the zone of the broker with this epoch have to reach some broker in another
// zone directly, or "" if they do not.
func unroutedReason(t *table, epoch int64) string {
	self := t.byEpoch[epoch]
	switch {
	case self == nil || self.draining:
		return ""
	case t.absent != "":
		return t.absent + " takes no part in routing; start it with --zone-routing"
	}
	for _, target := range t.members {
		if via, _ := t.entryFor(target, self.zone); via == nil && target.zone != self.zone {
			return fmt.Sprintf("zone %q has no entry for broker %d; check the network, --zone-routing-ports and "+
				"that the routed listeners have the same name and security", self.zone, target.ID)
		}
	}
	return ""
}

func (r *Router) noteUnrouted(reason string) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if reason != r.unrouted.text {
		r.unrouted = problem{reason, r.h.Now()}
	}
}

// Problem returns why routing does not work as configured, or "".
func (r *Router) Problem() string {
	var problems []problem
	r.mu.Lock()
	for _, epoch := range slices.Sorted(maps.Keys(r.declined)) {
		problems = append(problems, r.declined[epoch])
	}
	problems = append(problems, r.unrouted)
	r.mu.Unlock()
	for _, p := range problems {
		if p.text != "" && r.h.Now().Sub(p.since) >= reportAfter {
			return p.text
		}
	}
	return r.mux.Problem()
}
