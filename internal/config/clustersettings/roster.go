package clustersettings

import (
	"cmp"
	"slices"
	"time"

	"github.com/weirmq/weir/host"
	"github.com/weirmq/weir/internal/fanout"
	"github.com/weirmq/weir/metadata"
	"github.com/weirmq/weir/metadata/metadatapb"
)

// Each node publishes its flags as its row: an entity in the metadata, named after the node. The roster combines the
// rows, the metadata's brokers and the controllers into the list of nodes that Decide counts. While the feature level
// is too low to store rows, brokers ask each other for their flags instead.

const (
	// probeEvery is how often the leader checks that a controller-only node with flags is running.
	probeEvery = 5 * time.Second
	askTasks   = 16
)

// snapshot is the cluster at one index of the metadata.
type snapshot struct {
	state    State
	dynamic  Dynamic
	writable bool   // the feature level allows stored settings
	version  uint64 // of the entity table

	nodes       []Node
	strangers   []int32 // have a row but are no longer members; the leader deletes their rows
	unpublished bool    // this node is a member, and its row does not have its flags
	leads       bool
	questions   []question // for roster.ask
}

// question is a node to ask for its flags.
type question struct {
	node    int32
	epoch   int64 // 0 for a controller-only node
	address string
}

func (v *snapshot) read(s *metadata.State) {
	v.state, v.version = load(s.Entities()), s.Entities().Version()
	v.dynamic = LoadDynamic(s.Entities())
	v.writable = s.Level() >= metadata.LevelRecovery
}

func (v *snapshot) alter(entities ...*metadatapb.Entity) *metadatapb.Command {
	return metadata.NewCommand(&metadatapb.AlterEntities{Version: v.version, Entities: entities})
}

// answer is a broker's reply to Cluster.Ask. Its flags cannot change within an epoch.
type answer struct {
	epoch int64
	flags Flags
}

// roster tracks the cluster's nodes, their flags and how long they have been down.
type roster struct {
	h       host.Host
	cluster Cluster
	self    Node
	disk    metadata.UUID

	downSince map[int32]host.Time
	answers   map[int32]answer
	probeAt   host.Time
	silent    []int32 // brokers that were seen without a row
}

func newRoster(h host.Host, cluster Cluster, self Node, disk metadata.UUID) roster {
	return roster{
		h: h, cluster: cluster, self: self, disk: disk, downSince: map[int32]host.Time{}, answers: map[int32]answer{},
	}
}

// look returns the cluster as the current metadata shows it. It also updates the record of which nodes are down.
func (r *roster) look() (v snapshot) {
	controllers, leads := r.cluster.Controllers()
	v.leads = leads
	r.cluster.Read(func(s *metadata.State) {
		v.read(s)
		r.addBrokers(&v, s)
		r.addRows(&v, s, controllers)
		r.addSilent(&v, s)
		_, member := controllers[r.self.ID]
		if !r.self.Flags.controllerOnly() {
			b, _ := s.Broker(r.self.ID)
			member = b.Live && b.Disk == r.disk
		}
		v.unpublished = member && !slices.Equal(r.self.Flags, s.Entities().Get(kind, rowName(r.self.ID)))
	})
	if !slices.ContainsFunc(v.nodes, func(n Node) bool { return n.ID == r.self.ID }) {
		v.nodes = append(v.nodes, r.self)
	}
	slices.SortFunc(v.nodes, func(a, b Node) int { return cmp.Compare(a.ID, b.ID) })
	return v
}

// addBrokers adds the brokers that the metadata lists to v.nodes, except for those whose flags do not count. Where rows
// cannot be stored, it also notes which brokers must be asked for their flags.
func (r *roster) addBrokers(v *snapshot, s *metadata.State) {
	for _, b := range s.Brokers() {
		n := Node{ID: b.ID, Flags: published(s, b.ID)}
		if b.ID == r.self.ID {
			n.Flags = r.self.Flags
			v.nodes = append(v.nodes, n)
			continue
		}
		if n.Flags.controllerOnly() {
			continue // it has changed its role
		}
		forgotten := n.Flags.text(keyForgotten) != ""
		if forgotten {
			n.Flags = nil
		}
		n.Retired = s.NodeIDReleased(b.ID) && !b.Live
		if n.Flags == nil && !forgotten && !n.Retired && b.Address != "" && !slices.Contains(r.silent, b.ID) {
			r.silent = append(r.silent, b.ID)
		}
		r.setRunning(b.ID, b.Live)
		n.Down = r.downFor(b.ID)
		heard, answered := r.answers[b.ID]
		if !v.writable && b.Live && heard.epoch != b.Epoch && !r.self.Flags.controllerOnly() {
			v.questions = append(v.questions, question{b.ID, b.Epoch, b.Address})
		}
		switch {
		case n.Flags != nil: // it has a row; the other cases are about brokers without one
		case !b.Live && (forgotten || n.Retired || b.Address == ""):
			continue // a restore leaves its brokers without an address
		case !v.writable && answered && heard.flags == nil:
			continue // an older release, which applies its own flags
		// Use the broker's answer, unless it is live and can write a row. It is then about to publish its flags, and may have
		// restarted with others since it answered.
		case !v.writable || !b.Live:
			n.Flags = heard.flags
		}
		v.nodes = append(v.nodes, n)
	}
}

// addRows adds the nodes that have a row but are not among the metadata's brokers: controller-only nodes, and brokers
// that were removed.
func (r *roster) addRows(v *snapshot, s *metadata.State, controllers map[int32]string) {
	for _, name := range s.Entities().Names(kind) {
		id, ok := rowNode(name)
		if !ok || id == r.self.ID {
			continue
		}
		flags := published(s, id)
		address, member := controllers[id]
		if !flags.controllerOnly() {
			r.addRemoved(v, s, Node{ID: id, Flags: flags})
			continue
		}
		if controllers != nil && !member {
			v.strangers = append(v.strangers, id)
			continue
		}
		if !v.leads {
			r.setRunning(id, true) // only the leader probes
		} else if len(flags) > 1 && r.h.Now() >= r.probeAt { // it has flags besides its role
			v.questions = append(v.questions, question{node: id, address: address})
		}
		v.nodes = append(v.nodes, Node{ID: id, Flags: flags, Down: r.downFor(id)})
	}
}

// addSilent adds the brokers that the metadata dropped before they could publish their flags.
func (r *roster) addSilent(v *snapshot, s *metadata.State) {
	r.silent = slices.DeleteFunc(r.silent, func(id int32) bool { return published(s, id) != nil || s.NodeIDReleased(id) })
	for _, id := range r.silent {
		r.addRemoved(v, s, Node{ID: id})
	}
}

// addRemoved adds n as a removed broker, unless the metadata still lists it. The leader removes some brokers within
// seconds of their failure, and their flags must count for longer than that.
func (r *roster) addRemoved(v *snapshot, s *metadata.State, n Node) {
	if _, listed := s.Broker(n.ID); listed {
		return
	}
	if n.Flags.text(keyForgotten) != "" {
		v.strangers = append(v.strangers, n.ID)
		delete(r.downSince, n.ID)
		delete(r.answers, n.ID)
		return
	}
	r.setRunning(n.ID, false)
	n.Down, n.Removed, n.Retired = r.downFor(n.ID), true, n.Flags.text(keyFleet) != ""
	v.nodes = append(v.nodes, n)
}

// published returns a node's row, or nil.
func published(s *metadata.State, node int32) Flags { return s.Entities().Get(kind, rowName(node)) }

func (r *roster) setRunning(node int32, running bool) {
	if running {
		delete(r.downSince, node)
	} else if _, down := r.downSince[node]; !down {
		r.downSince[node] = r.h.Now()
	}
}

// downFor returns how long a node has been seen down. The result is at least 1 for such a node, because 0 means that it
// runs.
func (r *roster) downFor(node int32) time.Duration {
	since, down := r.downSince[node]
	if !down {
		return 0
	}
	return max(r.h.Now().Sub(since), 1)
}

// ask asks the nodes in v.questions for their flags, and reports whether there were any to ask. For a controller-only
// node, the answer only shows that it runs.
func (r *roster) ask(sc *host.Scope, v snapshot) bool {
	if len(v.questions) == 0 {
		return false
	}
	answers := make([]*answer, len(v.questions))
	_ = fanout.Each(sc, r.h, len(answers), askTasks, func(sc *host.Scope, i int) error { // unanswered ones stay nil
		if flags, err := r.cluster.Ask(sc, v.questions[i].address); err == nil {
			answers[i] = &answer{v.questions[i].epoch, flags}
		}
		return nil
	})
	for i, q := range v.questions {
		if q.epoch == 0 {
			r.setRunning(q.node, answers[i] != nil)
		} else if answers[i] != nil {
			r.answers[q.node] = *answers[i]
		}
	}
	r.probeAt = r.h.Now().Add(probeEvery)
	return true
}
