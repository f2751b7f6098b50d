package shrink

import (
	"slices"
	"strings"
	"time"

	"github.com/weirmq/weir/fault"
	"github.com/weirmq/weir/sim/workload"
)

// withCluster is a copy of the plan with other settings of its nodes: plans share them by a pointer.
func withCluster(p workload.Plan, change func(*workload.ClusterSettings)) workload.Plan {
	c := *p.Settings.Cluster
	change(&c)
	p.Settings.Cluster = &c
	return p
}

// strikes is what befalls nodes.
var strikes = List[workload.Plan, workload.Strike]{
	Name: "strikes",
	Get: func(p workload.Plan) []workload.Strike {
		if p.Settings.Cluster == nil {
			return nil
		}
		return p.Settings.Cluster.Strikes
	},
	Set: func(p workload.Plan, l []workload.Strike) workload.Plan {
		return withCluster(p, func(c *workload.ClusterSettings) { c.Strikes = l })
	},
}

// frozen are the nodes that stay in trouble for ever.
var frozen = List[workload.Plan, workload.Frozen]{
	Name: "frozen nodes",
	Get: func(p workload.Plan) []workload.Frozen {
		if p.Settings.Cluster == nil {
			return nil
		}
		return p.Settings.Cluster.Frozen
	},
	Set: func(p workload.Plan, l []workload.Frozen) workload.Plan {
		return withCluster(p, func(c *workload.ClusterSettings) { c.Frozen = l })
	},
}

// oneByOne has each kill of several nodes be as many kills, so that one of them can go without the others.
func oneByOne(p workload.Plan) (_ workload.Plan, differs bool) {
	var list []workload.Strike
	for _, s := range strikes.Get(p) {
		if s.Kind != workload.StrikeKill || len(s.Nodes) < 2 {
			list = append(list, s)
			continue
		}
		differs = true
		for _, name := range s.Nodes {
			s.Nodes = []string{name}
			list = append(list, s)
		}
	}
	if !differs {
		return p, false
	}
	return strikes.Set(p, list), true
}

// fewerNodes takes nodes away: first all that a world can do without, then one after another, the last first.
func fewerNodes(s *Search[workload.Plan]) {
	const name = "nodes"
	if s.best.Settings.Cluster == nil {
		return
	}
	nodes := s.best.Settings.Cluster.Nodes
	founder := slices.IndexFunc(nodes, func(n workload.ClusterNode) bool { return n.Controller })
	broker := slices.IndexFunc(nodes, func(n workload.ClusterNode) bool { return n.Broker && n.Late == 0 })
	least, differs := onlyNodes(s.best, func(i int) bool { return i == founder || i == broker })
	if differs && s.varied(name, len(nodes), least) {
		return
	}
	for gone := len(nodes) - 1; gone >= 0 && s.Left() > 0; gone-- {
		if p, differs := onlyNodes(s.best, func(i int) bool { return i != gone }); differs {
			s.varied(name, len(s.best.Settings.Cluster.Nodes), p)
		}
	}
}

// onlyNodes keeps some nodes of a plan, and of strikes, frozen nodes and faults those that hit one of them. It returns
// false if that changes nothing or leaves no world that could pass.
func onlyNodes(p workload.Plan, keep func(i int) bool) (_ workload.Plan, differs bool) {
	var nodes []workload.ClusterNode
	var gone []string
	for i, n := range p.Settings.Cluster.Nodes {
		if keep(i) {
			nodes = append(nodes, n)
		} else {
			gone = append(gone, n.Name)
		}
	}
	isGone := func(name string) bool { return slices.Contains(gone, name) }
	fewer := withCluster(p, func(c *workload.ClusterSettings) {
		c.Nodes = nodes
		c.Frozen = slices.DeleteFunc(slices.Clone(c.Frozen), func(f workload.Frozen) bool { return isGone(f.Node) })
		var list []workload.Strike
		for _, s := range c.Strikes {
			named := len(s.Nodes) > 0
			s.Nodes = slices.DeleteFunc(slices.Clone(s.Nodes), isGone)
			// Without names a strike would hit another node; a split names only who is on the leader's side.
			if !named || len(s.Nodes) > 0 || s.Kind == workload.StrikeSplit {
				list = append(list, s)
			}
		}
		c.Strikes = list
	})
	fewer.Faults = slices.DeleteFunc(slices.Clone(p.Faults), func(s fault.Step) bool {
		from, to, _ := strings.Cut(s.Target, ">")
		return isGone(machineOf(from)) || isGone(machineOf(to))
	})
	return fewer, len(gone) > 0 && serves(fewer.Settings.Cluster)
}

// machineOf is the machine of a fault's target, which may be one of its volumes.
func machineOf(target string) string {
	name, _, _ := strings.Cut(target, ":")
	return name
}

// serves tells whether a world could pass: its first controller is there from the beginning, for it founds the
// cluster, and so is a broker that nothing takes away for ever. Without this a plan would fail for want of nodes, and
// that would pass for the failure of a cluster that stands still.
func serves(c *workload.ClusterSettings) bool {
	founder := slices.IndexFunc(c.Nodes, func(n workload.ClusterNode) bool { return n.Controller })
	return founder >= 0 && c.Nodes[founder].Late == 0 && slices.ContainsFunc(c.Nodes, func(n workload.ClusterNode) bool {
		return n.Broker && n.Late == 0 && !slices.ContainsFunc(c.Strikes, func(s workload.Strike) bool {
			return s.ForEver() && slices.Contains(s.Nodes, n.Name)
		})
	})
}

// plainerCluster are changes that leave less to think about in how nodes work together.
func plainerCluster() []func(workload.Plan) (workload.Plan, bool) {
	set := func(change func(*workload.ClusterSettings)) func(workload.Plan) (workload.Plan, bool) {
		return func(p workload.Plan) (workload.Plan, bool) {
			if p.Settings.Cluster == nil {
				return p, false
			}
			was := *p.Settings.Cluster
			p = withCluster(p, func(c *workload.ClusterSettings) {
				c.Nodes = slices.Clone(c.Nodes)
				change(c)
			})
			now := p.Settings.Cluster
			differs := now.Gossip != was.Gossip || now.Hints != was.Hints || !slices.Equal(now.Nodes, was.Nodes) ||
				now.Fleet != was.Fleet || now.Balance != was.Balance || now.Lasting != was.Lasting ||
				now.Routing != was.Routing
			return p, differs && serves(now)
		}
	}
	each := func(change func(*workload.ClusterNode)) func(workload.Plan) (workload.Plan, bool) {
		return set(func(c *workload.ClusterSettings) {
			for i := range c.Nodes {
				change(&c.Nodes[i])
			}
		})
	}
	return []func(workload.Plan) (workload.Plan, bool){
		set(func(c *workload.ClusterSettings) { c.Lasting = 0 }),
		set(func(c *workload.ClusterSettings) { c.Routing = nil }),
		set(withoutRelayFaults),
		set(func(c *workload.ClusterSettings) { c.Fleet = nil }),
		set(func(c *workload.ClusterSettings) { c.Fleet, c.Balance = nil, nil }),
		set(func(c *workload.ClusterSettings) { c.Gossip = false }),
		set(func(c *workload.ClusterSettings) { c.Hints = false }),
		each(func(n *workload.ClusterNode) { n.Late = 0 }),
		each(func(n *workload.ClusterNode) { n.Rack = "" }),
		each(func(n *workload.ClusterNode) { n.ObjectWAL = false }),
		set(oneController),
	}
}

func withoutRelayFaults(c *workload.ClusterSettings) {
	if c.Routing != nil && len(c.Routing.Faults) > 0 {
		c.Routing = new(*c.Routing)
		c.Routing.Faults = nil
	}
}

// oneController leaves the first controller alone, and no node without a role.
func oneController(c *workload.ClusterSettings) {
	first := true
	for i := range c.Nodes {
		n := &c.Nodes[i]
		n.Controller, first = n.Controller && first, first && !n.Controller
	}
	c.Nodes = slices.DeleteFunc(c.Nodes, func(n workload.ClusterNode) bool { return !n.Controller && !n.Broker })
}

// lastStrike is when the last thing befalls a node, since the clients began.
func lastStrike(p workload.Plan) (last time.Duration) {
	for _, s := range strikes.Get(p) {
		last = max(last, s.At)
	}
	if p.Settings.Cluster != nil {
		for _, n := range p.Settings.Cluster.Nodes {
			last = max(last, n.Late)
		}
	}
	return last
}
