package group

import (
	"errors"

	"github.com/weirmq/weir/broker/internal/streamsgroup"
	"github.com/weirmq/weir/internal/host"
)

// A streams group (KIP-1071) is a streamsgroup.Group inside a machine, whose classic state is Empty meanwhile and which
// keeps the offsets, the timer and the order of records. It changes type only while empty, and only from or to classic.

// StreamsHeartbeat is a StreamsGroupHeartbeat request.
type StreamsHeartbeat struct {
	Token   Token
	Request *streamsgroup.Heartbeat
}

// StreamsHeartbeatResult answers StreamsHeartbeat.
type StreamsHeartbeatResult struct {
	Kind     Kind
	Message  string // explains some errors
	Response streamsgroup.Response
}

func (StreamsHeartbeat) event()        {}
func (StreamsHeartbeatResult) result() {}

// streamsGroup connects a streamsgroup.Group to its machine.
type streamsGroup struct {
	*streamsgroup.Group
	g      *machine
	latest *pendingUpdate // nil if every update is durable
}

// loadStreams makes g the streams group that is stored.
func loadStreams(g *machine, s *streamsgroup.Stored) {
	g.protocolType = string(Streams)
	g.streams = &streamsGroup{Group: streamsgroup.Load(streamsCoordinator{g}, s), g: g}
}

// startStreams starts the timeouts of a group that a new coordinator has loaded.
func startStreams(g *machine, now Now, out []Effect) []Effect {
	g.now, g.out = now, out
	g.streams.StartTimers()
	g.arm(g.streams.Wake())
	out, g.out = g.out, nil
	return out
}

func hasStreamsMembers(g *machine) bool { return g.streams != nil && !g.streams.Empty() }

// refuseUnknownStreams is refuseUnknown for a StreamsHeartbeat.
func refuseUnknownStreams(e StreamsHeartbeat, full bool) ([]Effect, bool) {
	var r StreamsHeartbeatResult
	switch {
	case e.Request.Epoch != JoinEpoch:
		r.Kind, r.Message = NotFound, "the streams group does not exist"
	case full:
		r.Kind = NotAvailable
	}
	return []Effect{Reply{e.Token, r}}, r.Kind != OK
}

// stepStreams handles the events that concern a streams group or create one, and reports whether ev was one.
func stepStreams(g *machine, ev Event) bool {
	if e, ok := ev.(StreamsHeartbeat); ok {
		onStreamsHeartbeat(g, e)
		return true
	}
	sg := g.streams
	if sg == nil {
		return false
	}
	switch e := ev.(type) {
	case Join:
		switch {
		case !sg.Empty():
			g.reply(e.Token, failedJoin(InconsistentProtocol, e.MemberID))
		case e.MemberID != "":
			g.reply(e.Token, failedJoin(UnknownMember, e.MemberID))
		default:
			g.streams, g.generation = nil, sg.Epoch()
			return false
		}
	case ConsumerHeartbeat:
		g.reply(e.Token, heartbeatError(NotFound, "the group is a streams group; use another group.id"))
	case Delete:
		if sg.Empty() {
			return false
		}
		g.reply(e.Token, DeleteResult{NonEmpty})
	case Tick:
		g.onTick()
		sg.Tick()
		sg.flush()
	default:
		return false
	}
	return true
}

func onStreamsHeartbeat(g *machine, e StreamsHeartbeat) {
	refuse := func(k Kind, message string) { g.reply(e.Token, StreamsHeartbeatResult{Kind: k, Message: message}) }
	switch {
	case g.streams != nil:
		g.streams.respond(e.Token, streamsResult(g.streams.Heartbeat(e.Request)))
	case g.state == Dead:
		refuse(NotAvailable, "")
	case g.consumer != nil:
		refuse(NotFound, "the group is a consumer or share group, not a streams group; use another application.id")
	case g.state != Empty:
		refuse(NotFound, "the group is a classic group with members; stop them all, and wait until their sessions end")
	case e.Request.Epoch != JoinEpoch:
		refuse(NotFound, "the group is not a streams group")
	default:
		sg := &streamsGroup{Group: streamsgroup.New(streamsCoordinator{g}, g.generation), g: g}
		r := streamsResult(sg.Heartbeat(e.Request))
		if r.Kind == OK { // otherwise the classic group is untouched
			g.unpromise(func(promise) bool { return true })
			g.streams, g.protocolType, g.peopled = sg, string(Streams), false
		}
		sg.respond(e.Token, r)
	}
}

var streamsKinds = [...]Kind{
	streamsgroup.UnknownMember: UnknownMember, streamsgroup.FencedEpoch: FencedEpoch, streamsgroup.StaleEpoch: StaleEpoch,
	streamsgroup.FencedInstance: FencedInstance, streamsgroup.UnreleasedInstance: UnreleasedInstance,
	streamsgroup.GroupFull: GroupFull, streamsgroup.InvalidRequest: InvalidRequest,
	streamsgroup.InvalidTopology: InvalidRequest, streamsgroup.TooLarge: RecordTooLarge, streamsgroup.NoRoom: NotAvailable,
}

func streamsKind(err error) Kind {
	if refusal, ok := errors.AsType[*streamsgroup.Refusal](err); ok {
		return streamsKinds[refusal.Reason]
	}
	return OK
}

func streamsResult(r streamsgroup.Response, err error) StreamsHeartbeatResult {
	if err != nil {
		return StreamsHeartbeatResult{Kind: streamsKind(err), Message: err.Error()}
	}
	return StreamsHeartbeatResult{Response: r}
}

// flush ends a step: it sets the timer, and asks for a record of the changes.
func (sg *streamsGroup) flush() {
	g := sg.g
	g.arm(sg.Wake())
	update, growth := sg.Flush(g.now.Wall)
	if update == nil {
		return
	}
	pending := &pendingUpdate{}
	sg.latest = pending
	g.persist(seal(kindStreams, appendString(appendString(nil, g.id), update)), growth+g.room.founding(g.id), func() {
		if sg.latest == pending {
			sg.latest = nil
		}
		pending.release(g)
	}, func() { pending.abort(g) })
}

// respond ends a step, and sends r once everything up to here is durable.
func (sg *streamsGroup) respond(token Token, r StreamsHeartbeatResult) {
	sg.flush()
	if sg.latest == nil {
		sg.g.reply(token, r)
		return
	}
	sg.latest.hold(sg.g, heldResponse{token, r, StreamsHeartbeatResult{Kind: NotCoordinator}})
}

// checkMember validates the member that a commit names, for each of its partitions.
func (sg *streamsGroup) checkMember(e Commit) Kind {
	for _, o := range e.Offsets {
		if err := sg.CheckCommit(e.MemberID, e.Generation, o.Topic, o.Partition); err != nil {
			return streamsKind(err)
		}
	}
	return OK
}

func (sg *streamsGroup) validateCommit(e Commit) Kind {
	if e.Generation < 0 && sg.Empty() {
		return OK
	}
	k := sg.checkMember(e)
	if k != UnknownMember && !e.MemberEpochs {
		return UnsupportedVersion
	}
	return k
}

var streamsStates = [...]State{
	streamsgroup.Empty: Empty, streamsgroup.NotReady: NotReady, streamsgroup.Assigning: Assigning,
	streamsgroup.Reconciling: Reconciling, streamsgroup.Stable: Stable,
}

func (sg *streamsGroup) state() State { return streamsStates[sg.State()] }

// StreamsDescription is a streams group as tools see it.
type StreamsDescription struct {
	State State
	streamsgroup.Description
}

// DescribeStreams describes a streams group. It returns NotFound for a group of another type.
func (c *Coordinator) DescribeStreams(id string) (StreamsDescription, Kind) {
	g, ok := c.look(id)
	if !ok || g.streams == nil {
		return StreamsDescription{}, NotFound
	}
	return StreamsDescription{g.streams.state(), g.streams.Describe()}, OK
}

// streamsCoordinator implements streamsgroup.Coordinator for one group.
type streamsCoordinator struct{ g *machine }

func (c streamsCoordinator) Now() host.Time { return c.g.now.Time }

func (c streamsCoordinator) Catalog() streamsgroup.Catalog { return partitionCounts{c.g.coord.catalog} }

func (c streamsCoordinator) NextEpoch(after int32) int32 { return c.g.coord.nextGeneration(after) }

func (c streamsCoordinator) MaxUpdate() int {
	return c.g.cfg.MaxRecordBytes - recordHead - recordTail - groupSize(c.g.id)
}

func (c streamsCoordinator) Backlogged() bool { return c.g.room.crowded() }

func (c streamsCoordinator) MayStore(more int, newcomer bool) bool {
	g, limit := c.g, c.g.room.limit()
	if newcomer {
		more, limit = more+g.room.founding(g.id), g.room.offsetsLimit()
	}
	k := g.room.admit(more, limit)
	if k == StateFull {
		g.tellFull(limit)
	}
	return k == OK
}

// Reserve accounts for more bytes of live memory, or frees them if more is negative, and reports whether they fit. It
// allows only three quarters of the limit, which leaves the members of classic groups room to grow.
func (c streamsCoordinator) Reserve(more int) bool {
	r := c.g.room
	if more > 0 && (r.live+more > r.liveLimit()/4*3 || more > r.freeForGrowth) {
		return false
	}
	r.live += more
	return true
}

// partitionCounts implements streamsgroup.Catalog.
type partitionCounts struct{ catalog *Catalog }

func (c partitionCounts) Partitions(topic string) int32 {
	t, _ := c.catalog.find(topic)
	return t.Partitions
}

func (f *fields) streams() *streamsgroup.Update {
	u, err := streamsgroup.DecodeUpdate(f.bytes())
	f.bad = f.bad || err != nil
	return u
}

// updateStreams applies u. It ignores an update of an unknown streams group, which happens if the update that created
// the group was in a lost object.
func (s *Store) updateStreams(id string, u *streamsgroup.Update) {
	g := s.groups[id]
	switch {
	case u.Founds():
		g = s.create(id)
		s.become(g, nil)
		g.streams = &streamsgroup.Stored{}
	case g == nil || g.streams == nil:
		return
	}
	s.countStreams(g, -1)
	g.streams.Apply(u)
	s.countStreams(g, 1)
	s.notify(Change{Kind: MembershipChanged, Group: id})
}

func (s *Store) clearStreams(g *stored) {
	if g.streams != nil {
		s.countStreams(g, -1)
		g.streams = nil
	}
}

// countStreams adds g's streams group to the sizes, or subtracts it if sign is -1.
func (s *Store) countStreams(g *stored, sign int) {
	s.size += sign * g.streams.Size()
	s.overhead += sign * g.streams.Overhead()
}
