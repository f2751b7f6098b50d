package main

import (
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/weirmq/weir/controller/api"
	"github.com/weirmq/weir/host"
	"github.com/weirmq/weir/internal/elastic/cost"
	"github.com/weirmq/weir/metadata"
	"github.com/weirmq/weir/rpc"
)

const fencedListMax = 10

// clusterSource samples a cluster: the inventory from a replica of the metadata, and the readings over RPC.
type clusterSource struct {
	*clusterClient
	sc      *host.Scope
	members []api.Member // the controllers
}

// withClusterSource runs fn on the cluster of the first controller that responds.
func withClusterSource(addrs []string, tls clusterTLS, fn func(usageSource) error) error {
	err := errors.New("the node knows no controller; set --cluster to the --cluster-listen address of one")
	for _, addr := range addrs {
		reached := false
		err = withCluster(adminTarget{addr: addr, tls: tls}, func(sc *host.Scope, c *clusterClient) error {
			status, err := askStatus(sc, c.pool, addr)
			if err != nil {
				return fmt.Errorf("contact the controller at %s: %w", addr, err)
			}
			reached = true
			return fn(&clusterSource{clusterClient: c, sc: sc, members: controllersIn(status)})
		})
		if reached {
			break
		}
	}
	return err
}

// controllersIn returns the members of a status. A founder lists itself without node id and address at first.
func controllersIn(status api.StatusAnswer) []api.Member {
	for i, m := range status.Members {
		if m.ID == status.Self.ID {
			status.Members[i] = status.Self
		}
	}
	return status.Members
}

func (s *clusterSource) annotate(r *meterReport) {
	sc, cancel := s.sc.Child(s.h.Now().Add(usageTimeout))
	defer cancel()
	if _, err := s.meta.Sync(sc); err != nil {
		r.Missing = append(r.Missing,
			"no controller quorum is reachable: stored bytes, volumes and the list of nodes may be out of date")
	}
	billed := s.nodeAddresses()
	var fenced []string
	s.meta.Read(func(state *metadata.State) {
		id, _ := state.Cluster()
		r.Cluster = id.Base64()
		for _, b := range state.Brokers() {
			if !b.Deregistered && billed[b.ID] == nil {
				fenced = append(fenced, fmt.Sprint(b.ID))
			}
		}
	})
	if more := len(fenced) - fencedListMax; more > 0 {
		fenced = append(fenced[:fencedListMax], fmt.Sprint(more, " more"))
	}
	if len(fenced) > 0 {
		r.Assumptions = append(r.Assumptions,
			"The instances of fenced brokers are gone, and are no longer billed: "+strings.Join(fenced, ", ")+".")
	}
}

func (s *clusterSource) sample() cost.Sample {
	addrs := s.nodeAddresses()
	ids := slices.Sorted(maps.Keys(addrs))
	sample := cost.Sample{Nodes: make([]cost.NodeSample, len(ids))}
	g := host.NewGroup(s.h, s.sc)
	for i, id := range ids {
		g.Go("usage", func(sc *host.Scope) error {
			sample.Nodes[i] = s.readNode(sc, id, addrs[id])
			return nil
		})
	}
	s.meta.Read(func(state *metadata.State) { sample.Inventory = cost.TakeInventory(state) })
	_ = g.Wait() // its tasks return no error
	s.refreshMembers()
	return sample
}

// nodeAddresses returns the controllers and live brokers. A replaced controller can have two addresses for a while.
func (s *clusterSource) nodeAddresses() map[int32][]string {
	addrs := map[int32][]string{}
	s.meta.Read(func(state *metadata.State) {
		for _, b := range state.Brokers() {
			if b.Live {
				addrs[b.ID] = []string{b.Address}
			}
		}
	})
	for _, m := range s.members {
		if !slices.Contains(addrs[m.Node], m.Addr) {
			addrs[m.Node] = append(addrs[m.Node], m.Addr)
		}
	}
	return addrs
}

// refreshMembers asks one controller for the list of controllers, and turns to the next if it does not respond.
func (s *clusterSource) refreshMembers() {
	status, err := askStatus(s.sc, s.pool, s.addr)
	if err == nil && len(status.Members) > 0 {
		s.members = controllersIn(status)
	} else if len(s.members) > 0 {
		failed := slices.IndexFunc(s.members, func(m api.Member) bool { return m.Addr == s.addr })
		s.addr = s.members[(failed+1)%len(s.members)].Addr
	}
}

func (s *clusterSource) readNode(sc *host.Scope, id int32, addrs []string) cost.NodeSample {
	sample := cost.NodeSample{Node: id}
	for _, addr := range addrs {
		var reading cost.Reading
		var status *rpc.Status
		body, err := s.pool.Call(sc, addr, cost.ReadingMethod, nil, clusterAsk)
		if err == nil {
			err = json.Unmarshal(body, &reading)
		}
		switch {
		case errors.As(err, &status) && status.Code == rpc.CodeNoMethod:
			sample.Problem = "its release has no meter; upgrade it"
		case errors.Is(err, rpc.ErrUnreachable), errors.Is(err, rpc.ErrUnknown):
			sample.Problem = "no response from " + addr
		case err != nil:
			sample.Problem = err.Error()
		case reading.Node != id:
			sample.Problem = fmt.Sprintf("node %d now has its address %s", reading.Node, addr)
		default:
			return cost.NodeSample{Node: id, Reading: &reading}
		}
	}
	return sample
}
