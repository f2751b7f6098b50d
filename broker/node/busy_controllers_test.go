package node_test

import (
	"fmt"
	"net"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/weirmq/weir/internal/host"
	"github.com/weirmq/weir/internal/testtier"
	"github.com/weirmq/weir/internal/zone"
)

// The links are far slower than real ones, but the controllers' messages and timers keep their sizes.
const (
	busyBandwidth  = 1 << 20
	busyPartitions = 12
	busyRecord     = 16 << 10
	busyReaders    = 2 // of each partition
)

// busyCluster is three controllers that are also the only brokers of their zones. Its clients do not pause.
type busyCluster struct {
	*crowd
	produced, fetched int // requests that carried records
}

func newBusyCluster(t *testing.T, routed bool) *busyCluster {
	c := &busyCluster{crowd: newCrowd(t, 1, 3)}
	for i, p := range c.list {
		p.cfg.Lease, p.cfg.Tick = 0, 0 // the server's defaults
		p.cfg.Memory = 64 << 20
		p.cfg.ObjectWAL = true
		p.cfg.Rack = fmt.Sprint("zone-", i)
		p.cfg.Capacity = busyBandwidth
		if routed {
			p.cfg.Zones.Routing = zone.Routing{Enabled: true, FirstPort: zone.DefaultFirstPort, Ports: zone.DefaultPorts}
		}
	}
	c.form()
	require.NoError(t, c.client(c.list[0], func(k *client) error { return k.createTopic(testTopic, busyPartitions) }))
	for _, p := range c.list {
		p.m.SetBandwidth(busyBandwidth)
	}
	return c
}

// load starts the producers and consumers. Each partition has some in every zone.
func (c *busyCluster) load() {
	record := strings.Repeat("x", busyRecord)
	for partition := range int32(busyPartitions) {
		for _, p := range c.list {
			c.repeat(p, partition, func(k *client) error {
				_, err := k.produce(partition, record, record, record, record)
				if err == nil {
					c.produced++
				}
				return err
			})
			for range busyReaders {
				c.consume(p, partition)
			}
		}
	}
}

func (c *busyCluster) consume(near *peer, partition int32) {
	var offset int64
	c.repeat(near, partition, func(k *client) error {
		values, _, err := k.fetch(partition, offset)
		if err == nil && len(values) > 0 {
			offset += int64(len(values))
			c.fetched++
		}
		return err
	})
}

// repeat has a client in a node's zone send requests to a partition's leader, which it looks up again after an error.
func (c *busyCluster) repeat(near *peer, partition int32, request func(*client) error) {
	h := c.clients.Host()
	h.Go(nil, "test.busy", func(sc *host.Scope) {
		for h.Sleep(sc, 100*time.Millisecond) == nil {
			k := &client{h: h, sc: sc, to: near.cfg.Listen, id: "zone=" + near.cfg.Rack}
			err := k.followLeader(partition)
			for err == nil {
				err = request(k)
			}
			k.close()
		}
	})
}

// followLeader makes the client use the address that metadata gives for the leader of a partition of testTopic.
func (c *client) followLeader(partition int32) error {
	req := kmsg.NewPtrMetadataRequest()
	req.SetVersion(4)
	req.Topics = []kmsg.MetadataRequestTopic{{Topic: new(testTopic)}}
	resp, err := c.do(req)
	if err != nil {
		return err
	}
	c.close()
	metadata := resp.(*kmsg.MetadataResponse)
	for _, p := range metadata.Topics[0].Partitions {
		for _, b := range metadata.Brokers {
			if p.Partition == partition && p.Leader == b.NodeID {
				c.to = net.JoinHostPort(b.Host, strconv.Itoa(int(b.Port)))
				return nil
			}
		}
	}
	return fmt.Errorf("partition %d has no leader", partition)
}

// standing is what an election or a fence would change on a node.
type standing struct {
	leads bool
	term  uint64
	epoch int64
}

func (c *busyCluster) standings() (list []standing) {
	for _, p := range c.list {
		require.NotNil(c.t, p.node, "%s ended: %v", p.m.Name(), p.ended)
		var s standing
		s.leads, s.term = p.node.Controller().Leads()
		s.epoch, _ = p.node.Lease()
		list = append(list, s)
	}
	return list
}

func TestSaturatedBrokersCauseNoElectionAmongTheirControllers(t *testing.T) {
	testtier.Long(t)
	const warmUp, watched = 10 * time.Second, time.Minute
	for _, routed := range []bool{false, true} {
		t.Run(fmt.Sprint("routed ", routed), func(t *testing.T) {
			c := newBusyCluster(t, routed)
			before := c.standings()
			c.load()
			c.pass(warmUp)
			var sent [3]int64
			for i, p := range c.list {
				sent[i], _ = p.m.Transferred()
			}
			c.produced, c.fetched = 0, 0
			c.pass(watched)

			require.Equal(t, before, c.standings())
			require.Positive(t, min(c.produced, c.fetched), "clients are served")
			for i, p := range c.list {
				total, _ := p.m.Transferred()
				utilisation := float64(total-sent[i]) / watched.Seconds() / busyBandwidth
				t.Logf("%s sent at %.0f%% of its bandwidth", p.m.Name(), 100*utilisation)
				require.Greater(t, utilisation, 0.95, "the link of %s is saturated", p.m.Name())
				relayed := p.node.Broker().Counters().Routing.Puts.Load()
				require.Equal(t, routed, relayed > 0, "relay objects of %s", p.m.Name())
			}
		})
	}
}
