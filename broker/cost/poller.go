package cost

import (
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/weirmq/weir/controller/api"
	"github.com/weirmq/weir/controller/metadata"
	"github.com/weirmq/weir/internal/host"
	"github.com/weirmq/weir/internal/rpc"
)

// askTimeout bounds one call, so that a dead node does not hold up a sample.
const askTimeout = 2 * time.Second

// Poller samples a cluster: the inventory from a replica of the metadata, and the readings over RPC.
type Poller struct {
	h       host.Host
	pool    *rpc.Pool
	meta    metadata.Service
	addr    string       // of the controller that is asked for the members
	members []api.Member // the controllers
}

// NewPoller begins with the status of the controller at addr, and follows the membership from there.
func NewPoller(h host.Host, pool *rpc.Pool, meta metadata.Service, addr string, status api.StatusAnswer) *Poller {
	return &Poller{h: h, pool: pool, meta: meta, addr: addr, members: controllersIn(status)}
}

// controllersIn returns the members of a status. The controller that created the cluster at first lists itself without
// node id and address, so its entry is replaced by status.Self.
func controllersIn(status api.StatusAnswer) []api.Member {
	for i, m := range status.Members {
		if m.ID == status.Self.ID {
			status.Members[i] = status.Self
		}
	}
	return status.Members
}

// Sample reads all nodes at once. It does not fail: a node that cannot be read has a Problem, and the inventory is the
// last one known.
func (p *Poller) Sample(sc *host.Scope) Sample {
	addrs := p.nodeAddresses()
	ids := slices.Sorted(maps.Keys(addrs))
	sample := Sample{Nodes: make([]NodeSample, len(ids))}
	g := host.NewGroup(p.h, sc)
	for i, id := range ids {
		g.Go("usage", func(sc *host.Scope) error {
			sample.Nodes[i] = p.readNode(sc, id, addrs[id])
			return nil
		})
	}
	p.meta.Read(func(state *metadata.State) { sample.Inventory = TakeInventory(state) })
	_ = g.Wait() // its tasks return no error
	p.refreshMembers(sc)
	return sample
}

// Fenced returns the brokers that samples leave out although they have not deregistered.
func (p *Poller) Fenced() (ids []int32) {
	sampled := p.nodeAddresses()
	p.meta.Read(func(state *metadata.State) {
		for _, b := range state.Brokers() {
			if !b.Deregistered && sampled[b.ID] == nil {
				ids = append(ids, b.ID)
			}
		}
	})
	return ids
}

// nodeAddresses returns the controllers and live brokers. A replaced controller can have two addresses for a while.
func (p *Poller) nodeAddresses() map[int32][]string {
	addrs := map[int32][]string{}
	p.meta.Read(func(state *metadata.State) {
		for _, b := range state.Brokers() {
			if b.Live {
				addrs[b.ID] = []string{b.Address}
			}
		}
	})
	for _, m := range p.members {
		if !slices.Contains(addrs[m.Node], m.Addr) {
			addrs[m.Node] = append(addrs[m.Node], m.Addr)
		}
	}
	return addrs
}

// refreshMembers asks one controller for the list of controllers, and turns to the next if it does not respond.
func (p *Poller) refreshMembers(sc *host.Scope) {
	var status api.StatusAnswer
	body, err := p.pool.Call(sc, p.addr, api.Status, nil, askTimeout)
	if err == nil {
		status, err = api.DecodeStatus(body)
	}
	if err == nil && len(status.Members) > 0 {
		p.members = controllersIn(status)
	} else if len(p.members) > 0 {
		failed := slices.IndexFunc(p.members, func(m api.Member) bool { return m.Addr == p.addr })
		p.addr = p.members[(failed+1)%len(p.members)].Addr
	}
}

func (p *Poller) readNode(sc *host.Scope, id int32, addrs []string) NodeSample {
	sample := NodeSample{Node: id}
	for _, addr := range addrs {
		var reading Reading
		body, err := p.pool.Call(sc, addr, ReadingMethod, nil, askTimeout)
		if err == nil {
			err = json.Unmarshal(body, &reading)
		}
		switch {
		case errors.Is(err, rpc.ErrUnreachable), errors.Is(err, rpc.ErrUnknown):
			sample.Problem = "no response from " + addr
		case err != nil:
			sample.Problem = err.Error()
		case reading.Node != id:
			sample.Problem = fmt.Sprintf("node %d now has its address %s", reading.Node, addr)
		default:
			return NodeSample{Node: id, Reading: &reading}
		}
	}
	return sample
}
