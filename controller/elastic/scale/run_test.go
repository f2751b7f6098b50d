package scale

import (
	"bytes"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/weirmq/weir/controller/elastic/fleet"
	"github.com/weirmq/weir/controller/elastic/load"
	"github.com/weirmq/weir/controller/metadata"
	"github.com/weirmq/weir/controller/metadata/metadatapb"
	"github.com/weirmq/weir/internal/host"
	"github.com/weirmq/weir/sim"
	"github.com/weirmq/weir/sim/simfleet"
)

// emptyCluster is the controller and the load source of a cluster without brokers.
type emptyCluster struct {
	h               host.Host
	leads, isolated bool
	views           int
}

func (c *emptyCluster) Leads() (bool, uint64)         { return c.leads, 1 }
func (c *emptyCluster) Read(fn func(*metadata.State)) { fn(metadata.NewState()) }

func (c *emptyCluster) ProposeIn(*host.Scope, *metadatapb.Command, uint64) (*metadatapb.Result, error) {
	return nil, host.ErrTimeout
}

func (c *emptyCluster) ReadIndex(*host.Scope) (uint64, error) {
	if c.isolated {
		return 0, host.ErrTimeout
	}
	return 1, nil
}

func (c *emptyCluster) Next(sc *host.Scope, _ host.Time) (*load.Cluster, uint64, error) {
	err := c.h.Sleep(sc, time.Second)
	c.views++
	return &load.Cluster{At: c.h.Now()}, 1, err
}

// runScaler runs script beside a scaler that wants two instances, and returns the log.
func runScaler(
	t *testing.T, cfg simfleet.Config, script func(*emptyCluster, *simfleet.Fleet, func(time.Duration) Status),
) string {
	var log bytes.Buffer
	w := sim.New(sim.Config{Seed: 1, Log: &log})
	f := simfleet.New(w, cfg, simfleet.Hooks{})
	require.NoError(t, w.Do(w.Machine("controller"), func(h host.Host, sc *host.Scope) error {
		c := &emptyCluster{h: h, leads: true}
		s := New(h, c, c, Config{Provider: f.On(h), Min: 2, Max: 4})
		h.Go(sc, "scaler", func(sc *host.Scope) { _ = s.Run(sc) })
		script(c, f, func(d time.Duration) Status {
			assert.NoError(t, h.Sleep(sc, d))
			return s.Status()
		})
		return nil
	}))
	require.NoError(t, w.Close())
	return log.String()
}

func TestOnlyAConfirmedLeaderScales(t *testing.T) {
	runScaler(t, simfleet.Config{}, func(c *emptyCluster, f *simfleet.Fleet, after func(time.Duration) Status) {
		c.leads = false
		assert.Contains(t, after(time.Minute).Summary, "standing by")
		c.leads, c.isolated = true, true
		assert.Empty(t, after(10*time.Second).Events)
		assert.Empty(t, f.Instances())
		c.isolated = false
		status := after(time.Minute)
		assert.Equal(t, "0 serving (0 spot), 2 starting; 2 wanted: the minimum size", status.Summary)
		assert.Len(t, status.Events, 1)
		assert.Equal(t, 2, f.Desired(fleet.Spot))
	})
}

func TestFailingProviderIsRetriedAndReported(t *testing.T) {
	log := runScaler(t, simfleet.Config{}, func(_ *emptyCluster, f *simfleet.Fleet, after func(time.Duration) Status) {
		f.SetUnavailable(true)
		assert.Equal(t, "describe the fleet: simfleet: the provider is unavailable", after(9*time.Minute).Error)
		assert.InDelta(t, 13, f.Counts().Failed, 2, "with backoff")
		f.Calm()
		assert.Empty(t, after(2*time.Minute).Error)
		assert.Len(t, f.Running(), 2)
	})
	require.Equal(t, 2, strings.Count(log, "fleet provider call failed"))
}

func TestSlowProviderBlocksNeitherObservationNorStatus(t *testing.T) {
	slow := simfleet.Config{Call: 24 * time.Hour}
	runScaler(t, slow, func(c *emptyCluster, _ *simfleet.Fleet, after func(time.Duration) Status) {
		assert.Contains(t, after(time.Minute).Error, "timed out")
		assert.InDelta(t, 60, c.views, 1)
	})
}

func TestActionsAreCheckedAgainstNewerMetadata(t *testing.T) {
	s, index := metadata.NewState(), uint64(0)
	uuid := func(n uint64) []byte { return append(make([]byte, 15), byte(n)) }
	apply := func(body any) *metadatapb.Result {
		index++
		cmd, err := metadata.DecodeCommand(metadata.EncodeCommand(metadata.NewCommand(body)))
		require.NoError(t, err)
		cmd.Term = 1
		result := s.Apply(index, 1, cmd)
		require.Equal(t, metadatapb.Refusal_REFUSAL_NONE, result.GetRefusal(), result.GetDetail())
		return result
	}
	start := func(id int32) int64 {
		epoch := apply(&metadatapb.Register{Broker: id, Nonce: uuid(index), Disk: uuid(uint64(id))}).GetRegister().GetEpoch()
		wal := uuid(index)
		apply(&metadatapb.CreateWal{Broker: id, Epoch: epoch, Wal: wal, Volume: wal, Capacity: 1 << 20})
		apply(&metadatapb.OpenWal{Broker: id, Epoch: epoch, Wal: wal})
		return epoch
	}
	apply(&metadatapb.InitCluster{ClusterId: uuid(99), Format: metadata.FormatVersion})
	apply(&metadatapb.RaiseLevel{Level: uint32(metadata.LevelElastic)})
	neverJoined := Action{Kind: Terminate, Instance: "i-1"}
	id := apply(&metadatapb.AssignNodeId{Nonce: uuid(98), Instance: "i-1"}).GetNodeId().GetId()
	require.True(t, stillValid(neverJoined, s))
	epoch := start(id)
	require.False(t, stillValid(neverJoined, s), "it has joined since")

	drain := Action{Kind: Drain, Node: Nodes(s)[0]}
	require.False(t, stillValid(drain, s), "it is the last available broker")
	start(1)
	require.True(t, stillValid(drain, s))

	apply(&metadatapb.Drain{Broker: id, Epoch: epoch})
	drained := Action{Kind: Terminate, Instance: "i-1", Node: Nodes(s)[0]}
	require.True(t, stillValid(drained, s))
	apply(&metadatapb.Deregister{Broker: id, Epoch: epoch})
	require.True(t, stillValid(drained, s))
	start(id)
	require.False(t, stillValid(drained, s), "it has restarted since")
}
