package appcluster

import (
	"fmt"
	"slices"
	"time"

	"github.com/weirmq/weir/fault"
	"github.com/weirmq/weir/fault/appfault"
	"github.com/weirmq/weir/internal/host"
	"github.com/weirmq/weir/weirtest/internal/bridge"
)

// Faults says what an Injector may do.
type Faults struct {
	Kinds appfault.Kind
	// Numbers, unless nil, are the only faults of the plan that may happen.
	Numbers       []int
	LongestOutage time.Duration
	// StableAddresses gives the replacement of a lost machine the name and the node id of that.
	StableAddresses bool
	// WithoutSilence has every machine that is lost reset its connections and refuse new ones.
	WithoutSilence bool
	// Instances returns the processes of the application that a fault may hit now.
	Instances func() []Instance
	// StrikeGroup begins a fault of a consumer group. The world then calls report if that happens, and end either way.
	StrikeGroup func(f appfault.Fault, m appfault.Member, report func(text string), end func())
	// OnFault is told of each fault that happens. One that finds no target does not.
	OnFault func(f appfault.Fault, text string)
}

// Instance is a running process of the application.
type Instance struct {
	Client *bridge.Client
	// Crash kills the process at this instant, and starts another after some time. The world then calls onRestart.
	Crash func(absence time.Duration, onRestart func())
}

// Injector carries out the plan of a seed.
type Injector struct {
	Faults
	cluster *Cluster
	plan    *appfault.Plan
	stopped bool
	ongoing int // outages

	// The pacers of the things that can be away.
	servers, instances, groups *appfault.Pacer
	links                      map[*bridge.Client]*appfault.Pacer

	// members has the member of a consumer group that each machine has last spoken as.
	members map[*bridge.Client]appfault.Member

	isMoving   bool
	nextLongAt host.Time // before which no outage is long
	lastEnd    host.Time // of the outages so far
}

// Inject returns an Injector that counts requests from now on.
func (c *Cluster) Inject(faults Faults) *Injector {
	seed := c.cfg.Seed
	return &Injector{
		Faults: faults, cluster: c, plan: appfault.NewPlan(seed, appfault.SomeKinds(seed, faults.Kinds), faults.Kinds),
		servers: appfault.NewClusterPacer(), groups: appfault.NewGroupPacer(), links: map[*bridge.Client]*appfault.Pacer{},
		members: map[*bridge.Client]appfault.Member{},
		// A consumer group waits 45 s for a member that has died, and must get some work done after that.
		instances: &appfault.Pacer{PerEpisode: 2, Recovery: 90 * time.Second, RestRequests: 300, ProgressRequests: 15},
	}
}

// Stop prevents further faults. Those that have happened run their course, and it returns how long that is to take.
//
// The addresses of lost machines begin to refuse. A client without timeouts would otherwise wait minutes for TCP
// keepalive, long after the test has been told that the cluster is well.
func (in *Injector) Stop() time.Duration {
	in.stopped = true
	in.WithoutSilence = true
	for _, m := range in.cluster.members {
		if !m.Alive() {
			m.Boot(nil)
		}
	}
	return max(0, in.lastEnd.Sub(in.cluster.World.Now()))
}

// IsStopped reports whether Stop has been called.
func (in *Injector) IsStopped() bool { return in.stopped }

// HasHealed reports whether the faults that have happened are over.
func (in *Injector) HasHealed() bool { return in.ongoing == 0 && !in.isMoving && in.cluster.IsWhole() }

// Count sets off the faults that wait for some bytes of a connection, before those are passed on. member is the one
// that a heartbeat among them names.
func (in *Injector) Count(link *bridge.Link, moments appfault.Moments, member appfault.Member) {
	client := link.Client()
	for _, pacer := range []*appfault.Pacer{in.servers, in.instances, in.groups, in.linkPacer(client)} {
		pacer.Count(moments)
	}
	if moments&appfault.Heartbeat != 0 {
		in.members[client] = member
	}
	for _, f := range in.plan.Count(moments, in.possibleKinds(client)) {
		if in.Numbers == nil || slices.Contains(in.Numbers, f.Number) {
			in.setOff(f, link)
		}
	}
}

func (in *Injector) possibleKinds(client *bridge.Client) appfault.Kind {
	kinds := appfault.AllKinds
	if _, isMember := in.members[client]; !isMember {
		kinds &^= appfault.GroupKinds
	}
	if !slices.ContainsFunc(in.Instances(), func(c Instance) bool { return c.Client == client }) {
		kinds &^= appfault.InstanceKinds
	}
	return kinds
}

func (in *Injector) setOff(f appfault.Fault, link *bridge.Link) {
	switch f.Kind {
	case appfault.LostResponse, appfault.HalfResponse:
		link.LoseResponse(func(size int) (int, bool) { return in.loseResponse(f, link, size) })
	case appfault.LostRequest:
		if in.reset(f, link, "a request from %s to %s is lost, and the connection resets") {
			link.Mute() // the application's write must succeed, as it does into a socket's buffer
		}
	case appfault.Reset:
		in.after(f.Delay, func() { in.reset(f, link, "a connection between %s and %s resets") })
	case appfault.Cut, appfault.SlowLink:
		if f.Rand().IntN(2) == 0 { // it holds up this very request
			f.Delay = 0
		}
		in.after(f.Delay, func() { in.disturbLink(f, link) })
	case appfault.KillInstance, appfault.CutInstance:
		in.setOffAtInstance(f, link)
	case appfault.Rebalance, appfault.Expiry:
		in.after(f.Delay, func() { in.strikeGroup(f, link.Client()) })
	default:
		in.after(f.Delay, func() { in.strikeCluster(f, in.cluster.brokerOn(link.Peer())) })
	}
}

// reset breaks a connection, unless that has ended. The format takes the names of its two machines.
func (in *Injector) reset(f appfault.Fault, link *bridge.Link, format string) (hasHappened bool) {
	if in.stopped || !link.IsOpen() {
		return false
	}
	in.OnFault(f, fmt.Sprintf(format, link.Client().Name(), in.cluster.brokerOn(link.Peer())))
	link.Reset()
	return true
}

func (in *Injector) strikeGroup(f appfault.Fault, client *bridge.Client) {
	if o, hasBegun := in.begin(f, in.groups); hasBegun {
		in.StrikeGroup(o.Fault, in.members[client], func(text string) { in.OnFault(f, text) }, o.end)
	}
}

func (in *Injector) after(d time.Duration, f func()) { in.cluster.World.After(host.Time(d), f) }

func (in *Injector) linkPacer(c *bridge.Client) *appfault.Pacer {
	if in.links[c] == nil {
		in.links[c] = &appfault.Pacer{PerEpisode: 1, Recovery: 2 * time.Second, RestRequests: 20}
	}
	return in.links[c]
}

// outage is a fault that lasts.
type outage struct {
	appfault.Fault
	end func() // must be called once it is over
}

// longOutageShare is the part of the time that long outages may take, as one in so many.
const longOutageShare = 5

// begin returns a fault with its final length, unless the faults have ended or its pacer asks for a rest.
func (in *Injector) begin(f appfault.Fault, pacer *appfault.Pacer) (_ outage, hasBegun bool) {
	world := in.cluster.World
	if in.stopped || !pacer.Begin(f, world.Now().Sub(0)) {
		return outage{}, false
	}
	f.Lasts = min(f.Lasts, in.LongestOutage)
	long := time.Duration(f.LongShare * float64(in.LongestOutage)).Round(time.Millisecond)
	if long > f.Lasts && world.Now() >= in.nextLongAt {
		f.Lasts = long
		in.nextLongAt = world.Now().Add(longOutageShare * long)
	}
	in.ongoing++
	in.lastEnd = max(in.lastEnd, world.Now().Add(f.Lasts))
	return outage{f, func() {
		in.ongoing--
		pacer.End(world.Now().Sub(0))
	}}, true
}

func (in *Injector) loseResponse(f appfault.Fault, link *bridge.Link, size int) (arriving int, isLost bool) {
	if in.stopped {
		return 0, false
	}
	from, to := in.cluster.brokerOn(link.Peer()), link.Client().Name()
	if f.Kind == appfault.LostResponse || size == 1 {
		in.OnFault(f, fmt.Sprintf("a response from %s to %s is lost, and the connection resets", from, to))
		return 0, true
	}
	arriving = 1 + f.Rand().IntN(size-1)
	in.OnFault(f, fmt.Sprintf("a response from %s to %s is lost after %d of its bytes, and the connection resets",
		from, to, arriving))
	return arriving, true
}

// disturbLink cuts or slows the path between the two machines of a connection.
func (in *Injector) disturbLink(f appfault.Fault, link *bridge.Link) {
	client, broker := link.Client(), in.cluster.brokerOn(link.Peer())
	o, hasBegun := in.begin(f, in.linkPacer(client))
	if !hasBegun {
		return
	}
	step := fault.Step{Kind: fault.Partition, Target: broker.Name() + ">" + client.MachineName(), For: o.Lasts}
	text := fmt.Sprintf("no packet passes between %s and %s for %v", client.Name(), broker, o.Lasts)
	if f.Kind == appfault.SlowLink {
		step.Kind = fault.SlowLink
		step.Arg = f.Choice
		text = fmt.Sprintf("the link from %s to %s carries at most 32 KiB/s for %v", broker, client.Name(), o.Lasts)
	}
	in.OnFault(f, text)
	in.cluster.World.Inject(step)
	in.after(o.Lasts+1, o.end)
}

func (in *Injector) setOffAtInstance(f appfault.Fault, link *bridge.Link) {
	switch {
	case f.Delay > 0:
		in.after(f.Delay, func() { in.strikeInstance(f, link.Client()) })
	case in.strikeInstance(f, link.Client()):
		link.Mute() // the process has ended just before this request
	}
}

// strikeInstance hits the instance that has sent a request, or another if that one is not to be hit.
func (in *Injector) strikeInstance(f appfault.Fault, sender *bridge.Client) (hasHappened bool) {
	candidates := in.Instances()
	if len(candidates) == 0 {
		return false
	}
	i := slices.IndexFunc(candidates, func(c Instance) bool { return c.Client == sender })
	if i < 0 {
		i = f.Rand().IntN(len(candidates))
	}
	target := candidates[i]
	o, hasBegun := in.begin(f, in.instances)
	if !hasBegun {
		return false
	}
	if f.Kind == appfault.KillInstance {
		in.OnFault(f, fmt.Sprintf("%s is killed, and starts again after %v", target.Client.Name(), o.Lasts))
		target.Crash(o.Lasts, o.end)
		return true
	}
	in.OnFault(f, fmt.Sprintf("%s is cut off from the brokers for %v", target.Client.Name(), o.Lasts))
	in.cluster.Isolate(target.Client.MachineName())
	in.after(o.Lasts, func() {
		in.cluster.Reconnect(target.Client.MachineName())
		o.end()
	})
	return true
}
