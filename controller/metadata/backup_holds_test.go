package metadata

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/weirmq/weir/controller/metadata/metadatapb"
)

func TestAHoldKeepsWhatIsDestroyedAfterIt(t *testing.T) {
	w := newWorld(t)
	epoch := w.broker(1, 1)
	stream := w.topic("t", 10, 1)[0]
	for i := range int64(3) {
		w.ok(commit(1, epoch, 1, 1, uint64(i+1), with(entry(stream, 0, 5*i, 5*i+5))))
	}
	alter := func(e *metadatapb.Entity) *metadatapb.AlterEntities {
		return &metadatapb.AlterEntities{Version: w.s.Entities().Version(), Entities: []*metadatapb.Entity{e}}
	}
	w.ok(&metadatapb.RaiseLevel{Level: uint32(LevelBoundedWork)})
	w.no(metadatapb.Refusal_REFUSAL_LEVEL, alter(BackupHold{Name: "b"}.Entity()))
	w.ok(&metadatapb.RaiseLevel{Level: uint32(LevelPipelining)})

	w.ok(&metadatapb.TrimStream{Stream: stream, Offset: 5})
	hold := BackupHold{Name: "b", Since: w.index, Renewals: 1}
	w.ok(alter(hold.Entity()))
	w.ok(&metadatapb.TrimStream{Stream: stream, Offset: 10})
	w.reload()
	require.Equal(t, []BackupHold{hold}, w.s.Entities().BackupHolds())
	require.Len(t, w.s.Destroyed(), 2)
	require.Equal(t, w.s.Destroyed()[:1], w.s.Deletable())

	w.ok(alter(hold.Removal()))
	require.Equal(t, w.s.Destroyed(), w.s.Deletable())
}
