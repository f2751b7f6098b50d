package node_test

import (
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/weirmq/weir/broker/node"
	"github.com/weirmq/weir/internal/host"
	"github.com/weirmq/weir/sim"
)

// produceUntilFull writes to a topic until not even a small record is accepted.
func (c *client) produceUntilFull(topic string, between func() error) error {
	for size, n := 1<<14, 0; size > 0; n++ {
		req := produceRequest(topic, 0, strings.Repeat("x", size))
		resp, err := c.do(req)
		if err != nil {
			return err
		}
		if resp.(*kmsg.ProduceResponse).Topics[0].Partitions[0].ErrorCode != 0 {
			size >>= 8
		} else if n%4 == 0 && between() != nil {
			return nil
		}
	}
	return nil
}

func TestDeletingATopicFreesAFullStore(t *testing.T) {
	const capacity = 4 << 20
	for _, tc := range []struct{ objectWAL, restart, shared bool }{
		{}, {restart: true}, {objectWAL: true}, {objectWAL: true, restart: true},
		{shared: true}, {shared: true, restart: true},
	} {
		t.Run(fmt.Sprintf("%+v", tc), func(t *testing.T) {
			r := newRig(t, sim.Config{Seed: 11})
			r.change = func(c *node.Config) { c.Store, c.ObjectWAL = nil, tc.objectWAL }
			require.NoError(t, r.boot())
			r.m.Volume("store").SetCapacity(capacity)
			free := func() (n int64) {
				require.NoError(t, r.w.Do(r.m, func(h host.Host, sc *host.Scope) error {
					vol, err := h.Disk().Volume(sc, "store")
					if err == nil {
						n, _, err = vol.Space()
					}
					return err
				}))
				return n
			}
			kept := 0
			keep := func(c *client) error {
				_, err := c.produce(0, fmt.Sprint(kept))
				if err == nil {
					kept++
				}
				return err
			}
			r.client(func(c *client) error {
				return errors.Join(c.createTopic(testTopic, 1), c.createTopic("big", 1), keep(c),
					c.produceUntilFull("big", func() error {
						if !tc.shared {
							return nil
						}
						return keep(c)
					}))
			})
			require.True(t, r.node.Broker().Engine().Stats().StoreFull)
			require.InDelta(t, capacity/8, free(), capacity/10, "uploads leave headroom")
			if tc.restart {
				r.m.KillWith(sim.LoseUnsynced)
				require.NoError(t, r.boot())
			}
			r.client(func(c *client) error {
				err := c.deleteTopic("big")
				if tc.objectWAL && tc.restart { // no upload is pending, so the store is not found full until more is written
					err = errors.Join(err, c.createTopic("more", 1), c.writeUntilPurged("more"))
				}
				return errors.Join(err, c.h.Sleep(c.sc, 30*time.Second), keep(c))
			})
			require.Greater(t, free(), int64(capacity*3/4))
			for offset := range kept {
				var values []string
				r.client(func(c *client) (err error) {
					values, _, err = c.fetch(0, int64(offset))
					return err
				})
				require.Equal(t, fmt.Sprint(offset), values[0])
			}
			require.NoError(t, r.stop())
		})
	}
}
