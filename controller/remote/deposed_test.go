package remote_test

import (
	"errors"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"

	"github.com/weirmq/weir/controller/api"
	"github.com/weirmq/weir/controller/lease"
	"github.com/weirmq/weir/controller/metadata"
	"github.com/weirmq/weir/controller/metadata/metadatapb"
	"github.com/weirmq/weir/controller/remote"
	"github.com/weirmq/weir/internal/host"
	"github.com/weirmq/weir/internal/rpc"
)

func TestALeaderWithoutAQuorumIsNotReportedAsTheLeader(t *testing.T) {
	noQuorum := func() (api.ReadAnswer, error) { return api.ReadAnswer{}, errors.New("no quorum") }
	deposed := script{leads: true, read: noQuorum}
	scripted(t, [2]script{deposed, deposed}, func(_ host.Host, sc *host.Scope, c *remote.Client, _ *rpc.Pool) error {
		_, err := c.LeaderStatus(sc)
		assert.ErrorIs(t, err, remote.ErrNoLeader)
		return nil
	})
}

// The replica would show the fence only when it next has a reason to catch up.
func TestASessionWhoseEpochIsUnknownCatchesUp(t *testing.T) {
	log, _ := history(3)
	fence := &metadatapb.Command{
		Term: 1, WallMs: 1, Body: &metadatapb.Command_Fence{Fence: &metadatapb.Fence{Broker: 2, Epoch: 1}},
	}
	log = append(log, api.Entry{Index: 4, Term: 1, Kind: api.EntryCommand, Command: metadata.EncodeCommand(fence)})
	committed, shown := uint64(3), uint64(3)
	both := script{
		follow: func(sc *host.Scope, h host.Host, q api.FollowRequest) (api.FollowAnswer, error) {
			if q.After >= shown {
				return idle(sc, h, q)
			}
			return api.FollowAnswer{Applied: shown, Entries: log[q.After:shown]}, nil
		},
		read: func() (api.ReadAnswer, error) {
			shown = committed
			return api.ReadAnswer{Index: committed, Term: 1}, nil
		},
		heartbeat: func(_ *host.Scope, _ host.Host, q api.HeartbeatRequest) (api.HeartbeatAnswer, error) {
			return api.HeartbeatAnswer{Number: q.Number, Why: uint8(lease.WhyUnknown)}, nil
		},
	}
	scripted(t, [2]script{both, both}, func(h host.Host, sc *host.Scope, c *remote.Client, _ *rpc.Pool) error {
		if _, err := c.Sync(sc); err != nil {
			return err
		}
		committed = 4
		session := c.StartSession(sc, 2, 1, remote.Hooks{})
		defer session.Stop()
		err := h.Sleep(sc, 3*time.Second)
		assert.True(t, session.Over())
		return err
	})
}
