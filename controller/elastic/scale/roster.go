package scale

import (
	"cmp"
	"slices"
	"time"

	"github.com/weirmq/weir/controller/elastic/fleet"
	"github.com/weirmq/weir/controller/elastic/load"
	"github.com/weirmq/weir/controller/metadata"
	"github.com/weirmq/weir/controller/metadata/metadatapb"
)

// Node is an assigned node id on a fleet instance, with the state of its broker.
type Node struct {
	metadata.NodeAssignment
	Epoch                        int64
	Live, Draining, Deregistered bool
	Unrecovered                  bool // a WAL that it created may still hold pending uploads
}

// Nodes returns the node ids that are assigned to instances.
func Nodes(s *metadata.State) (nodes []Node) {
	unrecovered := map[int32]bool{}
	for _, w := range s.WALs() {
		if w.State != metadatapb.WalState_WAL_STATE_RELEASED && !w.Lost {
			unrecovered[w.Broker] = true
		}
	}
	for _, a := range s.NodeAssignments() {
		if a.Instance != "" {
			b, _ := s.Broker(a.ID)
			nodes = append(nodes, Node{a, b.Epoch, b.Live, b.Draining, b.Deregistered, unrecovered[a.ID]})
		}
	}
	return nodes
}

// phase is the part of its life that an instance is in.
type phase uint8

const (
	starting phase = iota // its broker is expected to serve soon, for the first time or after a restart
	active                // its broker serves
	leaving               // its broker is draining or has deregistered
	missing               // its broker is overdue, and the instance no longer counts as capacity
)

// Timeouts for a broker that does not serve, in multiples of Config.Lead.
const (
	restartLeads   = 1 // until an instance whose broker has served is missing
	joinLeads      = 3 // until a new instance is missing
	terminateLeads = 6 // until a missing instance is terminated
	maxJoinFactor  = 8 // the most that failed launches lengthen a new instance's timeouts by
)

// member is an instance that is not terminating.
type member struct {
	id     string
	zone   string // of its pool
	market fleet.Market
	phase  phase
	node   Node        // zero until it has a node id
	broker load.Broker // zero unless the view has the node's live epoch

	registered bool          // this leader has seen its broker live
	joined     bool          // its broker has served, as far as this leader can tell
	lastServed time.Duration // on the roster's clock; when it was first listed if it has not served since
	expiredAt  time.Duration // when it was last chosen for termination for having no broker
	held       bool          // must not be drained: it has pinned or offline partitions, or is inferred
	inferred   bool          // its pool cannot be described, so nothing can be done to it
	terminated bool          // by this leader, whatever a stale pool says
}

// roster tracks the fleet's instances from one plan to the next, and works out each one's phase from its broker's
// state. Only the Planner uses it. Its timeouts run on a clock of its own, which advances by at most half a lead time
// for each plan, so that a leader that was paused does not find every starting instance overdue and terminate it.
type roster struct {
	lead       time.Duration      // Config.Lead
	clock      time.Duration      // the time for which this leader has watched the fleet
	joinFactor time.Duration      // a plain multiplier of new instances' timeouts; failed launches double it
	known      map[string]*member // by instance id; includes terminating instances
	members
	listed map[string]bool // the ids of all instances in the pools, terminating ones too
}

// update matches instances with brokers. elapsed is the time since the last update.
func (r *roster) update(elapsed time.Duration, c *load.Cluster, pools []fleet.Pool, nodes []Node) {
	// A leader that was paused or cut off from the provider has seen nothing meanwhile, so most of that time does not
	// count towards any timeout.
	r.clock += min(elapsed, r.lead/2)
	byInstance := map[string]Node{}
	for _, n := range nodes {
		if other, found := byInstance[n.Instance]; !found || n.rank() > other.rank() {
			byInstance[n.Instance] = n
		}
	}
	pinned := map[int32]bool{}
	for i := range c.Partitions {
		if p := &c.Partitions[i]; p.Pinned {
			pinned[p.PinnedTo] = true
		}
	}
	known := map[string]*member{}
	r.members, r.listed = nil, map[string]bool{}
	for _, pool := range pools {
		for _, i := range pool.Instances {
			n := byInstance[i.ID]
			fenced := n.Epoch != 0 && !n.Live && !n.Deregistered // so it ran before this leader first saw it
			m := cmp.Or(r.known[i.ID], &member{id: i.ID, lastServed: r.clock, joined: fenced})
			m.zone = pool.Zone
			m.market = pool.Market
			m.inferred = pool.Error != ""
			known[i.ID], r.listed[i.ID] = m, true
			if !i.Terminating && !m.terminated {
				r.classify(m, n, c)
				m.held = m.phase == active && (pinned[n.ID] || m.broker.Offline || m.inferred)
				r.members = append(r.members, m)
			}
		}
	}
	r.known = known
}

// rank orders the nodes of one instance, which has several if its data directory was wiped. The highest rank represents
// the instance: 0 is stopped, 1 is stopped with an unrecovered WAL, 2 is draining, and 3 is any other live node.
func (n *Node) rank() int {
	return slices.Index([]bool{!n.Live && !n.Unrecovered, !n.Live, n.Draining, true}, true)
}

// classify updates a member from its node n, which is zero if it has none, and sets its phase.
func (r *roster) classify(m *member, n Node, c *load.Cluster) {
	m.node, m.broker = n, load.Broker{}
	if n.Live {
		m.registered = true
		if b := brokerOf(c, n.ID); b != nil && b.Epoch == n.Epoch {
			m.broker = *b
		}
	}
	// Being live does not count as serving. A broker registers before it creates its WAL, so one that keeps failing to
	// create it is live again and again.
	if m.broker.Available || n.Draining {
		if !m.joined {
			r.joinFactor = 1
		}
		m.joined, m.lastServed = true, r.clock
	}
	switch {
	// Until a reused id registers, Deregistered describes its previous holder.
	case n.Draining, n.Deregistered && m.registered:
		m.phase = leaving
	case m.broker.Available:
		m.phase = active
	case m.joined && r.absent(m) > restartLeads*r.lead, !m.joined && r.absent(m) > joinLeads*r.lead*r.joinFactor:
		m.phase = missing
	default:
		m.phase = starting
	}
}

func (r *roster) absent(m *member) time.Duration { return r.clock - m.lastServed }

// expired reports whether an instance has been without a serving broker for long enough to be terminated.
func (r *roster) expired(m *member) bool {
	if m.joined {
		return r.absent(m) > terminateLeads*r.lead
	}
	return r.absent(m) > terminateLeads*r.lead*r.joinFactor
}

type members []*member

// in returns the members that are in one of the phases.
func (l members) in(phases ...phase) members {
	return slices.DeleteFunc(slices.Clone(l), func(m *member) bool { return !slices.Contains(phases, m.phase) })
}

func (l members) inZone(zone string) members {
	return slices.DeleteFunc(slices.Clone(l), func(m *member) bool { return m.zone != zone })
}

// held counts the members that must not be drained.
func (l members) held() int {
	return len(slices.DeleteFunc(slices.Clone(l), func(m *member) bool { return !m.held }))
}

// count returns how many of the members are of one market.
func count(members []*member, market fleet.Market) (n int) {
	for _, m := range members {
		if m.market == market {
			n++
		}
	}
	return n
}

func brokerOf(c *load.Cluster, id int32) *load.Broker {
	at, found := slices.BinarySearchFunc(c.Brokers, id, func(b load.Broker, id int32) int { return cmp.Compare(b.ID, id) })
	if !found {
		return nil
	}
	return &c.Brokers[at]
}
