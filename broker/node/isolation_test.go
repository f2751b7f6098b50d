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
	"github.com/weirmq/weir/controller/health"
	"github.com/weirmq/weir/controller/metadata"
	"github.com/weirmq/weir/internal/host"
	"github.com/weirmq/weir/internal/rpc"
	"github.com/weirmq/weir/sim"
	"github.com/weirmq/weir/sim/messaging/mqttconn"
)

// deviceCrowd starts nodes with MQTT listeners. The first three are controllers; only the third is no broker.
func deviceCrowd(t *testing.T, nodes int, shape func(*peer)) *crowd {
	c := newCrowd(t, 1, nodes)
	for i, p := range c.list {
		p.cfg.ObjectWAL, p.cfg.Lease, p.cfg.Tick = true, 3*time.Second, 100*time.Millisecond
		p.cfg.Listeners.MQTT = []broker.Listener{{Listen: ":1883"}}
		if i == 2 {
			p.cfg.Roles = rpc.RoleController
		} else if i > 2 {
			p.cfg.Roles = rpc.RoleBroker
		}
		if shape != nil {
			shape(p)
		}
	}
	c.form()
	return c
}

// device is an idle MQTT client.
type device struct{ acceptedAt, closedAt host.Time }

// connectDevices returns once each device has been accepted or refused.
func (c *crowd) connectDevices(p *peer, n int) []*device {
	devices, h := make([]*device, n), c.clients.Host()
	for i := range devices {
		d, id := &device{}, fmt.Sprintf("%d-%03d-%06d", p.id, i, c.w.Now().Sub(0).Milliseconds())
		devices[i] = d
		h.Go(nil, "test.device", func(sc *host.Scope) {
			conn, err := h.Network().Dial(sc, p.m.Name()+":1883")
			if err == nil {
				_, err = conn.Write(mqttconn.Connect{ClientID: id, Clean: true}.Encode(mqttconn.V311))
			}
			for err == nil {
				var packet mqttconn.Packet
				packet, err = mqttconn.V311.Read(conn)
				if err == nil && packet.Type == mqttconn.TypeConnack && !packet.Refuses() && !packet.SessionPresent {
					d.acceptedAt = c.w.Now()
				}
			}
			d.closedAt = c.w.Now()
		})
	}
	c.until(10*time.Second, "the devices get responses", func() bool {
		return !slices.ContainsFunc(devices, func(d *device) bool { return d.acceptedAt+d.closedAt == 0 })
	})
	return devices
}

// cutLinks blocks both directions between a node and each of some others.
func (c *crowd) cutLinks(p *peer, others ...*peer) {
	for _, o := range others {
		if o != p {
			c.w.Block(p.m.Name(), o.m.Name())
			c.w.Block(o.m.Name(), p.m.Name())
		}
	}
}

// killProcess leaves the node's machine up, so that it refuses connections. A silent one could be serving behind a cut.
func (c *crowd) killProcess(p *peer) {
	c.kill(p)
	p.m.Boot(func(h host.Host, sc *host.Scope) { _ = h.Sleep(sc, time.Hour) })
}

func TestAnIsolatedBrokerSendsItsClientsAway(t *testing.T) {
	for name, cutOff := range map[string][]int{"a controller": {0}, "a broker": {3}, "two brokers together": {3, 4}} {
		t.Run(name, func(t *testing.T) {
			c := deviceCrowd(t, 5, nil)
			var inside, outside []*peer
			for i, p := range c.list {
				if slices.Contains(cutOff, i) {
					outside = append(outside, p)
				} else {
					inside = append(inside, p)
				}
			}
			p := outside[0]
			stranded, served := c.connectDevices(p, 1)[0], c.connectDevices(c.list[1], 1)[0]
			for _, o := range outside {
				c.cutLinks(o, inside...)
			}
			c.until(p.cfg.Lease+6*time.Second, "the device is disconnected", func() bool { return stranded.closedAt != 0 })
			require.True(t, p.node.Health().Has(health.Isolated))
			require.Zero(t, c.connectDevices(p, 1)[0].acceptedAt)

			c.w.Heal()
			c.until(time.Minute, "all nodes are healthy", c.healthy)
			require.NotZero(t, c.connectDevices(p, 1)[0].acceptedAt)
			require.Zero(t, served.closedAt)
		})
	}
}

func TestASharedFaultDisconnectsNoClient(t *testing.T) {
	for name, begin := range map[string]func(c *crowd){
		"no controller wins the election": func(c *crowd) {
			c.cutLinks(c.list[0], c.list[1], c.list[2])
			c.cutLinks(c.list[1], c.list[2])
		},
		"the store is away": func(c *crowd) {
			c.fill(4)
			c.flood(0)
			c.storeOutage(2 * time.Minute)
		},
	} {
		t.Run(name, func(t *testing.T) {
			c := deviceCrowd(t, 5, nil)
			devices := append(c.connectDevices(c.list[3], 1), c.connectDevices(c.list[4], 1)...)
			begin(c)
			c.pass(2 * time.Minute)
			for _, d := range devices {
				require.NotZero(t, d.acceptedAt)
				require.Zero(t, d.closedAt)
			}
		})
	}
}

func TestClientsOutlastAShortQuorumLossAndAreToldOfALongOne(t *testing.T) {
	c := deviceCrowd(t, 5, nil)
	d := c.connectDevices(c.list[3], 1)[0]
	c.killProcess(c.list[0])
	c.killProcess(c.list[1])
	c.pass(time.Minute)
	require.Zero(t, d.closedAt)
	c.until(10*time.Second, "the device is disconnected", func() bool { return d.closedAt != 0 })
}

// To the broker, a firewall that rejects its connections looks the same.
func TestABrokerThatEveryNodeRefusesIsIsolated(t *testing.T) {
	for name, survivor := range map[string]int{"a controller": 0, "a broker": 3} {
		t.Run(name, func(t *testing.T) {
			c := deviceCrowd(t, 4, nil)
			d := c.connectDevices(c.list[survivor], 1)[0]
			for i, p := range c.list {
				if i != survivor {
					c.killProcess(p)
				}
			}
			c.until(c.list[0].cfg.Lease+8*time.Second, "the device is disconnected", func() bool { return d.closedAt != 0 })
		})
	}
}

func TestABrokerWithALocalWALKeepsItsLeaseWithoutTheStore(t *testing.T) {
	c := deviceCrowd(t, 3, func(p *peer) { p.cfg.LocalWAL = true })
	cut := c.list[0]
	c.w.Block(cut.m.Name(), sim.StoreNode)
	c.until(5*time.Minute, "it misses the store", func() bool { return cut.node.Health().Has(health.StoreUnreachable) })
	c.pass(2 * time.Minute)
	_, held := cut.node.Lease()
	require.True(t, held)
}

func TestBrokersThatAreCutOffTogetherSeeOneThatReturns(t *testing.T) {
	c := deviceCrowd(t, 6, func(p *peer) {
		if p.id <= 3 {
			p.cfg.Roles = rpc.RoleController
		}
	})
	d := c.connectDevices(c.list[3], 1)[0]
	c.kill(c.list[5])
	c.pass(10 * time.Second)
	c.cutLinks(c.list[3], c.list[:3]...)
	c.cutLinks(c.list[4], c.list[:3]...)
	c.boot(c.list[5])
	c.until(13*time.Second, "the device is disconnected", func() bool { return d.closedAt != 0 })
}

func TestARestartedBrokerIsNotUnreachable(t *testing.T) {
	c := deviceCrowd(t, 4, nil)
	p := c.list[3]
	c.kill(p)
	c.pass(12 * time.Second)
	c.boot(p)
	for range 150 {
		c.pass(100 * time.Millisecond)
		for _, other := range c.list[:3] {
			report := other.node.Health()
			require.False(t, report.Has(health.PeerUnreachable) || report.Has(health.LinkFailed), "%+v", report)
		}
	}
}

// A new controller leader gives every broker a whole lease, also one that was about to be fenced.
func TestAnElectionDoesNotMakeADeadBrokerUnreachable(t *testing.T) {
	const lease = 20 * time.Second
	c := deviceCrowd(t, 5, func(p *peer) { p.cfg.Lease = lease })
	c.fill(8)
	for _, p := range []*peer{c.list[0], c.list[1], c.list[4]} {
		c.connectDevices(p, 30) // whose sessions make the brokers call each other
	}
	c.pass(5 * time.Second)
	c.kill(c.list[3])
	c.pass(lease - 2*time.Second)
	leads := func(p *peer) bool {
		_, leads := p.node.Explain()
		return leads
	}
	c.kill(c.list[slices.IndexFunc(c.list[:3], leads)])
	for range 60 {
		c.pass(500 * time.Millisecond)
		for _, p := range c.list {
			if p.node != nil {
				require.False(t, p.node.Health().Has(health.PeerUnreachable), "%+v", p.node.Health())
			}
		}
	}
}

func TestHealthNamesALiveBrokerThatAcceptsNoConnection(t *testing.T) {
	c := deviceCrowd(t, 4, func(p *peer) {
		if p.id == 4 {
			p.cfg.ClusterAdvertise = "n4:8"
		}
	})
	c.until(20*time.Second, "the controller leader names the link", func() bool {
		return slices.ContainsFunc(c.list, func(p *peer) bool { return p.node.Health().Has(health.PeerUnreachable) })
	})
}

func TestHealthStopsNamingAnUnreachableBrokerOnceItIsFenced(t *testing.T) {
	c := deviceCrowd(t, 4, func(p *peer) {
		if p.id == 4 {
			p.cfg.ClusterAdvertise = "n4:8"
		}
	})
	namesLink := func(p *peer) bool { return p.node.Health().Has(health.PeerUnreachable) }
	c.until(20*time.Second, "a node names the link", func() bool { return slices.ContainsFunc(c.list[:3], namesLink) })
	witness := c.list[slices.IndexFunc(c.list, namesLink)]
	c.kill(c.list[3])
	c.until(10*time.Second, "the broker is fenced", func() bool {
		var b metadata.Broker
		witness.node.Metadata().Read(func(s *metadata.State) { b, _ = s.Broker(4) })
		return !b.Live
	})
	require.False(t, namesLink(witness))
}

// firewall lets no other node connect to p.
func (c *crowd) firewall(p *peer) {
	for _, other := range c.list {
		if other != p {
			p.m.DropDials(other.m.Name())
		}
	}
}

func TestABrokerBehindAFirewallGivesWayUntilItIsReached(t *testing.T) {
	for name, index := range map[string]int{"a controller": 0, "a broker": 3} {
		t.Run(name, func(t *testing.T) {
			c := deviceCrowd(t, 4, nil)
			p, other := c.list[index], c.list[1]
			epoch, otherEpoch := p.node.Broker().Epoch(), other.node.Broker().Epoch()
			c.firewall(p)
			c.until(p.cfg.Lease+20*time.Second, "it is fenced", func() bool { return p.node.Health().Has(health.Fenced) })
			c.pass(time.Minute)
			require.Equal(t, epoch, p.node.Broker().Epoch(), "it has registered again")
			require.True(t, p.node.Health().Has(health.PeerUnreachable))
			require.Empty(t, other.node.Health().Problems)
			require.NotZero(t, c.connectDevices(other, 1)[0].acceptedAt)

			c.w.Heal()
			c.until(20*time.Second, "all nodes are healthy", c.healthy)
			require.Equal(t, otherEpoch, other.node.Broker().Epoch())
		})
	}
}

func TestABrokerWithAWALStoreGivesWayToVolumeBrokersThatHaveThatStore(t *testing.T) {
	troubles := map[string]func(*crowd, *peer){
		"a firewall":    (*crowd).firewall,
		"no data store": func(c *crowd, p *peer) { c.w.Block(p.m.Name(), sim.StoreNode) },
	}
	for name, trouble := range troubles {
		for othersStore, givesWay := range map[string]bool{"a": true, "": false} {
			c := newCrowd(t, 1, 3)
			for _, p := range c.list {
				p.cfg.Tick = 100 * time.Millisecond
				p.stores = stores{data: "data", wal: othersStore}
			}
			c.form()
			p := c.list[2]
			c.kill(p)
			p.cfg.ObjectWAL = true
			p.stores.wal = "a"
			p.cfg.UploadAge = 10 * time.Second // it learns of the outage from an upload
			c.boot(p)
			c.until(time.Minute, "it serves", c.serve)
			c.fill(3)
			c.lead(p)
			trouble(c, p)
			c.pass(3 * time.Minute)
			_, held := p.node.Lease()
			require.Equal(t, givesWay, !held, "%s, and the others have the WAL store %q: %+v", name, othersStore,
				p.node.Health().Problems)
		}
	}
}

func TestManyBrokersBehindOneFirewallReportItAndGiveWay(t *testing.T) {
	c := deviceCrowd(t, 11, func(p *peer) {
		if p.id <= 3 {
			p.cfg.Roles = rpc.RoleController
		}
	})
	walled := c.list[4:]
	for _, p := range walled {
		c.firewall(p)
	}
	allReport := func(text string) func() bool {
		return func() bool {
			return !slices.ContainsFunc(walled, func(p *peer) bool {
				return !strings.Contains(fmt.Sprint(p.node.Health().Problems), text)
			})
		}
	}
	c.until(15*time.Second, "each names the cause", allReport("no node can connect to this broker"))
	c.until(walled[0].cfg.Lease+12*time.Second, "each is fenced", allReport(string(health.Fenced)))
	require.True(t, c.list[3].node.Health().Ready)
}

func TestOneBrokerThatCannotDialFencesNoOther(t *testing.T) {
	for _, unable := range []int{3, 4} {
		c := deviceCrowd(t, 6, func(p *peer) {
			if p.id <= 3 {
				p.cfg.Roles = rpc.RoleController
			}
		})
		p := c.list[5]
		epoch := p.node.Broker().Epoch()
		for _, other := range []int{0, 1, 2, unable} {
			p.m.DropDials(c.list[other].m.Name())
		}
		c.pass(40 * time.Second)
		require.True(t, p.node.Health().Ready)
		require.Equal(t, epoch, p.node.Broker().Epoch())
	}
}

func TestABrokerBehindAFirewallServesIfNoOtherCan(t *testing.T) {
	c := deviceCrowd(t, 5, func(p *peer) {
		if p.id <= 3 {
			p.cfg.Roles = rpc.RoleController
		}
		p.cfg.LocalWAL = p.id == 5
	})
	shared, local := c.list[3], c.list[4]
	keepsServing := func(p *peer) {
		epoch := p.node.Broker().Epoch()
		c.firewall(p)
		c.pass(30 * time.Second)
		require.True(t, p.node.Health().Ready)
		require.Equal(t, epoch, p.node.Broker().Epoch())
	}
	keepsServing(local)
	keepsServing(shared) // its only successor is no better off

	c.w.Heal()
	c.firewall(shared)
	c.until(40*time.Second, "it gives way", func() bool { return shared.node.Health().Has(health.Fenced) })
	c.kill(local)
	c.until(20*time.Second, "it returns as the last broker", func() bool { return shared.node.Health().Ready })
}

func TestHealthNamesAFailedLinkWhileItsTrafficIsRelayed(t *testing.T) {
	c := deviceCrowd(t, 5, func(p *peer) { p.cfg.Lease = 5 * time.Second })
	c.pass(time.Second)
	leader := c.list[slices.IndexFunc(c.list, func(p *peer) bool {
		leads, _ := p.node.Controller().Leads()
		return leads
	})]
	p := c.list[3]
	epoch, d := p.node.Broker().Epoch(), c.connectDevices(p, 1)[0]
	c.cutLinks(p, leader)
	c.pass(time.Minute)
	require.Equal(t, epoch, p.node.Broker().Epoch())
	require.Zero(t, d.closedAt)
	report := p.node.Health()
	require.Len(t, report.Problems, 1)
	require.Equal(t, health.LinkFailed, report.Problems[0].Cause)
	require.Contains(t, report.Problems[0].Message, fmt.Sprintf("node 4 to node %d (through node ", leader.id))
	require.True(t, report.Ready && !report.Outage())

	c.w.Heal()
	c.until(5*time.Second, "the link is used again", c.healthy)
}

func TestADrainingBrokerServesOnAndShedsGradually(t *testing.T) {
	const delay, devices = 10 * time.Second, 100
	for _, tc := range []struct {
		name                 string
		election, storeStops bool
	}{
		{name: "without faults"},
		{name: "an election outlasts its lease", election: true},
		{name: "its uploads take all the time", storeStops: true},
	} {
		t.Run(tc.name, func(t *testing.T) {
			c := deviceCrowd(t, 4, func(p *peer) { p.cfg.DrainDelay, p.cfg.ObjectWAL = delay, !tc.storeStops })
			p := c.list[3]
			early := c.connectDevices(p, devices)
			if tc.storeStops {
				c.fill(6)
				c.storeOutage(40 * time.Second)
			}
			n, began, stopped := p.node, c.w.Now(), errors.New("it still runs")
			p.m.Host().Go(nil, "test.leave", func(sc *host.Scope) { stopped = n.Leave(sc, 30*time.Second) })
			c.pass(time.Second)
			if tc.election {
				c.cutLinks(c.list[0], c.list[1], c.list[2])
				c.cutLinks(c.list[1], c.list[2])
				c.pass(p.cfg.Lease + time.Second)
				c.w.Heal()
			}
			c.pass(began.Add(delay - time.Second).Sub(c.w.Now()))
			require.False(t, n.Health().Ready)
			require.NotZero(t, c.connectDevices(p, 1)[0].acceptedAt)
			c.until(2*time.Minute, "the broker leaves", func() bool { return stopped == nil })

			perSecond := map[time.Duration]int{}
			for _, d := range early {
				after := d.closedAt.Sub(began)
				require.GreaterOrEqual(t, after, delay)
				perSecond[after.Truncate(time.Second)]++
				require.LessOrEqual(t, perSecond[after.Truncate(time.Second)], 51)
			}
		})
	}
}

func TestAClusterThatStopsTogetherSkipsTheDrainDelay(t *testing.T) {
	c := deviceCrowd(t, 3, func(p *peer) { p.cfg.DrainDelay = 10 * time.Second })
	began := c.w.Now()
	require.NoError(t, errors.Join(c.stop(c.list[0], c.list[1])...))
	require.Less(t, c.w.Now().Sub(began), 8*time.Second)
}
