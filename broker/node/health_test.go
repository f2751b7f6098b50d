package node_test

import (
	"cmp"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/weirmq/weir/broker"
	"github.com/weirmq/weir/broker/batch"
	"github.com/weirmq/weir/broker/node"
	"github.com/weirmq/weir/controller/health"
	"github.com/weirmq/weir/internal/host"
	"github.com/weirmq/weir/internal/rpc"
	"github.com/weirmq/weir/sim"
)

// onNode runs fn as a task of p's machine.
func onNode[T any](c *crowd, p *peer, fn func(*host.Scope) T) (result T) {
	require.NoError(c.t, c.w.Do(p.m, func(_ host.Host, sc *host.Scope) error { result = fn(sc); return nil }))
	return result
}

func (c *crowd) health(p *peer) health.Report {
	return onNode(c, p, func(*host.Scope) health.Report { return p.node.Health() })
}

// awaitHealth waits until p reports cause, or no problem if that is empty.
func (c *crowd) awaitHealth(p *peer, cause health.Cause, ready bool) {
	c.t.Helper()
	for limit := c.w.Now().Add(3 * time.Minute); ; c.pass(200 * time.Millisecond) {
		r := c.health(p)
		if r.Has(cause) || cause == "" && len(r.Problems) == 0 {
			require.Equal(c.t, ready, r.Ready, "%+v", r)
			require.True(c.t, r.Live)
			return
		}
		require.Less(c.t, c.w.Now(), limit, "waiting for %q: %+v", cause, r)
	}
}

func TestHealthReportsStoreFaultsAndStaysReady(t *testing.T) {
	for cause, faults := range map[health.Cause]sim.Faults{
		health.StoreUnreachable: {StoreError: sim.Always}, health.StoreDenied: {Expired: sim.Always},
	} {
		r := newTableRig(t, 1, 1, false, broker.Merge{})
		p := r.list[0]
		r.awaitHealth(p, "", true)
		p.m.SetFaults(&faults)
		r.append(0, batch.None, tableRecord{})
		r.awaitHealth(p, cause, true)
		r.awaitHealth(p, health.UploadsStalled, true)
		age := func(*host.Scope) time.Duration { return p.node.Broker().Engine().PendingAge() }
		require.Greater(t, onNode(r.crowd, p, age), time.Minute)
		require.Error(t, r.client(p, func(k *client) (err error) {
			for err == nil {
				_, err = k.produce(1, strings.Repeat("x", 16<<10))
			}
			return err
		}))
		r.awaitHealth(p, health.WALFull, true)
		p.m.SetFaults(nil)
		r.awaitHealth(p, "", true)
		r.pass(5 * time.Second)
		require.Zero(t, onNode(r.crowd, p, age))
	}
}

func TestHealthReportsAStalledWAL(t *testing.T) {
	r := newTableRig(t, 1, 1, false, broker.Merge{})
	p := r.list[0]
	p.m.SetFaults(&sim.Faults{DiskStall: sim.Always})
	r.clients.Host().Go(nil, "test.produce", func(sc *host.Scope) {
		k := &client{h: r.clients.Host(), sc: sc, to: p.cfg.Listen}
		defer k.close()
		_, _ = k.produce(0, "value")
	})
	r.awaitHealth(p, health.WALStalled, false)
	p.m.SetFaults(nil)
	r.awaitHealth(p, "", true)
}

func TestHealthReportsALostQuorumInEveryRole(t *testing.T) {
	c := newCrowd(t, 1, 4)
	controller, others, brokerOnly := c.list[0], c.list[1:3], c.list[3]
	for _, p := range c.list {
		p.cfg.Roles = rpc.RoleController
	}
	brokerOnly.cfg.Roles = rpc.RoleBroker
	c.form()
	c.awaitHealth(controller, "", true)
	c.awaitHealth(brokerOnly, "", true)
	for _, p := range others {
		c.kill(p)
	}
	c.awaitHealth(controller, health.NoQuorum, false)
	c.awaitHealth(brokerOnly, health.NoQuorum, false)
	c.awaitHealth(brokerOnly, health.NoLease, false)

	// The first controller to restart is ready, so that an ordered start goes on to the next.
	c.kill(controller)
	c.boot(controller)
	c.until(time.Minute, "the controller serves", c.serve)
	c.awaitHealth(controller, health.NoQuorum, true)
	require.False(t, c.health(controller).Voting, "a rolling restart must not go on")
	c.boot(others[0])
	c.awaitHealth(controller, "", true)
	c.awaitHealth(brokerOnly, "", true)
	require.True(t, c.health(controller).Voting)
	require.False(t, c.health(brokerOnly).Voting)
}

func TestHealthReportsFencingAndDraining(t *testing.T) {
	r := newTableRig(t, 1, 3, false, broker.Merge{})
	observe := func(p *peer, cause health.Cause) *health.Report {
		var seen health.Report
		n, h := p.node, p.m.Host()
		h.Go(nil, "test.health", func(sc *host.Scope) {
			for !seen.Has(cause) && h.Sleep(sc, time.Millisecond) == nil {
				seen = n.Health()
			}
		})
		return &seen
	}
	draining := observe(r.list[2], health.Draining)
	r.stop(r.list[2])
	require.True(t, draining.Has(health.Draining) && draining.Live && !draining.Ready && !draining.Outage())

	// The rig ends a process that fails, so this node runs outside it.
	p := r.list[2]
	p.m.Boot(func(h host.Host, sc *host.Scope) {
		cfg := p.cfg
		cfg.Store = r.w.Store(h)
		p.node, _ = node.Start(sc, h, cfg)
		_ = h.Sleep(sc, time.Hour)
	})
	r.until(time.Minute, "the node serves", r.serve)
	fenced := observe(p, health.Fenced)
	p.m.Pause(10 * time.Second)
	r.until(time.Minute, "the node reports the fence", func() bool { return fenced.Has(health.Fenced) })
	require.True(t, fenced.Live && !fenced.Ready)
}

func TestHealthReportsThePartitionsOfADeadBrokerUntilItReturns(t *testing.T) {
	c := newCrowd(t, 1, 2)
	controller, only := c.list[0], c.list[1]
	controller.cfg.Roles, only.cfg.Roles = rpc.RoleController, rpc.RoleBroker
	c.form()
	require.NoError(t, c.client(only, func(k *client) error { return k.createTopic(testTopic, 3) }))
	c.kill(only)
	c.awaitHealth(controller, health.OfflinePartitions, true)
	require.Equal(t, 3, c.health(controller).OfflinePartitions)
	c.boot(only)
	c.awaitHealth(controller, "", true)
}

func TestHealthReportsAPartitionWhoseFailoverWaitsForTheStore(t *testing.T) {
	r := newTableRig(t, 1, 3, false, broker.Merge{})
	victim := r.owner(r.list[0], 0)
	r.append(0, batch.None, tableRecord{})
	r.pass(10 * time.Second) // its state is uploaded
	r.w.SetFaults(sim.Faults{StoreError: sim.Always})
	r.kill(victim)
	r.pass(30 * time.Second)
	survivor := r.list[victim.id%3]
	survivor = cmp.Or(r.owner(survivor, 0), survivor)
	r.awaitHealth(survivor, health.OfflinePartitions, true)
	r.w.SetFaults(sim.Faults{})
	r.awaitHealth(survivor, "", true)
}

func TestHealthDoesNotCountMovingPartitionsAsOffline(t *testing.T) {
	r := newTableRig(t, 1, 3, false, broker.Merge{})
	for range 6 {
		r.move(0)
		for range 200 {
			r.pass(time.Millisecond)
			require.Empty(t, r.health(r.list[0]).Problems)
		}
	}
}

func TestHealthReportsAPartitionThatLostItsState(t *testing.T) {
	r := stuffed(t, 1)
	r.w.DeleteObject(r.objectWith(storedValue))
	require.NoError(t, r.boot())
	require.NoError(t, r.w.Do(r.m, func(host.Host, *host.Scope) error {
		if report := r.node.Health(); report.OfflinePartitions != 1 || !report.Ready {
			return fmt.Errorf("want one offline partition on a ready node: %+v", report)
		}
		return nil
	}))
}

// recentLag returns what all brokers report once they have measured again.
func (c *crowd) recentLag() (all []broker.GroupLag) {
	for range 2 {
		c.pass(6 * time.Second)
		all = nil
		for _, p := range c.list {
			if p.node != nil {
				all = append(all, onNode(c, p, func(*host.Scope) []broker.GroupLag {
					lags, _, _ := p.node.RecentLag()
					return lags
				})...)
			}
		}
	}
	return all
}

func TestLagCoversPartitionsOnOtherBrokersAndForgetsWhatIsDeleted(t *testing.T) {
	r := newDeliveryRig(t, 1, 3, false)
	leaders := map[*peer]bool{}
	commit := commitRequest("billing", testTopic, 0)
	commit.Topics[0].Partitions = nil
	for part := range int32(tablePartitions) {
		r.append(part, batch.None, make([]tableRecord, 10*(part+1))...)
		leaders[r.owner(r.list[0], part)] = true
		commit.Topics[0].Partitions = append(commit.Topics[0].Partitions,
			kmsg.OffsetCommitRequestTopicPartition{Partition: part, Offset: 4})
	}
	require.Len(t, leaders, 3)
	r.atCoordinator(func(k *client) error {
		resp, err := k.do(commit)
		if err != nil {
			return err
		}
		return answered(resp.(*kmsg.OffsetCommitResponse).Topics[0].Partitions[0].ErrorCode)
	})
	reader := r.reader("m")
	r.requireAcquired(reader.fetch(nil), [3]int64{0, 9, 1})
	require.Zero(t, reader.acknowledge(ackOf(5, 7, ackAccept)))
	shared := broker.GroupLag{
		Group: deliveryGroup, Type: "share", Topic: testTopic, Lag: 7, MaxLag: 7, Partitions: 1, Progress: 3,
	}
	require.ElementsMatch(t, []broker.GroupLag{
		{Group: "billing", Type: "classic", Topic: testTopic, Lag: 6 + 16 + 26, MaxLag: 26, Partitions: 3, Progress: 12},
		shared,
	}, r.recentLag())

	r.atCoordinator(func(k *client) error {
		resp, err := k.do(&kmsg.DeleteGroupsRequest{Groups: []string{"billing"}})
		if err != nil {
			return err
		}
		return answered(resp.(*kmsg.DeleteGroupsResponse).Groups[0].ErrorCode)
	})
	require.Equal(t, []broker.GroupLag{shared}, r.recentLag())
	require.NoError(t, r.client(r.list[0], func(k *client) error { return k.deleteTopic(testTopic) }))
	require.Empty(t, r.recentLag())
}
