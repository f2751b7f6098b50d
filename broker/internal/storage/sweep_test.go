package storage

import (
	"bytes"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/weirmq/weir/broker/internal/session"
	"github.com/weirmq/weir/host"
	"github.com/weirmq/weir/metadata"
	pb "github.com/weirmq/weir/metadata/metadatapb"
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
	exists bool
}

func (p *oneVolume) Delete(*host.Scope, host.VolumeUse) (found bool, _ error) {
	found = p.exists
	p.exists = false
	return found, nil
}

func TestAVolumeThatIsCreatedAfterItsDeletionIsDeletedAgain(t *testing.T) {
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

	w := sim.New(sim.Config{Seed: 1})
	provider := &oneVolume{}
	m := w.Machine("broker")
	m.Boot(func(h host.Host, sc *host.Scope) {
		vs := &volumes{h: h, cfg: &Config{Volumes: provider, SweepEvery: time.Second}, meta: meta}
		vs.member = &session.Member{NodeID: 1}
		_ = vs.sweepLoop(sc) // it ends with the machine
	})
	require.NoError(t, w.RunUntil(host.Time(lateCreateWait/2)))
	provider.exists = true
	require.NoError(t, w.RunUntil(host.Time(2*lateCreateWait)))
	require.False(t, provider.exists)
	for _, left := range meta.state.WALs() {
		require.True(t, left.Deleted, "the sweep never forgets the WAL")
	}
	require.NoError(t, w.Close())
}
