package storage_test

import (
	"bytes"
	"slices"
	"testing"
	"time"
	"uuid"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/weirmq/weir/broker/batch"
	"github.com/weirmq/weir/broker/internal/storage"
	"github.com/weirmq/weir/broker/internal/testrig/corerig"
	"github.com/weirmq/weir/broker/peer"
	"github.com/weirmq/weir/controller/metadata"
	"github.com/weirmq/weir/controller/metadata/metadatapb"
)

// failOver fences a broker that has one record pending upload, and assigns its WAL to a second broker. That has not
// begun the recovery when failOver returns.
func failOver(r *corerig.Rig) metadata.WAL {
	dead := r.NewBroker().Start()
	require.NoError(r.T, dead.Append(dead.CreateTopic(), batch.Plain()))
	heir := r.NewBroker().Start()
	dead.Supervisor.Cancel()
	r.Commit(&metadatapb.Fence{Broker: dead.Member.NodeID, Epoch: dead.Member.Epoch})
	r.Commit(&metadatapb.AssignRecoverer{Wal: dead.Storage.WALID[:], Broker: heir.Member.NodeID, Epoch: heir.Member.Epoch})
	return dead.OwnWAL()
}

func hasReleased(r *corerig.Rig) bool {
	return slices.ContainsFunc(r.Controllers.Proposed, func(cmd *metadatapb.Command) bool {
		return cmd.GetReleaseWal() != nil
	})
}

func TestARecovererUploadsTheWALAndReleasesIt(t *testing.T) {
	for _, kind := range corerig.WALs {
		corerig.Run(t, "recovery", kind, func(r *corerig.Rig) {
			failOver(r)
			r.Await("the WAL is released", func() bool { return hasReleased(r) })
			r.Controllers.Read(func(s *metadata.State) {
				topic, _ := s.TopicByName(corerig.Topic)
				st, _ := s.Stream(topic.Streams[0])
				assert.Equal(r.T, [2]int64{1, 1}, [2]int64{st.Ranges[0].End, st.Ranges[0].Committed})
			})
		})
	}
}

// The recoverer was replaced before it began, and its metadata does not show that yet. It must find out before it scans
// the WAL (rule 7), and so before it writes a tombstone from a trim position that may be outdated (rule 20).
func TestAReplacedRecovererDoesNotScan(t *testing.T) {
	for _, kind := range corerig.WALs {
		corerig.Run(t, "recovery", kind, func(r *corerig.Rig) {
			id := bytes.Repeat([]byte{9}, 16)
			epoch := r.Commit(&metadatapb.Register{Broker: 9, Nonce: id, Disk: id}).GetRegister().GetEpoch()
			w := failOver(r)
			r.Controllers.CommitUnseen(
				&metadatapb.AssignRecoverer{Wal: w.ID[:], Broker: 9, Epoch: epoch, Replaces: w.Generation})
			r.Controllers.Proposed = nil
			objects := r.World.Objects()
			r.Sleep(5 * time.Second)
			assert.Empty(r.T, r.Controllers.Proposed)
			assert.Equal(r.T, objects, r.World.Objects())
		})
	}
}

// A WAL that another broker has just opened in the store shows that the store works, so nothing in it is lost.
func TestAWALIsAbandonedOnlyOnCurrentMetadata(t *testing.T) {
	for name, storeWorks := range map[string]bool{"lost store": false, "working store": true} {
		corerig.Run(t, name, corerig.ObjectWAL, func(r *corerig.Rig) {
			store := uuid.UUID{5}
			// join registers a broker, and returns its epoch and the commands that open its WAL in the store.
			join := func(broker int32) (int64, []any) {
				id := bytes.Repeat([]byte{byte(broker)}, 16)
				epoch := r.Commit(&metadatapb.Register{Broker: broker, Nonce: id, Disk: id}).GetRegister().GetEpoch()
				return epoch, []any{
					&metadatapb.CreateWal{
						Broker: broker, Epoch: epoch, Wal: id, Kind: metadatapb.WalKind_WAL_KIND_OBJECT,
						Store: &metadatapb.WalStore{Id: store[:], Name: "express"},
					},
					&metadatapb.OpenWal{Broker: broker, Epoch: epoch, Wal: id},
				}
			}
			heir := r.NewBroker().Start()
			deadEpoch, opening := join(8)
			for _, cmd := range opening {
				r.Commit(cmd)
			}
			heir.WALStores.Abandoned = store
			r.Controllers.Read(heir.WALStores.NoteStart)
			_, opening = join(9)
			r.Commit(&metadatapb.Fence{Broker: 8, Epoch: deadEpoch})
			r.Commit(&metadatapb.AssignRecoverer{
				Wal: bytes.Repeat([]byte{8}, 16), Broker: heir.Member.NodeID, Epoch: heir.Member.Epoch,
			})
			if storeWorks {
				for _, cmd := range opening {
					r.Controllers.CommitUnseen(cmd)
				}
			}
			r.Sleep(5 * time.Second)
			abandons := func(cmd *metadatapb.Command) bool { return cmd.GetAbandonWal() != nil }
			assert.Equal(r.T, !storeWorks, slices.ContainsFunc(r.Controllers.Proposed, abandons))
		})
	}
}

// The next leader would start from a state to which the range could still add batches.
func TestTheStateOfAnOpenRangeIsNotHandedOut(t *testing.T) {
	corerig.Run(t, "open range", corerig.VolumeWAL, func(r *corerig.Rig) {
		b := r.NewBroker().Start()
		p := b.CreateTopic()
		require.NoError(r.T, b.Append(p, batch.Plain()))
		var address string
		r.Controllers.Read(func(s *metadata.State) { address = s.Brokers()[0].Address })
		request := peer.StateAt{Stream: uint64(p.ID), LeaderEpoch: p.Epoch, End: 1, WAL: b.Storage.WALID}
		_, err := r.NewBroker().Member.Pool().Call(r.Scope, address, peer.MethodStateAt, request.Encode(), time.Second)
		assert.ErrorContains(r.T, err, "is not sealed at 1")
	})
}

func TestAStateLookupReturnsItsTurn(t *testing.T) {
	corerig.Run(t, "lookups", corerig.VolumeWAL, func(r *corerig.Rig) {
		b := r.NewBroker().Start()
		p := b.CreateTopic()
		require.NoError(r.T, b.Append(p, batch.Plain()))
		require.NoError(r.T, b.Storage.Engine.Flush(r.Scope))
		var turns storage.StateLimiter
		turns.Init(r.Host, 1, 1)
		for range 2 {
			_, err := b.Storage.StateFor(r.Scope, p.ID, p.Epoch+1, 1, &turns)
			require.NoError(r.T, err)
		}
	})
}
