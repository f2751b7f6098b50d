package streamsgroup

import "slices"

// Endpoint is where a process answers interactive queries (application.server).
type Endpoint struct {
	Host string
	Port uint16
}

func (e Endpoint) isSet() bool { return e != Endpoint{} }

// TopicPartitions names some partitions of a topic.
type TopicPartitions struct {
	Topic      string
	Partitions []int32
}

// EndpointPartitions lists the input partitions of one member's tasks.
type EndpointPartitions struct {
	Endpoint        Endpoint
	Active, Standby []TopicPartitions
}

func (g *Group) endpointsChanged() {
	g.endpointEpoch = g.coord.NextEpoch(g.endpointEpoch)
	g.endpoints = nil
}

// endpointsFor returns the partitions that each endpoint serves, or nil if the sender of h already knows them. All
// responses of one endpoint epoch share a list.
func (g *Group) endpointsFor(h *Heartbeat) []EndpointPartitions {
	if h.EndpointEpoch == g.endpointEpoch && (h.Epoch != JoinEpoch || g.endpointEpoch == 0) {
		return nil
	}
	if g.endpoints != nil {
		return g.endpoints
	}
	g.endpoints = []EndpointPartitions{}
	for _, m := range g.members {
		if m.endpoint.isSet() {
			a := g.topology.named(m.assigned())
			g.endpoints = append(g.endpoints, EndpointPartitions{m.endpoint, g.inputsOf(a.Active), g.inputsOf(a.Standby)})
		}
	}
	return g.endpoints
}

// inputsOf returns the partitions that some tasks read. An input topic may have fewer partitions than its subtopology
// has tasks, so the partitions that do not exist are left out.
func (g *Group) inputsOf(list []Tasks) (inputs []TopicPartitions) {
	if g.layout.problem != nil {
		return nil
	}
	for _, tasks := range list {
		for _, topic := range g.topology.Subtopologies[g.topology.index(tasks.Subtopology)].Inputs() {
			if n, _ := slices.BinarySearch(tasks.Partitions, g.layout.counts[topic]); n > 0 {
				inputs = append(inputs, TopicPartitions{topic, tasks.Partitions[:n]})
			}
		}
	}
	return inputs
}

// State is where a group stands.
type State uint8

// The states of a group.
const (
	Empty       State = iota
	NotReady          // its topics are missing or incorrectly partitioned
	Assigning         // the targets are out of date
	Reconciling       // members are moving to their targets
	Stable
)

// Description is a group as tools see it.
type Description struct {
	Epoch, TargetEpoch int32
	TopologyEpoch      int32
	Subtopologies      []Subtopology // with the partition counts of internal topics, if the topics are in order
	Members            []Member      // by id
}

// Member is a member as tools see it.
type Member struct {
	ID, InstanceID       string
	ProcessID, Rack      string
	ClientID, ClientHost string
	Epoch, TopologyEpoch int32
	Endpoint             Endpoint
	Tags                 []KeyValue
	Offsets, EndOffsets  []TaskOffset
	Assignment, Target   Assignment
}

// Inputs returns the topics that the group's tasks read. It may repeat some.
func (g *Group) Inputs() (topics []string) {
	for _, s := range g.topology.Subtopologies {
		topics = append(topics, s.Sources...)
		for _, t := range s.Repartitions {
			topics = append(topics, t.Name)
		}
	}
	return topics
}

// currentLayout returns the layout for the topics that exist now. Unlike refreshLayout it stores nothing, because
// describing a group must not change it.
func (g *Group) currentLayout() *layout {
	if catalog := g.coord.Catalog(); g.layout == nil || !slices.Equal(g.layout.found, g.topology.lookUp(catalog)) {
		return newLayout(g.topology, catalog)
	}
	return g.layout
}

// State returns the group's state.
func (g *Group) State() State {
	switch {
	case g.Empty():
		return Empty
	case g.currentLayout().problem != nil:
		return NotReady
	case g.targetEpoch < g.epoch:
		return Assigning
	}
	for _, m := range g.members {
		if m.epoch != g.epoch || m.isRevoking() || len(m.held) != len(m.target) {
			return Reconciling
		}
	}
	return Stable
}

// Describe describes a group that has had a member.
func (g *Group) Describe() Description {
	t, l := g.topology, g.currentLayout()
	d := Description{Epoch: g.epoch, TargetEpoch: g.targetEpoch, TopologyEpoch: t.Epoch}
	for _, s := range t.Subtopologies {
		if l.problem == nil {
			s.Repartitions, s.Changelogs = l.sized(s.Repartitions), l.sized(s.Changelogs)
		}
		d.Subtopologies = append(d.Subtopologies, s)
	}
	for _, m := range g.members {
		d.Members = append(d.Members, Member{
			ID: m.id, InstanceID: m.instance, ProcessID: m.process, Rack: m.rack, ClientID: m.clientID,
			ClientHost: m.clientHost, Epoch: m.epoch, TopologyEpoch: m.topologyEpoch, Endpoint: m.endpoint, Tags: m.tags,
			Offsets: t.namedOffsets(m.offsets), EndOffsets: t.namedOffsets(m.endOffsets),
			Assignment: t.named(m.assigned()), Target: t.named(m.target),
		})
	}
	return d
}

func (t *Topology) namedOffsets(offsets []taskOffset) (list []TaskOffset) {
	for _, o := range offsets {
		list = append(list, TaskOffset{t.Subtopologies[o.subtopology].ID, o.partition, o.offset})
	}
	return list
}
