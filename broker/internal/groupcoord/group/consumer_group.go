package group

import (
	"cmp"
	"slices"

	"github.com/weirmq/weir/broker/internal/groupcoord/assignor"
	"github.com/weirmq/weir/internal/host"
	"github.com/weirmq/weir/internal/invariant"
)

// This file keeps the members of a KIP-848 group. A step is the handling of one event, such as a heartbeat or a timer.
// A member's target is the partitions that the assignor wants it to have. Its assigned partitions are those that it may
// use now, and its revoking ones are those that it was told to give up and has not released yet.

// consumerGroup is the live state of a KIP-848 group. It runs inside a machine, whose classic state is Empty meanwhile
// and which keeps the offsets, the timer and the order of records. The live state is ahead of the log, so every
// response waits for the group's latest record.
//
// Outside share groups, a partition has at most one owner, and is assigned again only after that member has revoked it
// or left. So two members never have one partition at once. Each step collects its changes, and flush writes them as a
// single record, so that a new coordinator never loads half of a step. The Coordinator's caller serializes all steps.
type consumerGroup struct {
	g         *machine
	share     bool // see share.go
	overrides Overrides

	epoch       int32
	targetEpoch int32                                  // the epoch that the members' targets were computed for
	members     []*consumerMember                      // by id
	statics     map[string]*consumerMember             // static members, by instance id
	owners      map[assignor.Partition]*consumerMember // of partitions that are assigned or being revoked

	catalog       *Catalog                    // that the targets were computed from
	subscriptions map[string][]assignor.Topic // resolved in catalog, by subscriptionKey
	patterns      map[string]*pattern         // by regular expression
	matching      bool                        // the targets were computed before every topic was tested
	derived       int                         // the result of derivedMemory when the targets were computed
	racks         rackBasis

	// The changes of the current step, which flush turns into one record.
	changed bool
	updated []*consumerMember
	removed []string
	growth  int // bytes by which the stored state grows; may be negative

	latest *pendingUpdate // nil if every record is durable
}

// consumerMember is a live member of a consumer group.
type consumerMember struct {
	memberState
	target   partitionSet
	filter   TopicFilter // of its latest heartbeat to this coordinator
	expires  host.Time   // end of the session
	deadline host.Time   // for a revocation, or a classic member's next join or sync; 0 = none
}

// pendingUpdate holds the responses that wait for one record.
type pendingUpdate struct{ responses []heldResponse }

// heldResponse is a response that waits for a record. The client gets result once the record is durable, or aborted if
// the coordinator stops first.
type heldResponse struct {
	token           Token
	result, aborted Result
}

func (p *pendingUpdate) hold(g *machine, r heldResponse) {
	p.responses = append(p.responses, r)
	g.room.queued += recordCost
}

func (p *pendingUpdate) release(g *machine) {
	g.room.queued -= len(p.responses) * recordCost
	for _, r := range p.responses {
		g.reply(r.token, r.result)
	}
}

func (p *pendingUpdate) abort(g *machine) {
	for _, r := range p.responses {
		g.reply(r.token, r.aborted)
	}
}

// newConsumerGroup builds a live group from u. Each member's assignment serves as its target until the first heartbeat.
func newConsumerGroup(g *machine, u *consumerUpdate) *consumerGroup {
	cg := &consumerGroup{
		g: g, share: u.share, epoch: u.epoch, targetEpoch: u.epoch,
		statics: map[string]*consumerMember{}, owners: map[assignor.Partition]*consumerMember{},
	}
	newestFirst := slices.SortedStableFunc(slices.Values(u.members), func(a, b memberState) int {
		return cmp.Compare(b.epoch, a.epoch)
	})
	holders := map[string]int{} // by instance id
	for _, state := range u.members {
		holders[state.instance]++
	}
	for _, state := range newestFirst {
		if state.instance != "" && holders[state.instance] > 1 {
			// A gap in the log has the record in which one replaced the other, and their epochs may be equal. Keeping the
			// wrong one would fence the live consumer for good, whereas an unknown member joins again.
			cg.removed = append(cg.removed, state.id)
			continue
		}
		m := &consumerMember{memberState: state, target: state.assigned}
		if slices.ContainsFunc(cg.exclusive(m), func(p assignor.Partition) bool { return cg.owners[p] != nil }) {
			// A restore or an accepted loss has left a gap in the log, with the record in which this member gave a partition
			// up. Failing the invariant would end the broker at every start.
			m.dropPartitions()
		}
		cg.index(m)
	}
	return cg
}

func (m *consumerMember) dropPartitions() {
	m.assigned = nil
	m.revoking = nil
	m.acquired = nil
	m.target = nil
}

// startTimers gives every member a full session, and a full rebalance timeout for a revocation.
func (cg *consumerGroup) startTimers() {
	for _, m := range cg.members {
		cg.heard(m)
		if len(m.revoking) > 0 && !m.isClassic() {
			cg.setDeadline(m)
		}
	}
}

func (cg *consumerGroup) position(id string) (int, bool) {
	return slices.BinarySearchFunc(cg.members, id, func(m *consumerMember, id string) int { return cmp.Compare(m.id, id) })
}

func (cg *consumerGroup) member(id string) *consumerMember {
	if i, ok := cg.position(id); ok {
		return cg.members[i]
	}
	return nil
}

// find looks a member up, by instance id if one is given. It returns FencedInstance if that instance id now belongs to
// another member id.
func (cg *consumerGroup) find(id, instance string) (*consumerMember, Kind) {
	m := cg.member(id)
	if instance != "" {
		m = cg.statics[instance]
	}
	switch {
	case m == nil:
		return nil, UnknownMember
	case m.id != id:
		return nil, cg.g.refuseInstance(m.id)
	}
	delete(cg.g.unconfirmed, id)
	return m, OK
}

func (cg *consumerGroup) index(m *consumerMember) {
	at, _ := cg.position(m.id)
	cg.members = slices.Insert(cg.members, at, m)
	if m.instance != "" {
		cg.statics[m.instance] = m
	}
	for _, p := range cg.exclusive(m) {
		if owner := cg.owners[p]; owner != nil {
			invariant.Fail(invariant.GroupState, "group %q: members %q and %q own partition %d of topic %x",
				cg.g.id, owner.id, m.id, p.Index, p.Topic)
		}
		cg.owners[p] = m
	}
}

func (cg *consumerGroup) unindex(m *consumerMember) {
	at, _ := cg.position(m.id)
	cg.members = slices.Delete(cg.members, at, at+1)
	delete(cg.statics, m.instance)
	for _, p := range cg.exclusive(m) {
		delete(cg.owners, p)
	}
}

// admit returns OK if m may change to next: the step's record stays within its size limit, and the coordinator's state
// has room. A nil m is a new member. The first member of a new group gets a lower limit, which leaves room for existing
// groups.
func (cg *consumerGroup) admit(m *consumerMember, next *memberState) Kind {
	g := cg.g
	more, limit := cg.growth+next.size(), g.room.limit()
	if m == nil && g.room.founding(g.id) > 0 {
		limit = g.room.offsetsLimit()
	}
	record := recordHead + recordTail + groupSize(g.id) + consumersSize + max(0, cg.growth) + next.size()
	if m != nil {
		more, record = more-m.size(), record+most32+len(m.id)
	}
	for _, id := range cg.removed {
		record += most32 + len(id)
	}
	if record > g.cfg.MaxRecordBytes {
		return RecordTooLarge
	}
	k := g.room.admit(more, limit)
	if k == StateFull {
		g.tellFull(limit)
		return NotAvailable
	}
	return k
}

// put changes the state of m, or adds a member if m is nil.
func (cg *consumerGroup) put(m *consumerMember, next memberState) *consumerMember {
	if m == nil {
		m = &consumerMember{}
	} else {
		cg.unindex(m)
		cg.growth -= m.size()
		if m.id != next.id {
			cg.removed = append(cg.removed, m.id)
		}
	}
	if !cg.share {
		next.acquired = next.acquiredAfter(&m.memberState)
	}
	m.memberState = next
	cg.index(m)
	cg.growth += m.size()
	cg.changed = true
	if !slices.Contains(cg.updated, m) {
		cg.updated = append(cg.updated, m)
	}
	return m
}

func (cg *consumerGroup) remove(m *consumerMember) {
	cg.unindex(m)
	cg.growth -= m.size()
	cg.removed = append(cg.removed, m.id)
	cg.bumpEpoch()
}

func (cg *consumerGroup) bumpEpoch() {
	cg.epoch = cg.g.coord.nextGeneration(cg.epoch)
	cg.changed = true
}

// flush asks for a record of the step's changes, and reports whether there were any.
func (cg *consumerGroup) flush() bool {
	if !cg.changed {
		return false
	}
	g, pending := cg.g, &pendingUpdate{}
	u := &consumerUpdate{share: cg.share, since: g.now.Wall, epoch: cg.epoch, removed: cg.removed}
	for _, m := range cg.updated {
		u.members = append(u.members, m.memberState)
	}
	g.persist(encodeConsumers(g.id, u), max(0, cg.growth), func() {
		if cg.latest == pending {
			cg.latest = nil
		}
		pending.release(g)
	}, func() { pending.abort(g) })
	cg.changed, cg.updated, cg.removed, cg.growth, cg.latest = false, nil, nil, 0, pending
	return true
}

// respond ends a step. It sends result once all of the group's changes so far are durable, or aborted if the
// coordinator stops first. If the step leaves only classic members, respond also downgrades the group.
func (cg *consumerGroup) respond(token Token, result, aborted Result) {
	changed := cg.flush()
	if cg.latest == nil {
		cg.g.reply(token, result)
	} else {
		cg.latest.hold(cg.g, heldResponse{token, result, aborted})
	}
	if changed {
		cg.downgradeIfClassic()
	}
}

// heard restarts the session of m.
func (cg *consumerGroup) heard(m *consumerMember) {
	m.expires = cg.g.after(cmp.Or(m.session, cg.sessionTimeout()))
	cg.g.arm(m.expires)
}

func (cg *consumerGroup) setDeadline(m *consumerMember) {
	m.deadline = cg.g.after(max(m.rebalance, rebalanceMin))
	cg.g.arm(m.deadline)
}

// tick removes the members whose session or deadline has passed.
func (cg *consumerGroup) tick() {
	var next host.Time
	for _, m := range slices.Clone(cg.members) {
		end := min(m.expires, cmp.Or(m.deadline, m.expires))
		if cg.g.due(end) {
			cg.remove(m)
		} else {
			next = min(end, cmp.Or(next, end))
		}
	}
	cg.g.arm(next)
	if cg.flush() {
		cg.downgradeIfClassic()
	}
}

// checkEpoch requires a member with exactly this epoch.
func (cg *consumerGroup) checkEpoch(id string, epoch int32) Kind {
	switch m := cg.member(id); {
	case m == nil:
		return UnknownMember
	//guard:admit epoch
	case m.epoch == epoch:
		return OK
	case m.isClassic():
		return IllegalGeneration
	}
	return StaleEpoch
}

func (cg *consumerGroup) validateCommit(e Commit) Kind {
	if e.Generation < 0 && len(cg.members) == 0 {
		return OK
	}
	if m := cg.member(e.MemberID); m != nil && !m.isClassic() && !e.MemberEpochs {
		return UnsupportedVersion
	}
	return cg.checkCommit(e)
}

// ValidateFetch checks the member id and epoch of an OffsetFetch request. It returns OK if the request names no member,
// or if the group is neither a consumer group nor a streams group.
func (c *Coordinator) ValidateFetch(id, memberID string, epoch int32) Kind {
	if memberID == "" && epoch < 0 {
		return OK
	}
	switch g, ok := c.look(id); {
	case ok && g.consumer != nil && !g.consumer.share:
		return g.consumer.checkEpoch(memberID, epoch)
	case ok && g.streams != nil:
		return streamsKind(g.streams.CheckFetch(memberID, epoch))
	}
	return OK
}
