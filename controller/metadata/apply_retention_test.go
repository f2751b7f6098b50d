package metadata

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/weirmq/weir/controller/metadata/metadatapb"
)

func TestTopicSettingsChangeOneVersionAtATime(t *testing.T) {
	w := newWorld(t)
	w.broker(1, 1)
	w.topic("a", 9, 1)
	alter := func(version uint64, value string) *metadatapb.AlterTopicConfig {
		return &metadatapb.AlterTopicConfig{Id: uid(9), Version: version,
			Configs: []*metadatapb.Config{{Key: "k", Value: value}}}
	}
	w.no(metadatapb.Refusal_REFUSAL_LEVEL, alter(0, "x"))
	w.ok(&metadatapb.RaiseLevel{Level: uint32(LevelStorage)})
	w.ok(alter(0, "x"))
	w.ok(alter(0, "x")) // a retry
	w.no(metadatapb.Refusal_REFUSAL_CONFIG_VERSION, alter(0, "y"))
	w.ok(alter(1, "y"))
	w.no(metadatapb.Refusal_REFUSAL_CONFIG_VERSION, alter(0, "x")) // a late duplicate
	restored, err := Restore(w.s.Snapshot())
	require.NoError(t, err)
	topic, _ := restored.TopicByName("a")
	require.Equal(t, []Config{{"k", "y"}}, topic.Configs)
	require.EqualValues(t, 2, topic.ConfigVersion)
}

func TestTrimsStopAtTheCheckpointAndNeedTheCurrentOwnerAndSettings(t *testing.T) {
	w := newWorld(t)
	first, second := w.broker(1, 1), w.broker(2, 2)
	stream := w.topic("a", 9, 1)[0]
	wal, _ := w.s.WAL(id(1))
	w.no(metadatapb.Refusal_REFUSAL_LEVEL, &metadatapb.TrimStreams{})
	w.ok(&metadatapb.RaiseLevel{Level: uint32(LevelStorage)})
	trim := func(epoch int32, version uint64, offset int64) int {
		w.ok(&metadatapb.TrimStreams{Entries: []*metadatapb.TrimEntry{
			{Stream: 99}, {Stream: stream, LeaderEpoch: epoch, ConfigVersion: version, Offset: offset},
		}})
		v, _ := w.s.PartitionOf(stream)
		return int(v.LogStart)
	}
	require.Equal(t, 0, trim(0, 0, 5), "nothing is uploaded")
	w.ok(commit(1, first, 1, wal.Generation, 1, with(entry(stream, 0, 0, 10))))
	require.Equal(t, 5, trim(0, 0, 5))
	require.Equal(t, 5, trim(0, 0, 3))
	w.ok(&metadatapb.SealAndOpen{Stream: stream, End: 20, To: ptr(2)})
	w.ok(commit(2, second, 2, wal.Generation, 1, with(entry(stream, 1, 20, 30))))
	require.Equal(t, 5, trim(0, 0, 8), "a former owner")
	require.Equal(t, 10, trim(1, 0, 25), "offsets 10 to 20 are pending")
	w.ok(commit(1, first, 1, wal.Generation, 2, with(entry(stream, 0, 10, 20))))
	w.ok(&metadatapb.AlterTopicConfig{Id: uid(9)})
	require.Equal(t, 10, trim(1, 0, 25), "earlier settings")
	require.Equal(t, 30, trim(1, 1, 1000))
}

func TestTrimsNeedTheCurrentClusterSettings(t *testing.T) {
	w := newWorld(t)
	epoch := w.broker(1, 1)
	stream := w.topic("a", 9, 1)[0]
	wal, _ := w.s.WAL(id(1))
	w.ok(&metadatapb.RaiseLevel{Level: uint32(LevelTransactions)})
	w.no(metadatapb.Refusal_REFUSAL_LEVEL, &metadatapb.TrimStreams{SettingsVersion: 1})
	w.ok(&metadatapb.RaiseLevel{Level: uint32(LevelRecovery)})
	w.ok(commit(1, epoch, 1, wal.Generation, 1, with(entry(stream, 0, 0, 10))))
	set := func(name, value string) uint64 {
		w.ok(&metadatapb.AlterEntities{Version: w.s.Entities().Version(), Entities: []*metadatapb.Entity{
			NewEntity(clusterKind, name, []Config{{"retention", value}}),
		}})
		return w.s.SettingsVersion()
	}
	trim := func(version uint64, offset int64) int64 {
		w.ok(&metadatapb.TrimStreams{SettingsVersion: version, Entries: []*metadatapb.TrimEntry{
			{Stream: stream, Offset: offset},
		}})
		v, _ := w.s.PartitionOf(stream)
		return v.LogStart
	}
	short := set(ClusterSettings, "1")
	set(NodeFlagsPrefix+"1", "2")
	require.EqualValues(t, 3, trim(short, 3))
	long := set(ClusterSettings, "2")
	require.EqualValues(t, 3, trim(short, 5), "decided under the earlier limit")
	require.EqualValues(t, 6, trim(long, 6))
	require.EqualValues(t, 7, trim(0, 7), "DeleteRecords")
	dynamic := set(DynamicSettings, "3")
	require.EqualValues(t, 7, trim(long, 8), "a client has changed the limit")
	require.EqualValues(t, 8, trim(dynamic, 8))
}
