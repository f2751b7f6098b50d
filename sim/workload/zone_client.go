package workload

import (
	"cmp"
	"strings"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/weirmq/weir/sim"
	"github.com/weirmq/weir/sim/check"
)

// From docs/operate/zones.md and clients.md.
const (
	fallbackIDBase = 1_000_000_000
	aliasIDBase    = 2_000_000_000
	aliasBlock     = 100
)

// brokerBehind returns the broker that an id in a response stands for.
func brokerBehind(id int32) int32 {
	if id >= aliasIDBase {
		return (id - aliasIDBase) / aliasBlock
	}
	return id % fallbackIDBase
}

// zoning is what the clients of a run with zone routing know of its cluster.
type zoning struct {
	w       *sim.World
	machine func(broker int32) string
	work    *check.Work
}

// UseZones gives most Kafka clients of a crowd a zone. machine returns where a broker runs.
func UseZones(c *Crowd, machine func(broker int32) string) {
	c.zoning = zoning{c.w, machine, &c.exercised}
}

// zoneView is the zone of one client, and the brokers behind the addresses that it was told. The oracles need those,
// because a tunnel's address names only its entry. A nil zoneView is that of a client without a zone.
type zoneView struct {
	zoning
	zone    string
	targets map[string]string // the machine to which each address leads
	entries map[int32]string  // the machine at which the tunnel to each broker begins
}

// newZoneView draws the zone of a crowd's latest client. The cluster of a restore drill has none.
func newZoneView(c *Crowd, client int32) *zoneView {
	if c.zoning.w != c.w {
		return nil
	}
	rng := stream(c.plan.Seed, "client zone", int32(c.guided))
	zoned := rng.IntN(8) > 0
	// Its many small reads take minutes through tunnels. Only its logins use those of the SASL listener.
	if routing := c.settings.Cluster.Routing; client == progressID && (routing == nil || !routing.SASL) {
		zoned = !zoned
	}
	if !zoned {
		return nil
	}
	return &zoneView{c.zoning, pick(rng, c.settings.Cluster.Nodes...).Rack, map[string]string{}, map[int32]string{}}
}

// clientID returns id as the client sends it.
func (v *zoneView) clientID(id string) string {
	if v == nil {
		return id
	}
	return id + ",zone=" + v.zone
}

// learn notes the addresses in a response that has arrived on a line.
func (v *zoneView) learn(l *line, resp kmsg.Response) {
	if v == nil {
		return
	}
	if l.entry() != "" {
		v.work.Add(WorkTunneled, 1)
	}
	switch r := resp.(type) {
	case *kmsg.MetadataResponse:
		for _, b := range r.Brokers {
			v.told(b.NodeID, b.Host, b.Port)
		}
	case *kmsg.ProduceResponse:
		for _, b := range r.Brokers {
			v.told(b.NodeID, b.Host, b.Port)
		}
	case *kmsg.FetchResponse:
		for _, b := range r.Brokers {
			v.told(b.NodeID, b.Host, b.Port)
		}
	case *kmsg.FindCoordinatorResponse:
		v.told(r.NodeID, r.Host, r.Port)
	}
}

func (v *zoneView) told(broker int32, entry string, port int32) {
	if port == 0 { // a failover hint has withdrawn the address
		return
	}
	target := v.machine(brokerBehind(broker))
	v.targets[hostPort(entry, port)] = target
	if entry == target {
		return
	}
	if before := v.entries[broker]; before != "" && before != entry {
		v.work.Add(WorkRoutesMoved, 1)
	}
	v.entries[broker] = entry
}

// target returns the machine to which an address leads, or "" if the client was not told of it.
func (v *zoneView) target(addr string) string {
	if v == nil {
		return ""
	}
	return v.targets[addr]
}

// machineAt returns the machine of the broker that responds at an address.
func (v *zoneView) machineAt(addr string) string {
	return cmp.Or(v.target(addr), machineOf(addr))
}

// entry returns the machine through which the connection is tunneled, or "".
func (l *line) entry() string {
	if l.target == "" || l.target == machineOf(l.addr) {
		return ""
	}
	return machineOf(l.addr)
}

// broker returns the direct address of the broker that responds on the connection.
func (l *line) broker() string {
	if l.target == "" {
		return l.addr
	}
	return l.target + ":" + plaintextPort
}

func machineOf(addr string) string {
	name, _, _ := strings.Cut(addr, ":")
	return name
}
