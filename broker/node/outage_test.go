package node_test

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/weirmq/weir/broker"
	"github.com/weirmq/weir/broker/node"
	"github.com/weirmq/weir/controller/health"
	"github.com/weirmq/weir/controller/metadata"
	"github.com/weirmq/weir/controller/metadata/metadatapb"
	"github.com/weirmq/weir/fault"
	"github.com/weirmq/weir/internal/host"
	"github.com/weirmq/weir/internal/rpc"
	"github.com/weirmq/weir/sim"
)

// outageCrowd returns running nodes with one partition each. A single node is a standalone server.
func outageCrowd(t *testing.T, nodes int, objectWAL bool) *crowd {
	c := newCrowd(t, 1, nodes)
	for _, p := range c.list {
		p.cfg.ObjectWAL, p.cfg.Tick, p.cfg.Waits = objectWAL, 100*time.Millisecond, &health.Waits{}
	}
	if nodes == 1 {
		c.list[0].cfg.ClusterListen = ""
		c.boot(c.list[0])
		c.until(time.Minute, "the server serves", c.serve)
	} else {
		c.form()
	}
	c.fill(int32(nodes))
	return c
}

func (c *crowd) storeOutage(d time.Duration) {
	c.w.Inject(fault.Step{At: c.w.Now() + 1, Nth: 1, Target: sim.StoreNode, Kind: fault.StoreOutage, For: d})
}

// epochs returns the epoch of each node's broker, and fails if a node has exited.
func (c *crowd) epochs() (list []int64) {
	c.t.Helper()
	for _, p := range c.list {
		require.NoError(c.t, p.ended, p.m.Name())
		list = append(list, p.node.Broker().Epoch())
	}
	return list
}

func (c *crowd) healthy() bool {
	return !slices.ContainsFunc(c.list, func(p *peer) bool { return p.node == nil || len(p.node.Health().Problems) > 0 })
}

// flood produces to a partition until the test ends, and returns where it notes the time of each acknowledgement.
func (c *crowd) flood(partition int32) *host.Time {
	acked, to := new(host.Time), c.owner(c.list[0], partition).cfg.Listen
	c.clients.Host().Go(nil, "test.flood", func(sc *host.Scope) {
		h := c.clients.Host()
		for h.Sleep(sc, 200*time.Millisecond) == nil {
			k := &client{h: h, sc: sc, to: to}
			if _, err := k.produce(partition, strings.Repeat("x", 50_000)); err == nil {
				*acked = c.w.Now()
			}
			k.close()
		}
	})
	return acked
}

func (c *crowd) propose(p *peer, body any) {
	c.t.Helper()
	require.NoError(c.t, c.w.Do(p.m, func(_ host.Host, sc *host.Scope) error {
		res, err := p.node.Metadata().Propose(sc, metadata.NewCommand(body))
		require.Zero(c.t, res.GetRefusal(), res.GetDetail())
		return err
	}))
}

func TestWritesResumeAfterATenMinuteStoreOutage(t *testing.T) {
	for _, nodes := range []int{1, 3} {
		for _, objectWAL := range []bool{false, true} {
			t.Run(fmt.Sprintf("%d nodes, object WAL %v", nodes, objectWAL), func(t *testing.T) {
				const outage = 10 * time.Minute
				c := outageCrowd(t, nodes, objectWAL)
				before := c.epochs()
				acked := c.flood(0) // the other brokers are idle
				c.pass(time.Second)
				c.storeOutage(outage)
				end := c.w.Now().Add(outage)
				c.pass(15 * time.Second)
				owner := c.owner(c.list[0], 0)
				require.True(t, owner.node.Health().Has(health.StoreUnreachable))
				c.pass(end.Sub(c.w.Now()))
				require.Equal(t, before, c.epochs())
				require.True(t, owner.node.Health().Live)
				require.Less(t, *acked, end.Add(-outage/2), "the outage blocked the producer")

				c.until(5*time.Second, "writes resume", func() bool { return *acked > end })
				t.Log("resumed after", acked.Sub(end))
				c.pass(30 * time.Second)
				require.Equal(t, before, c.epochs())
				require.True(t, c.healthy())
			})
		}
	}
}

func TestAMoveOutlastsAStoreOutage(t *testing.T) {
	c := outageCrowd(t, 3, true)
	before, from := c.epochs(), c.owner(c.list[0], 0)
	to := c.list[from.id%3]
	c.flood(0)
	c.storeOutage(3 * time.Minute)
	c.pass(time.Second)
	c.propose(from, c.moveTo(to))
	c.pass(170 * time.Second)
	require.Same(t, from, c.owner(from, 0), "the move waits for the store")
	c.until(15*time.Second, "the move ends", func() bool { return c.owner(from, 0) == to })
	require.Equal(t, before, c.epochs())
}

func TestAStartWaitsForTheStore(t *testing.T) {
	for _, nodes := range []int{1, 3} {
		c := outageCrowd(t, nodes, true)
		p := c.list[0]
		c.kill(p)
		c.storeOutage(150 * time.Second)
		c.boot(p)
		c.pass(140 * time.Second)
		require.NoError(t, p.ended)
		require.True(t, p.cfg.Waits.NotStarted().Has(health.StoreUnreachable))
		c.until(20*time.Second, "it serves", c.serve)
		c.produce(p, 0, "after")
	}
}

func TestABrokerThatAloneLosesTheStoreFailsOverAndRejoins(t *testing.T) {
	c := outageCrowd(t, 3, true)
	cut := c.owner(c.list[0], 0)
	other, epoch := c.list[cut.id%3], cut.node.Broker().Epoch()
	c.flood(0)
	c.w.Block(cut.m.Name(), sim.StoreNode)
	c.pass(70 * time.Second)
	require.NotSame(t, cut, c.owner(other, 0))
	c.produce(other, 0, "elsewhere")
	report := cut.node.Health()
	require.True(t, report.Live && !report.Ready && report.Has(health.StoreUnreachable), "%+v", report)
	c.w.Heal()
	c.until(10*time.Second, "it rejoins", func() bool { return cut.node.Broker().Epoch() > epoch })
}

func TestAVolumeBrokerWithoutTheStoreGivesWayOnlyInItsRack(t *testing.T) {
	for rack, givesWay := range map[string]bool{"a": true, "b": false} {
		c := newCrowd(t, 1, 3)
		for _, p := range c.list {
			p.cfg.Tick, p.cfg.Rack = 100*time.Millisecond, "a"
		}
		cut := c.list[2]
		cut.cfg.Rack = rack
		c.form()
		c.w.Block(cut.m.Name(), sim.StoreNode)
		c.fill(3)
		c.pass(3 * time.Minute)
		_, held := cut.node.Lease()
		require.Equal(t, givesWay, !held, "in rack %s", rack)
	}
}

func TestAQuorumOutageEndsNoEpoch(t *testing.T) {
	c := outageCrowd(t, 3, false)
	before := c.epochs()
	c.w.Partition([]string{"n1"}, []string{"n2", "n3"})
	c.w.Block("n2", "n3")
	c.pass(2 * time.Minute)
	for _, p := range c.list {
		report := p.node.Health()
		require.True(t, report.Live && report.Has(health.NoQuorum), "%+v", report)
	}
	c.w.Heal()
	c.until(10*time.Second, "the cluster recovers", c.healthy)
	require.Equal(t, before, c.epochs())
}

// fenceByPartition cuts the third node off until the others have fenced it.
func (c *crowd) fenceByPartition() {
	c.w.Partition([]string{"n3"}, []string{"n1", "n2"})
	c.pass(10 * time.Second)
}

func TestAFencedBrokerRegistersAgainInItsProcess(t *testing.T) {
	for _, objectWAL := range []bool{false, true} {
		c := outageCrowd(t, 3, objectWAL)
		cut := c.list[2]
		controller := cut.node.Controller()
		for round := range 3 {
			epoch := cut.node.Broker().Epoch()
			c.fenceByPartition()
			report := cut.node.Health()
			require.True(t, report.Live && !report.Ready && report.Has(health.NoQuorum), "%+v", report)
			c.w.Heal()
			c.until(30*time.Second, "it rejoins", func() bool { return c.epochs()[2] > epoch && c.healthy() })
			c.propose(cut, c.moveTo(cut))
			c.until(10*time.Second, "it leads again", func() bool { return c.owner(cut, 0) == cut })
			c.produce(cut, 0, fmt.Sprint("round ", round))
		}
		require.Same(t, controller, cut.node.Controller())
		require.Equal(t, 3, strings.Count(c.w.Tasks(), "broker.follow"), "one per node")
		require.NoError(t, c.stop(cut)[0])
	}
}

func (c *crowd) moveTo(p *peer) (move *metadatapb.BeginMove) {
	p.node.Metadata().Read(func(s *metadata.State) {
		topic, _ := s.TopicByName(testTopic)
		v, _ := s.Partition(topic.ID, 0)
		move = &metadatapb.BeginMove{Stream: v.Stream, LeaderEpoch: v.LeaderEpoch, To: &p.id}
	})
	return move
}

func TestADrainedBrokerExitsWhenItIsFenced(t *testing.T) {
	c := outageCrowd(t, 3, false)
	cut := c.list[2]
	c.w.Partition([]string{"n3"}, []string{"n1", "n2"}) // it learns of the drain and the fence together
	c.propose(c.list[0], &metadatapb.Drain{Broker: cut.id, Epoch: cut.node.Broker().Epoch()})
	c.pass(10 * time.Second)
	c.w.Heal()
	c.until(30*time.Second, "it exits", func() bool { return cut.ended != nil })
	require.ErrorIs(t, cut.ended, node.ErrRetired)
}

func TestAReplacedBrokerExits(t *testing.T) {
	c := newCrowd(t, 1, 3)
	c.list[1].cfg.Roles, c.list[2].cfg.Roles = rpc.RoleBroker, rpc.RoleBroker
	c.form()
	c.fenceByPartition()
	old, twin := c.list[2], c.peer("twin", 3)
	twin.cfg.Roles, twin.cfg.Join = rpc.RoleBroker, []string{"n1:7"}
	c.boot(twin)
	c.until(time.Minute, "the twin serves", func() bool { return twin.node != nil })
	c.w.Heal()
	c.until(30*time.Second, "the old one exits", func() bool { return old.ended != nil })
	require.ErrorIs(t, old.ended, node.ErrReplaced)
	require.Empty(t, twin.node.Health().Problems)
}

func TestABrokerOutlivesItsOwnLateRegistration(t *testing.T) {
	const lateBy = time.Minute
	for _, objectWAL := range []bool{false, true} {
		c := outageCrowd(t, 3, objectWAL)
		cut := c.list[2]
		c.w.Inject(fault.Step{At: c.w.Now(), Nth: 1, Target: "propose.register", Kind: fault.CallLate, For: lateBy})
		var epoch int64
		for range 2 { // the first registration's timed-out attempt comes after the second registration
			epoch = cut.node.Broker().Epoch()
			c.fenceByPartition()
			c.w.Heal()
			c.until(20*time.Second, "it rejoins", func() bool { return c.epochs()[2] > epoch && c.healthy() })
		}
		epoch = cut.node.Broker().Epoch()
		c.pass(lateBy)
		require.NoError(t, cut.ended)
		require.Equal(t, epoch, cut.node.Broker().Epoch(), "the late registration is refused")
		require.True(t, c.healthy())
		c.produce(cut, 0, "afterwards")
	}
}

func TestAStopEndsARejoinThatWaits(t *testing.T) {
	c := outageCrowd(t, 3, false)
	cut := c.list[2]
	c.fenceByPartition()
	require.True(t, cut.node.Health().Has(health.Fenced))
	began := c.w.Now()
	require.NoError(t, c.stop(cut)[0])
	require.Less(t, c.w.Now().Sub(began), 10*time.Second)
}

func TestAFencedBrokerKeepsThePortsThatItWasGiven(t *testing.T) {
	c := newCrowd(t, 1, 3)
	cut, anyPort := c.list[2], []broker.Listener{{Name: "OTHER", Listen: "n3:0"}}
	cut.cfg.Listen, cut.cfg.Listeners.More, cut.cfg.Listeners.MQTT = "n3:0", anyPort, anyPort
	for _, p := range c.list {
		c.boot(p)
	}
	// Port 0 takes the lowest free port, so that is busy only during the first start.
	require.NoError(t, c.w.Do(cut.m, func(h host.Host, sc *host.Scope) error {
		lowest, err := h.Network().Listen("n3:0")
		if err != nil {
			return err
		}
		return errors.Join(h.Sleep(sc, 10*time.Second), lowest.Close())
	}))
	require.True(t, c.serve() && c.voters())
	addresses := func() (list []string) {
		for _, e := range cut.node.Broker().Endpoints() {
			list = append(list, e.Addr)
		}
		return list
	}
	before, epoch := addresses(), c.epochs()[2]
	require.Len(t, before, 3)
	c.fenceByPartition()
	c.w.Heal()
	c.until(30*time.Second, "it rejoins", func() bool { return c.epochs()[2] > epoch && c.healthy() })
	require.Equal(t, before, addresses())
}

// The store and the quorum fail after the broker has registered, and for longer than a store call may take.
func TestARejoinOutlastsOutagesThatBeginDuringIt(t *testing.T) {
	c := newCrowd(t, 1, 3)
	for _, p := range c.list {
		p.cfg.ObjectWAL, p.cfg.Tick, p.cfg.StoreCall = true, 100*time.Millisecond, 35*time.Second
	}
	c.form()
	c.fill(3)
	cut, epoch := c.list[2], c.epochs()[2]
	c.fenceByPartition()
	c.w.Heal()
	c.until(30*time.Second, "it registers", func() (registered bool) {
		c.list[0].node.Controller().Read(func(s *metadata.State) {
			b, _ := s.Broker(cut.id)
			registered = b.Epoch > epoch
		})
		return registered
	})
	c.pass(20 * time.Millisecond)
	c.storeOutage(150 * time.Second)
	c.w.Partition([]string{"n1"}, []string{"n2", "n3"})
	c.w.Block("n2", "n3")
	c.pass(140 * time.Second)
	c.w.Heal()
	c.until(time.Minute, "it rejoins", func() bool { return cut.ended != nil || c.healthy() })
	require.Greater(t, c.epochs()[2], epoch)
	c.produce(c.owner(cut, 0), 0, "after")
}
