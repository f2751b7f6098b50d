package group

import (
	"errors"
	"slices"

	"github.com/weirmq/weir/broker/internal/groupcoord/assignor"
)

// This file routes events to a consumer group, and converts between the two protocols while the group is in use. A
// classic group is upgraded when its first KIP-848 member joins, and is downgraded when only classic members remain.

// stepConsumer handles the events that concern a consumer group or create one, and reports whether ev was one.
func stepConsumer(g *machine, ev Event) bool {
	cg := g.consumer
	if e, ok := ev.(ConsumerHeartbeat); ok {
		onConsumerHeartbeat(g, e)
		return true
	}
	if cg == nil {
		return false
	}
	switch e := ev.(type) {
	case Join:
		if len(cg.members) == 0 { // an empty group takes the type of its next member
			g.consumer, g.generation = nil, cg.epoch
			return false
		}
		cg.respond(e.Token, cg.classicJoin(e), failedJoin(NotCoordinator, e.MemberID))
	case Sync:
		cg.respond(e.Token, cg.classicSync(e), SyncResult{Kind: NotCoordinator})
	case Heartbeat:
		cg.respond(e.Token, HeartbeatResult{cg.classicHeartbeat(e)}, HeartbeatResult{NotCoordinator})
	case Leave:
		cg.respond(e.Token, cg.classicLeave(e), LeaveResult{Kind: NotCoordinator})
	case Delete:
		if len(cg.members) == 0 {
			return false
		}
		g.reply(e.Token, DeleteResult{NonEmpty})
	case Tick:
		g.onTick()
		cg.tick()
	default:
		return false
	}
	return true
}

func onConsumerHeartbeat(g *machine, e ConsumerHeartbeat) {
	aborted := ConsumerHeartbeatResult{Kind: NotCoordinator}
	switch {
	case g.consumer != nil:
		g.consumer.respond(e.Token, g.consumer.heartbeat(e), aborted)
		return
	case g.state == Dead:
		g.reply(e.Token, ConsumerHeartbeatResult{Kind: NotAvailable})
		return
	case e.Epoch != JoinEpoch:
		g.reply(e.Token, heartbeatError(NotFound, "the group is not a consumer group"))
		return
	}
	cg, err := convertClassic(g)
	if err != nil {
		g.reply(e.Token, heartbeatError(NotFound, "cannot upgrade the classic group: %v; stop its members first", err))
		return
	}
	r := cg.heartbeat(e)
	if r.Kind != OK {
		g.reply(e.Token, r) // the classic group is untouched
		return
	}
	cg.replaceClassic()
	cg.respond(e.Token, r, aborted)
}

// convertClassic returns the consumer group that g would become. It does not change g.
func convertClassic(g *machine) (*consumerGroup, error) {
	if len(g.members) > 0 && g.protocolType != consumerProtocol {
		return nil, errors.New("its members are not consumers")
	}
	u := &consumerUpdate{epoch: g.generation}
	var claims []partitionSet
	taken := map[assignor.Partition]bool{}
	// take reports whether p is still unclaimed, and claims it. So each partition goes to the first member that has it.
	take := func(p assignor.Partition) bool {
		free := !taken[p]
		taken[p] = true
		return free
	}
	for _, m := range g.members {
		if m.fresh {
			continue // it owns nothing yet, and joins again
		}
		subscription, ok := decodeSubscription(m.protocols[0].Metadata)
		assignment, plain := decodeAssignment(m.assignment)
		if !ok || !plain {
			return nil, errors.New("it uses a custom assignor or an unknown subscription format")
		}
		assigned, _ := g.coord.catalog.resolve(assignment).split(take)
		claims = append(claims, g.coord.catalog.resolve(subscription.owned))
		u.members = append(u.members, memberState{
			id: m.id, instance: m.instance, clientID: m.clientID, clientHost: m.clientHost,
			topics: sortedNames(subscription.topics), rebalance: m.rebalance, session: m.session, protocols: m.protocols,
			epoch: g.generation, previousEpoch: g.generation, assigned: assigned, rack: subscription.rack,
		})
	}
	// During a rebalance a cooperative member still owns partitions that are missing from its assignment.
	for i, claim := range claims {
		kept, _ := claim.split(take)
		u.members[i].assigned = slices.Concat(u.members[i].assigned, kept).normalized()
	}
	cg := newConsumerGroup(g, u)
	if len(cg.members) > 0 {
		cg.bumpEpoch() // so that every classic member joins again, and learns what it owns
	}
	cg.updated, cg.growth = slices.Clone(cg.members), groupSize(g.id)+consumersSize
	for _, m := range cg.members {
		cg.growth += m.size()
	}
	return cg, nil
}

// replaceClassic completes an upgrade. Classic members that wait for a rebalance are told to join again.
//
// A join that waits only for its generation to be durable still succeeds, and the member's sync tells it to rejoin.
// Kafka has responded to such a join already, and franz-go drops its partitions if a join fails.
func (cg *consumerGroup) replaceClassic() {
	g := cg.g
	var joins []heldResponse
	for _, m := range g.members {
		if g.state == CompletingRebalance && m.join.on && !m.fresh {
			joins = append(joins, heldResponse{m.join.token, g.joined(m), failedJoin(NotCoordinator, m.id)})
			m.join = parked{}
		}
	}
	for _, m := range slices.Clone(g.members) {
		if !m.fresh {
			g.endJoin(m, failedJoin(RebalanceInProgress, m.id))
			g.endSync(m, SyncResult{Kind: RebalanceInProgress})
		}
		g.remove(m)
	}
	g.unpromise(func(promise) bool { return true })
	g.state, g.protocolType, g.protocol, g.joinEnds, g.syncEnds = Empty, consumerProtocol, "", 0, 0
	g.initial, g.assigning, g.peopled = false, false, false
	g.consumer = cg
	cg.startTimers()
	for _, j := range joins {
		cg.respond(j.token, j.result, j.aborted)
	}
}

// downgradeIfClassic turns the group into a classic one once it has only classic members, and starts a rebalance. If
// there is no room for that, the group goes on as it is.
func (cg *consumerGroup) downgradeIfClassic() {
	g := cg.g
	if len(cg.members) == 0 || slices.ContainsFunc(cg.members, func(m *consumerMember) bool { return !m.isClassic() }) {
		return
	}
	// A membership without a leader makes the next coordinator start the rebalance too. Members that have left may have
	// had any epoch up to the target's, and no later generation may reuse one of those.
	next := &Membership{
		Since: g.now.Wall, ProtocolType: consumerProtocol, Protocol: cg.commonProtocol(cg.members[0].protocols),
		Generation: cg.targetEpoch,
	}
	if next.Protocol == "" {
		return
	}
	for _, m := range cg.members {
		next.Members = append(next.Members, StoredMember{
			ID: m.id, InstanceID: m.instance, ClientID: m.clientID, ClientHost: m.clientHost,
			Session: m.session, Rebalance: m.rebalance, Metadata: m.protocols[m.protocol(next.Protocol)].Metadata,
			Assignment: encodeAssignment(g.coord.catalog.named(slices.Concat(m.assigned, m.revoking).normalized())),
		})
	}
	record, k := g.record(next)
	if k != OK {
		return
	}
	g.persist(record, groupSize(g.id)+next.size(), nil, nil)
	g.consumer = nil
	g.load(next)
	for i, m := range g.members {
		m.protocols = cg.members[i].protocols
		g.weigh(m)
		g.heard(m)
	}
	g.prepare()
}
