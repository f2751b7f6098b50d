package node_test

import (
	"bytes"
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/weirmq/weir/broker/node"
	"github.com/weirmq/weir/controller/gossip"
	"github.com/weirmq/weir/controller/gossip/simgossip"
	"github.com/weirmq/weir/controller/metadata"
	"github.com/weirmq/weir/controller/metadata/metadatapb"
	"github.com/weirmq/weir/internal/host"
	"github.com/weirmq/weir/internal/rpc"
	"github.com/weirmq/weir/sim"
)

// newBroker returns a broker-only node that is down and has the default id, as on a command line without --node-id.
func (c *crowd) newBroker(name string, join ...string) *peer {
	p := c.peer(name, 1)
	p.cfg.Roles, p.cfg.Join, p.cfg.NodeIDIsDefault = rpc.RoleBroker, join, true
	return p
}

// start boots nodes together and returns their ids once they serve.
func (c *crowd) start(list ...*peer) (ids []int32) {
	c.t.Helper()
	for _, p := range list {
		c.boot(p)
	}
	for _, p := range list {
		c.until(time.Minute, p.m.Name()+" starts", func() bool { return p.node != nil || p.ended != nil })
		require.NoError(c.t, p.ended)
		p.id = p.node.ID()
		ids = append(ids, p.id)
	}
	return ids
}

// refusal boots a node and returns why it did not start.
func (c *crowd) refusal(p *peer) error {
	c.t.Helper()
	c.boot(p)
	c.until(time.Minute, p.m.Name()+" is refused", func() bool { return p.ended != nil })
	return p.ended
}

func assignments(p *peer) (list []metadata.NodeAssignment) {
	p.node.Metadata().Read(func(s *metadata.State) { list = s.NodeAssignments() })
	return list
}

// captureLog collects the log of the worlds that the test creates from now on.
func captureLog(t *testing.T) *bytes.Buffer {
	var log bytes.Buffer
	previous := logTo
	logTo = &log
	t.Cleanup(func() { logTo = previous })
	return &log
}

func TestFleetBrokersGetDistinctIDsAndKeepThem(t *testing.T) {
	c := newCrowd(t, 1, 1)
	c.form()
	var brokers []*peer
	for i := range 3 {
		p := c.newBroker(fmt.Sprint("b", i), "n1:7")
		p.cfg.Instance = p.m.Name()
		brokers = append(brokers, p)
	}
	ids := c.start(brokers...)
	require.ElementsMatch(t, []int32{1000, 1001, 1002}, ids)
	for _, p := range brokers {
		require.Equal(t, p.cfg.Instance, assignments(p)[p.id-1000].Instance)
		c.kill(p)
	}
	require.Equal(t, ids, c.start(brokers...))
}

// highestAssigned is not the number of assignments, because stopped brokers are forgotten.
func highestAssigned(p *peer) (id int32) {
	for _, a := range assignments(p) {
		id = max(id, a.ID)
	}
	return id
}

func TestCrashDuringAssignmentUsesOneID(t *testing.T) {
	c := newCrowd(t, 1, 1)
	c.form()
	want, interrupted := int32(1000), 0
	for op := uint64(1); op <= 120; op += 3 {
		p := c.newBroker(fmt.Sprint("b", op), "n1:7")
		p.cfg.AssignNodeID = true
		p.m.CrashAt(op, sim.BeforeEffect, []sim.Fate{sim.KeepUnsynced, sim.LoseUnsynced}[op%2])
		c.boot(p)
		c.until(time.Minute, "it crashes", func() bool { return !p.m.Alive() })
		if highestAssigned(c.list[0]) == want && !p.m.Volume("node").HasDurable("identity") {
			interrupted++
		}
		require.Equal(t, []int32{want}, c.start(p), "crash at operation %d", op)
		require.Equal(t, want, highestAssigned(p))
		require.NoError(t, c.stop(p)[0])
		want++
	}
	require.Positive(t, interrupted, "no crash fell between the assignment and the identity")
}

func TestAssignmentWaitsForQuorum(t *testing.T) {
	c := newCrowd(t, 1, 3)
	c.form()
	c.kill(c.list[0])
	c.kill(c.list[1])
	p := c.newBroker("b", "n3:7")
	c.boot(p)
	c.pass(40 * time.Second)
	require.Nil(t, p.node)
	require.NoError(t, p.ended)
	c.boot(c.list[1])
	c.until(time.Minute, "it serves", func() bool { return p.node != nil })
	require.EqualValues(t, 1000, p.node.ID(), "node 1 is down, but its id is not free")
}

func TestBrokerWhoseIDWasReassignedGetsAnother(t *testing.T) {
	c := newCrowd(t, 1, 1)
	c.form()
	first, second := c.newBroker("b1", "n1:7"), c.newBroker("b2", "n1:7")
	require.Equal(t, []int32{1000}, c.start(first))
	require.NoError(t, c.stop(first)[0])
	controller := c.list[0]
	nonce := assignments(controller)[0].Nonce
	require.NoError(t, c.w.Do(controller.m, func(_ host.Host, sc *host.Scope) error {
		release := metadata.NewCommand(&metadatapb.ReleaseNodeId{Id: 1000, Nonce: nonce[:]})
		_, err := controller.node.Metadata().Propose(sc, release)
		return err
	}))
	require.Equal(t, []int32{1000}, c.start(second))
	require.Equal(t, []int32{1001}, c.start(first))
	c.kill(first)
	require.Equal(t, []int32{1001}, c.start(first))
}

func TestAssignmentSkipsTheIDOfAController(t *testing.T) {
	c := newCrowd(t, 1, 1)
	c.list[0].cfg.NodeID, c.list[0].cfg.Roles = 1000, rpc.RoleController
	c.form()
	p := c.newBroker("b", "n1:7")
	p.cfg.Instance = "i-1"
	require.Equal(t, []int32{1001}, c.start(p))
	require.Empty(t, assignments(p)[0].Instance)
}

func TestOneOfSeveralNewBrokersTakesTheUnusedDefaultID(t *testing.T) {
	for seed := range uint64(3) {
		c := newCrowd(t, seed+1, 1)
		c.list[0].cfg.NodeID, c.list[0].cfg.Roles = 7, rpc.RoleController
		c.form()
		ids := c.start(c.newBroker("b1", "n1:7"), c.newBroker("b2", "n1:7"), c.newBroker("b3", "n1:7"))
		require.ElementsMatch(t, []int32{1, 1001, 1002}, ids)
	}
}

func TestBrokerThatStartsWithTheFounderDoesNotTakeItsID(t *testing.T) {
	for seed := range uint64(5) {
		c := newCrowd(t, seed+1, 1)
		founder := c.list[0]
		founder.cfg.Roles, founder.cfg.Tick = rpc.RoleController, time.Second // it records its own id at a tick
		require.Equal(t, []int32{1, 1000}, c.start(founder, c.newBroker("b", "n1:7")))
	}
}

func TestControllersWithoutAnID(t *testing.T) {
	c := newCrowd(t, 1, 3)
	for _, p := range c.list {
		p.cfg.NodeID, p.cfg.NodeIDIsDefault = 1, true
	}
	require.ElementsMatch(t, []int32{1, 1000, 1001}, c.start(c.list...))
	c.until(time.Minute, "all vote", c.voters)
	c.pass(time.Second)

	founder := c.list[0]
	c.kill(founder)
	for _, volume := range []string{"node", "meta", "wal"} {
		founder.m.Wipe(volume)
	}
	require.Equal(t, []int32{1}, c.start(founder), "it replaces node 1")
}

func TestNewControllerDoesNotTakeTheIDOfARestartingOne(t *testing.T) {
	c := newCrowd(t, 1, 3)
	c.form()
	require.NoError(t, c.stop(c.list[0])[0])
	added := c.newBroker("n4", "n2:7")
	added.cfg.Roles = node.Both
	require.Equal(t, []int32{1000}, c.start(added))
	require.Equal(t, []int32{1}, c.start(c.list[0]))
}

func TestInstanceNeedsAnAssignedID(t *testing.T) {
	c := newCrowd(t, 1, 1)
	c.form()
	p := c.newBroker("b", "n1:7")
	p.cfg.NodeID, p.cfg.NodeIDIsDefault = 5, false
	c.start(p)
	require.NoError(t, c.stop(p)[0])
	p.cfg.Instance = "i-1"
	require.ErrorContains(t, c.refusal(p), "remove --instance-id")
}

func TestFleetInstanceCannotBeAController(t *testing.T) {
	c := newCrowd(t, 1, 1)
	c.list[0].cfg.Instance = "i-1"
	require.ErrorIs(t, c.refusal(c.list[0]), node.ErrInstanceController)
}

func TestJoinThroughABrokerThatThenDisappears(t *testing.T) {
	c := newCrowd(t, 1, 1)
	c.form()
	first, second, third := c.newBroker("b1", "n1:7"), c.newBroker("b2", "b1:7"), c.newBroker("b3", "b1:7")
	third.cfg.Roles = node.Both
	c.start(first)
	ids := c.start(second, third)
	c.list = append(c.list, third)
	c.until(time.Minute, "the new controller votes", c.voters)
	for _, p := range []*peer{first, second, third} {
		c.kill(p)
	}
	require.Equal(t, ids, c.start(second, third))
}

func TestRestartFindsControllersThatJoinedLater(t *testing.T) {
	c := newCrowd(t, 1, 3)
	c.start(c.list[0])
	p := c.newBroker("b", "n1:7")
	ids := c.start(p)
	c.start(c.list[1:]...)
	c.until(time.Minute, "all vote", c.voters)
	c.pass(10 * time.Second)
	c.kill(p)
	c.kill(c.list[0])
	require.Equal(t, ids, c.start(p))
}

func TestJoinResolvesAgainAndLogsEachCause(t *testing.T) {
	log := captureLog(t)
	c := newCrowd(t, 1, 1)
	c.form()
	records := []string{"gone:7", "n1:8"}
	p := c.newBroker("b", "weir.test:7", "typo.test:7")
	p.cfg.Resolve = func(_ *host.Scope, addr string) ([]string, error) {
		if addr != "weir.test:7" {
			return nil, errors.New("no such host")
		}
		return records, nil
	}
	c.boot(p)
	c.pass(8 * time.Second)
	for _, cause := range []string{`gone:7 \(via weir.test:7\).*(timed out|timeout)`,
		`n1:8 \(via weir.test:7\).*refused`, `typo.test:7.*no such host`} {
		require.Regexp(t, "waiting to join a cluster.*"+cause, log.String())
	}
	records = append(records, "n1:7")
	c.until(5*time.Second, "it joins", func() bool { return p.node != nil })
}

func TestNodeDoesNotFormWhileABrokerOfTheClusterResponds(t *testing.T) {
	c := newCrowd(t, 1, 1)
	c.form()
	cluster := c.list[0].node.ClusterID()
	c.start(c.newBroker("b", "n1:7"))
	c.kill(c.list[0])
	p := c.peer("n2", 2)
	p.cfg.Form, p.cfg.Join = true, []string{"b:7"}
	c.boot(p)
	c.pass(3 * time.Second)
	c.boot(c.list[0])
	c.until(time.Minute, "it joins", func() bool { return p.node != nil })
	require.Equal(t, cluster, p.node.ClusterID())
}

func TestGossipThatCannotStart(t *testing.T) {
	c := newCrowd(t, 1, 1)
	p := c.list[0]
	failure := errors.New("address in use")
	p.cfg.GossipListen = "n1:7946"
	p.cfg.Gossip = func(sc *host.Scope, h host.Host, cfg node.GossipConfig) (gossip.Membership, error) {
		if failure != nil {
			return nil, failure
		}
		return simgossip.Start(sc, h, simgossip.Config{Self: cfg.Self, Listen: cfg.Listen})
	}
	require.ErrorIs(t, c.refusal(p), failure)
	p.cfg.GossipOptional = true
	c.start(p)
	failure = nil
	c.until(time.Minute, "gossip starts later", func() bool { _, running := p.node.Gossip(); return running })
}

func TestEvenNumberOfVotersIsReported(t *testing.T) {
	log := captureLog(t)
	c := newCrowd(t, 1, 3)
	c.form()
	warnings := func() int {
		defer log.Reset()
		c.pass(10 * time.Second)
		return strings.Count(log.String(), "even number of voters")
	}
	log.Reset()
	c.start(c.newBroker("b", "n1:7"))
	require.Zero(t, warnings())

	added := []*peer{c.peer("n4", 4), c.peer("n5", 5)}
	for i, want := range []int{4, 0} {
		added[i].cfg.Join = []string{"n1:7"}
		c.start(added[i])
		require.Equal(t, want, warnings(), "once on each controller")
	}
	id := added[1].node.Controller().Member()
	c.kill(added[1])
	leader := c.list[0]
	require.NoError(t, c.w.Do(leader.m, func(_ host.Host, sc *host.Scope) error {
		return leader.node.Controller().Leave(sc, id)
	}))
	require.Equal(t, 4, warnings())
}
