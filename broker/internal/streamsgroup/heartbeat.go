package streamsgroup

import (
	"bytes"
	"cmp"
	"fmt"
	"slices"
	"time"
)

// Member epochs with a special meaning in a Heartbeat.
const (
	JoinEpoch        = 0
	LeaveEpoch       = -1
	StaticLeaveEpoch = -2 // a static member leaves, and keeps its tasks until its session ends
)

// Settings are a group's streams.* settings.
type Settings struct {
	Session, Heartbeat time.Duration
	InitialDelay       time.Duration // from the first join of an empty group to its first assignment
	Standbys           int
	MaxMembers         int
	RequiredTags       []string
}

// Heartbeat is a StreamsGroupHeartbeat request. Empty strings and nil values mean "unchanged".
type Heartbeat struct {
	MemberID             string // never empty
	Epoch                int32
	InstanceID, Rack     string
	ProcessID            string
	ClientID, ClientHost string
	RebalanceTimeout     time.Duration // negative: unchanged
	Topology             *Topology     // set exactly if Epoch is JoinEpoch
	Endpoint             Endpoint      // zero: unchanged
	EndpointEpoch        int32
	Tags                 []KeyValue
	Owned                *Assignment
	Offsets, EndOffsets  []TaskOffset
	Shutdown             bool // asks all members to shut down
	Settings             Settings
}

// Response answers a Heartbeat. Callers must not change the elements of its lists, except those of Statuses.
type Response struct {
	Epoch         int32
	Statuses      []Status
	Assignment    *Assignment // nil: unchanged
	EndpointEpoch int32
	Endpoints     []EndpointPartitions // nil: unchanged
	Missing       []InternalTopic      // for the caller to create
}

var errUnknownMember = refuse(UnknownMember, "the group has no such member; join again with epoch 0")

// Heartbeat joins, reconciles or removes a member. Its error is a *Refusal, and then nothing has changed.
func (g *Group) Heartbeat(h *Heartbeat) (Response, error) {
	topology := cmp.Or(g.topology, h.Topology)
	if topology == nil {
		return Response{}, errUnknownMember
	}
	owned := topology.resolve(h.Owned)
	m, err := g.sender(h, owned)
	if err != nil {
		return Response{}, err
	}
	if h.Epoch == LeaveEpoch || h.Epoch == StaticLeaveEpoch {
		g.noteShutdown(h)
		g.leave(m, h.Epoch)
		return Response{Epoch: h.Epoch}, nil
	}
	var before memberState
	if m != nil {
		before = m.memberState
	}
	if err := g.validate(m, h, owned); err != nil {
		return Response{}, err
	}
	m, err = g.update(m, h)
	if err != nil {
		return Response{}, err
	}
	if h.Epoch == JoinEpoch {
		owned = replicaSet{}
	}
	g.noteShutdown(h)
	g.refreshLayout()
	g.keepOffsets(&m.offsets, h.Offsets)
	g.keepOffsets(&m.endOffsets, h.EndOffsets)
	delay := g.updateTargets(h.Settings.Standbys)
	g.reconcile(m, owned)
	g.heard(m)
	m.unconfirmed = false

	r := Response{Epoch: m.epoch, Statuses: g.statuses(m, h, delay), Missing: g.layout.missing}
	r.EndpointEpoch, r.Endpoints = g.endpointEpoch, g.endpointsFor(h)
	// After an error or a timeout a client reports its tasks again, and may have missed an assignment.
	assigned := m.assigned()
	behind := h.Epoch != before.epoch || owned != nil && (h.RebalanceTimeout >= 0 || !slices.Equal(owned, assigned))
	if h.Epoch == JoinEpoch || behind || !slices.Equal(before.assigned(), assigned) {
		r.Assignment = new(g.topology.named(assigned))
	}
	return r, nil
}

// sender returns the member that a heartbeat comes from or replaces, or nil for a new member.
func (g *Group) sender(h *Heartbeat, owned replicaSet) (*member, error) {
	m := g.member(h.MemberID)
	if h.Epoch == JoinEpoch {
		return g.joiner(m, h.InstanceID, h.Settings.MaxMembers)
	}
	if h.InstanceID != "" {
		m = g.statics[h.InstanceID]
	}
	switch {
	case m == nil, m.id != h.MemberID && m.unconfirmed:
		return nil, errUnknownMember
	case m.id != h.MemberID:
		return nil, refuse(FencedInstance, "another member has joined with this group.instance.id")
	case h.Epoch == m.epoch || h.Epoch == LeaveEpoch || h.Epoch == StaticLeaveEpoch:
		return m, nil
	}
	// The response that carried the member's epoch may have been lost.
	assigned := m.assigned()
	foreign := func(r replica) bool { return !assigned.has(r) }
	if h.Epoch < m.epoch && h.Epoch == m.previousEpoch && owned != nil && !slices.ContainsFunc(owned, foreign) {
		return m, nil
	}
	return nil, refuse(FencedEpoch, "the member epoch is not the current one; release all tasks and join again")
}

// joiner is sender for a join. m is the member with the request's id, if any.
func (g *Group) joiner(m *member, instance string, limit int) (*member, error) {
	switch static := g.statics[instance]; {
	case m != nil && instance != "" && m != static:
		return nil, refuse(FencedInstance, "the member has joined before with another group.instance.id")
	case m != nil:
		return m, nil
	case static != nil && static.epoch != StaticLeaveEpoch && !static.unconfirmed:
		return nil, refuse(UnreleasedInstance,
			"another member uses this group.instance.id; stop it, or wait for its session to end")
	case static != nil:
		return static, nil
	case len(g.members) >= limit:
		return nil, refuse(GroupFull, "the group has the maximum of %d members", limit)
	}
	return nil, nil
}

func (g *Group) validate(m *member, h *Heartbeat, owned replicaSet) error {
	if t := h.Topology; t != nil && g.topology != nil && t.Epoch >= g.topology.Epoch &&
		!bytes.Equal(t.encoded, g.topology.encoded) {
		return refuse(InvalidRequest, "the topology differs from the group's, and topology updates are not supported; "+
			"run the earlier topology, or stop all members and start them with group.protocol=classic, which keeps offsets")
	}
	if m != nil && g.layout != nil && g.layout.problem == nil {
		for _, r := range owned {
			if _, held := m.holding(r); !held && !g.layout.has(r.task) {
				return refuse(InvalidRequest, "the member reports a task that the topology does not have")
			}
		}
	}
	if !g.coord.Backlogged() {
		return nil
	}
	if m != nil {
		g.heard(m)
	}
	return refuse(NoRoom, "the group coordinator is waiting for its log")
}

// update stores what a member says about itself. A new member, or a new process, starts a new epoch.
func (g *Group) update(m *member, h *Heartbeat) (*member, error) {
	var before memberState
	if m != nil {
		before = m.memberState
	}
	next := h.applyTo(before)
	if m != nil && bytes.Equal(before.appendMetadata(nil), next.appendMetadata(nil)) {
		return m, nil
	}
	// The first member brings the topology, whose bytes are stored with it.
	founding := 0
	if g.topology == nil {
		founding = headerSize + len(h.Topology.encoded)
	}
	if err := g.admit(m, &next, founding); err != nil {
		return nil, err
	}
	if g.topology == nil {
		g.topology, g.unflushed.topology = h.Topology, h.Topology
		g.growth += founding
	}
	if g.Empty() { // during the initial delay, members need an epoch that precedes the first assignment
		g.bumpEpoch()
		g.targetEpoch, g.delayEnds = g.epoch, g.coord.Now().Add(h.Settings.InitialDelay)
	}
	if m == nil || before.process != next.process {
		g.bumpEpoch()
	}
	if before.rack != next.rack {
		g.assignedFor = assignorBasis{} // makes updateTargets run the assignor again
	}
	return g.put(m, next), nil
}

func (h *Heartbeat) applyTo(m memberState) memberState {
	if h.Epoch == JoinEpoch { // a join inherits no endpoint from an earlier incarnation
		m.topologyEpoch, m.endpoint = h.Topology.Epoch, Endpoint{}
	}
	m.id, m.clientID, m.clientHost, m.session = h.MemberID, h.ClientID, h.ClientHost, h.Settings.Session
	m.instance, m.rack = cmp.Or(h.InstanceID, m.instance), cmp.Or(h.Rack, m.rack)
	m.process, m.endpoint = cmp.Or(h.ProcessID, m.process), cmp.Or(h.Endpoint, m.endpoint)
	if h.RebalanceTimeout >= 0 {
		m.rebalance = h.RebalanceTimeout
	}
	if h.Tags != nil {
		m.tags = h.Tags
	}
	return m
}

func (g *Group) noteShutdown(h *Heartbeat) {
	if h.Shutdown && g.shutdownBy == "" {
		g.shutdownBy = h.MemberID[:min(len(h.MemberID), shutdownByMax)]
	}
}

func (g *Group) leave(m *member, epoch int32) {
	switch {
	case epoch == LeaveEpoch || m.instance == "":
		g.remove(m)
	case m.epoch != StaticLeaveEpoch:
		next := m.memberState
		next.epoch, next.held = StaticLeaveEpoch, nil
		for _, r := range m.assigned() {
			next.held = append(next.held, heldReplica{replica: r})
		}
		g.put(m, next).deadline = 0
	}
}

// keepOffsets replaces a list of task offsets. They are only hints, so it keeps the old list if memory is short.
func (g *Group) keepOffsets(list *[]taskOffset, reported []TaskOffset) {
	if reported == nil {
		return
	}
	var next []taskOffset
	seen := map[task]bool{}
	for _, o := range reported {
		t := task{g.topology.index(o.Subtopology), o.Partition}
		if t.subtopology >= 0 && t.partition >= 0 && len(next) < MaxInputs && !seen[t] {
			seen[t] = true
			next = append(next, taskOffset{t, o.Offset})
		}
	}
	if g.coord.Reserve(offsetCost * (len(next) - len(*list))) {
		*list = next
	}
}

func (g *Group) statuses(m *member, h *Heartbeat, delay *Status) (list []Status) {
	if m.topologyEpoch < g.topology.Epoch {
		list = append(list, Status{StaleTopology,
			fmt.Sprintf("the member's topology epoch %d is behind the group's, %d", m.topologyEpoch, g.topology.Epoch)})
	}
	for _, s := range []*Status{delay, g.layout.problem} {
		if s != nil {
			list = append(list, *s)
		}
	}
	if g.shutdownBy != "" {
		list = append(list, Status{ShutdownApplication,
			fmt.Sprintf("member %q has asked the whole application to shut down", g.shutdownBy)})
	}
	missing := slices.DeleteFunc(slices.Clone(h.Settings.RequiredTags), func(key string) bool {
		return slices.ContainsFunc(m.tags, func(tag KeyValue) bool { return tag.Key == key })
	})
	if len(missing) > 0 {
		list = append(list, Status{MissingClientTags, "set client.tag.KEY for these keys: " + Summarize(missing)})
	}
	return list
}
