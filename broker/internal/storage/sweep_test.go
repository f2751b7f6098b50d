package storage

import (
	"bytes"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/weirmq/weir/broker/internal/reconcile"
	"github.com/weirmq/weir/broker/internal/session"
	"github.com/weirmq/weir/controller/metadata"
	pb "github.com/weirmq/weir/controller/metadata/metadatapb"
	"github.com/weirmq/weir/internal/host"
	"github.com/weirmq/weir/sim"
)

// localMetadata applies each command at once.
type localMetadata struct {
	metadata.Service
	state *metadata.State
	index uint64
}

func (m *localMetadata) Read(fn func(*metadata.State)) { fn(m.state) }

func (m *localMetadata) Propose(_ *host.Scope, cmd *pb.Command) (*pb.Result, error) {
	m.index++
	cmd.Term = 1
	cmd.Format = metadata.FormatVersion
	return m.state.Apply(m.index, 1, cmd), nil
}

// oneVolume is a provider that has at most one.
type oneVolume struct {
	host.Volumes
	exists   bool
	failures int // of the next deletions
}

func (p *oneVolume) Delete(*host.Scope, host.VolumeUse) (found bool, _ error) {
	if p.failures > 0 {
		p.failures--
		return false, host.ErrTimeout
	}
	found = p.exists
	p.exists = false
	return found, nil
}

// withReleasedWAL returns metadata in which broker 1 has released a WAL that it never opened.
func withReleasedWAL(t *testing.T) *localMetadata {
	id := func(n byte) []byte { return bytes.Repeat([]byte{n}, 16) }
	meta := &localMetadata{state: metadata.NewState()}
	apply := func(cmd *pb.Command) *pb.Result {
		result, err := meta.Propose(nil, cmd)
		require.NoError(t, err)
		require.Zero(t, result.GetRefusal(), result.GetDetail())
		return result
	}
	apply(metadata.NewCommand(&pb.InitCluster{ClusterId: id(1), Format: metadata.FormatVersion}))
	epoch := apply(metadata.NewCommand(&pb.Register{Broker: 1, Nonce: id(2), Disk: id(3)})).GetRegister().GetEpoch()
	apply(metadata.NewCommand(&pb.CreateWal{Broker: 1, Epoch: epoch, Wal: id(4), Volume: id(5), Capacity: 1 << 20}))
	apply(metadata.NewCommand(&pb.ReleaseWal{Wal: id(4), Generation: meta.state.WALs()[0].Generation}))
	return meta
}

// reconciling boots a broker that only deletes volumes. It calls begin before its loop runs.
func reconciling(node int32, meta *localMetadata, cfg Config, begin func(*host.Scope, *volumes)) *sim.World {
	w := sim.New(sim.Config{Seed: 1})
	w.Machine("broker").Boot(func(h host.Host, sc *host.Scope) {
		cfg.Reconciler = reconcile.New(h)
		vs := &volumes{h: h, cfg: &cfg, meta: meta, member: &session.Member{NodeID: node, Repeating: meta}}
		vs.mu.Init(h)
		vs.reconcileReleased()
		begin(sc, vs)
		_ = cfg.Reconciler.Run(sc) // it ends with the machine
	})
	return w
}

func TestAVolumeThatIsCreatedAfterItsDeletionIsDeletedAgain(t *testing.T) {
	meta := withReleasedWAL(t)
	provider := &oneVolume{}
	w := reconciling(1, meta, Config{Volumes: provider, SweepEvery: time.Second}, func(*host.Scope, *volumes) {})
	require.NoError(t, w.RunUntil(host.Time(lateCreateWait/2)))
	provider.exists = true
	require.NoError(t, w.RunUntil(host.Time(2*lateCreateWait)))
	require.False(t, provider.exists)
	for _, left := range meta.state.WALs() {
		require.True(t, left.Deleted, "the sweep never forgets the WAL")
	}
	require.NoError(t, w.Close())
}

func TestAFailedDeletionOfAVolumeIsRepeatedBeforeTheNextSweep(t *testing.T) {
	for name, c := range map[string]struct {
		node              int32
		released, deletes bool
	}{
		"by its broker":                  {node: 1, deletes: true},
		"by the broker that released it": {node: 2, released: true, deletes: true},
		"and by no other":                {node: 2},
	} {
		t.Run(name, func(t *testing.T) {
			meta := withReleasedWAL(t)
			provider := &oneVolume{exists: true, failures: 7}
			w := reconciling(c.node, meta, Config{Volumes: provider, SweepEvery: time.Hour}, func(sc *host.Scope, vs *volumes) {
				if c.released {
					vs.sweepReleased(sc, &meta.state.WALs()[0])
				}
			})
			require.NoError(t, w.RunUntil(host.Time(time.Minute)))
			require.Equal(t, c.deletes, !provider.exists)
			require.NoError(t, w.Close())
		})
	}
}

func TestAVolumeThatItsRecovererLeftBehindIsDeletedWithinMinutes(t *testing.T) {
	meta := &localMetadata{state: metadata.NewState()}
	provider := &oneVolume{exists: true}
	w := reconciling(1, meta, Config{Volumes: provider}, func(*host.Scope, *volumes) {})
	require.NoError(t, w.RunUntil(host.Time(time.Second)))
	*meta = *withReleasedWAL(t)
	require.NoError(t, w.RunUntil(host.Time(deleteTimeout)))
	require.True(t, provider.exists, "the recoverer may still be deleting it")
	require.NoError(t, w.RunUntil(host.Time(deleteTimeout+2*time.Minute)))
	require.False(t, provider.exists)
	require.NoError(t, w.Close())
}
