package workload

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"strconv"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/weirmq/weir/internal/host"
	"github.com/weirmq/weir/sim"
	"github.com/weirmq/weir/sim/check"
)

// The members of KIP-848 groups join, revoke slowly, stall, restart, migrate between protocols and commit with stale
// epochs, while their topics grow.
//
// A partition must have one owner, and an epoch that was shown must survive crashes. A commit must succeed exactly if
// the member has owned the partition since its epoch. After the faults, the group must converge to even shares.

// RoleConsumer is a member of a KIP-848 group. In some runs it also restarts with the classic protocol.
const RoleConsumer Role = "consumer"

// The operations of a RoleConsumer. They are stored in plans.
const (
	OpGroupHeartbeat OpKind = "group-heartbeat" // or whatever else the member needs to get its assignment
	OpGroupCommit    OpKind = "group-commit"    // with Late, under a stale epoch or a former member id
	OpGroupFetch     OpKind = "group-fetch-offsets"
	OpGroupDescribe  OpKind = "group-describe"
	OpGroupSubscribe OpKind = "group-subscribe" // a client that migrates the group restarts instead
	OpGroupStall     OpKind = "group-stall"     // the member sends nothing for Pause
	OpGroupRestart   OpKind = "group-restart"   // it leaves, and returns after Pause with a new member id
	OpGroupCrash     OpKind = "group-crash"     // it returns at once with a new member id, without a leave
	OpGroupGrow      OpKind = "group-grow"      // adds a partition to one of the group's topics
)

// The work of consumer groups that the checker does not see.
const (
	WorkGroupsConverged = "consumer groups converged"
	WorkGroupsMixed     = "consumer groups seen with both protocols"
)

const (
	consumerGroupID   = "analytics"
	consumerSession   = 2 * time.Second
	consumerInterval  = 150 * time.Millisecond
	consumerTopicsMax = 6 // partitions of each topic
)

var consumerTopics = []string{"clicks", "views"}

func consumerGroupFeature() *feature {
	return &feature{
		name: "consumer groups", roles: []Role{RoleConsumer}, topics: []string{"__consumer_offsets"},
		ops: []OpKind{OpGroupHeartbeat, OpGroupCommit, OpGroupFetch, OpGroupDescribe, OpGroupSubscribe, OpGroupStall,
			OpGroupRestart, OpGroupCrash, OpGroupGrow},
		work: []string{check.WorkHandovers, check.WorkMembersExpired, check.WorkStaleRefused, WorkGroupsConverged,
			WorkGroupsMixed},
		drawClients: drawConsumers, drawOp: drawConsumerOp, start: startConsumerGroup,
	}
}

func drawConsumers(rng *rand.Rand, _ *Settings) (clients []Client) {
	if rng.IntN(2) == 0 {
		return nil
	}
	shared := rng.Uint64()
	for i := range 2 + rng.Int32N(3) {
		clients = append(clients, Client{ID: 71 + i, Role: RoleConsumer, Machine: coreClients, Think: consumerInterval,
			Hasty: pick(rng, 0, 0, 1), ByID: rng.IntN(2) == 0, Pick: shared})
	}
	return clients
}

func drawConsumerOp(d *drawer) Op {
	op := Op{Kind: OpGroupHeartbeat, Patience: d.patience(), Pick: d.rng.Uint64()}
	switch n := d.rng.IntN(100); {
	case n < 14:
		op.Kind, op.Late = OpGroupCommit, n < 5
	case n < 20:
		op.Kind, op.Late = OpGroupFetch, n < 16
	case n < 25:
		op.Kind = OpGroupDescribe
	case n < 28:
		op.Kind, op.Pause = OpGroupSubscribe, d.upTo(consumerSession/2)
	case n < 32:
		op.Kind, op.Pause = OpGroupRestart, d.upTo(consumerSession/4)
	case n < 33:
		op.Kind, op.Pause = pick(d.rng, OpGroupStall, OpGroupStall, OpGroupCrash), d.upTo(2*consumerSession)
	case n < 35:
		op.Kind = OpGroupGrow
	}
	return op
}

// consumerGroupRun is the group of one run.
type consumerGroupRun struct {
	c        *Crowd
	members  []*groupConsumer
	assignor string
	// classicIn4 of four new members use the classic protocol. With 4 the first client mostly does not, so that each of
	// its restarts downgrades and upgrades the group.
	classicIn4 int

	ready  bool // the topics exist and the group has its timeouts
	topics [2]grownTopic
}

func startConsumerGroup(c *Crowd) featureRun {
	clients := c.settings.clientsIn(RoleConsumer)
	rng := clients[0].Choices()
	g := &consumerGroupRun{c: c, assignor: pick(rng, "", "uniform", "range"), classicIn4: pick(rng, 0, 0, 0, 1, 4, 4)}
	for i, name := range consumerTopics {
		g.topics[i] = grownTopic{name: name, partitions: 2 + rng.Int32N(3)}
	}
	for _, client := range clients {
		m := &groupConsumer{g: g, client: client}
		g.members = append(g.members, m)
		m.restart(rng)
	}
	return g
}

// prepare creates the topics and shortens the group's session, and reports whether that is done.
func (g *consumerGroupRun) prepare(a *actor, sc *host.Scope) bool {
	for i := 0; i < len(g.topics) && !g.ready; i++ {
		t := &g.topics[i]
		if t.id != ([16]byte{}) {
			continue
		}
		if !a.ensureTopic(sc, t.name, t.partitions) {
			return false
		}
		described, err := a.describe(sc, t.name)
		if err != nil || described.ErrorCode != 0 {
			return false
		}
		t.id = described.TopicID
	}
	if !g.ready && g.configure(a, sc) && !g.ready {
		g.ready = true
		g.c.history.Features.Assignments = &check.AssignmentHistory{AssignmentEpochs: true}
	}
	return g.ready
}

func groupTimeouts() []kmsg.IncrementalAlterConfigsRequestResourceConfig {
	millis := func(d time.Duration) *string { return new(strconv.FormatInt(d.Milliseconds(), 10)) }
	return []kmsg.IncrementalAlterConfigsRequestResourceConfig{
		{Name: "consumer.session.timeout.ms", Value: millis(consumerSession)},
		{Name: "consumer.heartbeat.interval.ms", Value: millis(consumerInterval)},
	}
}

func (g *consumerGroupRun) configure(a *actor, sc *host.Scope) bool {
	resp, err := a.wire.do(sc, &kmsg.IncrementalAlterConfigsRequest{
		Version: 1,
		Resources: []kmsg.IncrementalAlterConfigsRequestResource{{
			ResourceType: kmsg.ConfigResourceTypeGroupConfig, ResourceName: consumerGroupID, Configs: groupTimeouts(),
		}},
	})
	return err == nil && resp.(*kmsg.IncrementalAlterConfigsResponse).Resources[0].ErrorCode == 0
}

func (g *consumerGroupRun) do(a *actor, sc *host.Scope, op *Op) {
	m := g.members[slices.IndexFunc(g.members, func(m *groupConsumer) bool { return m.client.ID == a.id })]
	if !g.prepare(a, sc) || a.now() < m.stalledUntil && !g.c.isCalm() {
		return
	}
	switch rng := op.Choices(); {
	case g.c.isCalm(): // a member that comes and goes is a fault of its group
		m.pollWhileCalm(a, sc, rng)
	case op.Kind == OpGroupGrow:
		if t := &g.topics[rng.IntN(len(g.topics))]; t.partitions < consumerTopicsMax {
			t.grow(a, sc, 1)
		}
	case op.Kind == OpGroupStall:
		m.stalledUntil = a.now() + int64(op.Pause)
	case op.Kind == OpGroupSubscribe && !m.migrates():
		m.subscribe(rng)
	case op.Kind == OpGroupRestart, op.Kind == OpGroupSubscribe:
		m.leave(a, sc, rng)
		m.restart(rng)
		_ = a.h.Sleep(sc, op.Pause.Sub(0)) // the client's loop notices a cancellation
	case op.Kind == OpGroupCrash:
		m.restart(rng)
	case op.Kind == OpGroupCommit && m.epoch > 0:
		m.commit(a, sc, rng, op.Late)
	case op.Kind == OpGroupFetch && m.epoch > 0:
		m.fetchOffsets(a, sc, rng, op.Late)
	case op.Kind == OpGroupDescribe && m.epoch > 0 && !m.Classic:
		m.describe(a, sc)
	default:
		m.poll(a, sc, rng, true)
	}
}

// partitions lists the partitions whose creation was acknowledged.
func (g *consumerGroupRun) partitions(topics ...string) (list []check.Partition) {
	for _, t := range g.topics {
		for i := int32(0); i < t.partitions && slices.Contains(topics, t.name); i++ {
			list = append(list, check.Partition{Topic: t.name, Index: i})
		}
	}
	return list
}

func (g *consumerGroupRun) topicID(name string) [16]byte {
	return g.topics[slices.Index(consumerTopics, name)].id
}

func (g *consumerGroupRun) topicName(id [16]byte) string {
	for _, t := range g.topics {
		if t.id == id {
			return t.name
		}
	}
	g.c.fail(oracleAnswer, "group %s was assigned topic %x, to which no member subscribes", consumerGroupID, id)
	return consumerTopics[0]
}

// settle keeps the members as they are, those that never release a partition too, and waits for the group to converge.
func (g *consumerGroupRun) settle() error {
	err := g.c.eventually("create the group's topics and partitions", func(a *actor, sc *host.Scope) error {
		if !g.prepare(a, sc) || !g.topics[0].finish(a, sc) || !g.topics[1].finish(a, sc) {
			return errors.New("a request failed")
		}
		return nil
	})
	if err != nil {
		return err
	}
	err = g.c.w.Do(g.c.w.Machine(adminMachine), g.converge)
	g.c.history.Features.Assignments.Drift = min(g.c.brokerClockError(0).Drift, sim.MaxDrift)
	return err
}

// converge gives each member a task, because a classic join waits for the others.
func (g *consumerGroupRun) converge(h host.Host, sc *host.Scope) error {
	running, done := len(g.members), false
	for _, m := range g.members {
		m.heard = false
		h.Go(sc, "client.consumer", func(sc *host.Scope) {
			a, rng := g.c.newActor(h, m.client.ID), stream(m.client.Pick, "converge", m.client.ID)
			// A shorter timeout could expire just as the dials reach the only live broker, on every attempt.
			a.wire.timeout = max(a.wire.timeout, host.Time(len(g.c.lead))*clusterDialTimeout)
			for !done && h.Sleep(sc, consumerInterval/3) == nil {
				m.poll(a, sc, rng, false)
			}
			a.wire.drop()
			running--
		})
	}
	var problem error
	for until := h.Now() + 2*settleTime; running > 0; {
		if err := h.Sleep(sc, consumerInterval/3); err != nil {
			return err
		}
		if !done {
			problem = g.unconverged()
			done = problem == nil || h.Now() > until
		}
	}
	if problem != nil {
		return blame(oracleLiveness, "group %s did not converge after healing: %w", consumerGroupID, problem)
	}
	g.c.exercised.Add(WorkGroupsConverged, 1)
	return nil
}

// unconverged returns nil once each subscribed partition has one owner, and the shares are as even as the assignor
// promises.
func (g *consumerGroupRun) unconverged() error {
	var owned []check.Partition
	var topics []string
	for _, m := range g.members {
		subscribed := g.partitions(m.topics...)
		if !m.heard || m.epoch <= 0 || len(m.owned) != len(m.assigned) || len(without(m.owned, subscribed)) > 0 {
			return fmt.Errorf("%s subscribes to %v, has epoch %d, owns %v and was assigned %v", m.ID, m.topics, m.epoch,
				m.owned, m.assigned)
		}
		owned, topics = append(owned, m.owned...), append(topics, m.topics...)
	}
	if all := g.partitions(topics...); len(owned) != len(all) || len(without(all, owned)) > 0 {
		return fmt.Errorf("the members own %v of %v", owned, all)
	}
	perTopic := g.assignor == "range" || g.classicIn4 > 0 // a classic leader balances each topic too
	if g.assignor != "range" && g.balanced(false) || perTopic && g.balanced(true) {
		return nil
	}
	return fmt.Errorf("the shares of %v are uneven", owned)
}

// balanced reports whether no member has a partition that one with at least two fewer could take.
func (g *consumerGroupRun) balanced(perTopic bool) bool {
	for _, m := range g.members {
		for _, p := range m.owned {
			load := func(x *groupConsumer) int {
				if perTopic {
					return len(x.owned) - len(without(x.owned, g.partitions(p.Topic)))
				}
				return len(x.owned)
			}
			lighter := func(x *groupConsumer) bool { return slices.Contains(x.topics, p.Topic) && load(x)+2 <= load(m) }
			if slices.ContainsFunc(g.members, lighter) {
				return false
			}
		}
	}
	return true
}

// without returns the partitions of list that are not in others.
func without(list, others []check.Partition) []check.Partition {
	return slices.DeleteFunc(slices.Clone(list), func(p check.Partition) bool { return slices.Contains(others, p) })
}

func (g *consumerGroupRun) readBack() error {
	if !g.ready {
		return nil
	}
	return g.c.eventually("describe the group and fetch its offsets", func(a *actor, sc *host.Scope) error {
		if !g.readOffsets(a, sc, nil, 0) {
			return errors.New("OffsetFetch failed")
		}
		for _, m := range g.members {
			if !m.Classic && !m.describe(a, sc) {
				return errors.New("describing the group failed")
			}
		}
		return nil
	})
}
