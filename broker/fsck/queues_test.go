package fsck_test

import (
	"os"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/weirmq/weir/broker/fsck"
	"github.com/weirmq/weir/controller/metadata"
	"github.com/weirmq/weir/controller/metadata/metadatapb"
	"github.com/weirmq/weir/sim"
)

func TestMoveTasksAndSubscriptionsAreChecked(t *testing.T) {
	golden, err := os.ReadFile("../internal/config/topicconfig/testdata/queue-moves.json")
	require.NoError(t, err)
	const subscription = `{"name":"mail","queue":"dead","id":"AAAAAAAAAAAAAAAAAAAAAQ==","created":1,"modified":1}`
	for want, damage := range map[string][]string{
		"": nil, "no id": {`"b"`, `""`}, "unknown status": {"FAILED", "LOST"}, "not the latest": {"FAILED", "RUNNING"},
		"-9": {":9", ":-9"}, "lacks its name": {"mail", "other"},
	} {
		damaged := strings.NewReplacer(damage...).Replace
		r := newObjectRig(t, sim.Config{Seed: 1})
		r.do(&metadatapb.RaiseLevel{Level: uint32(metadata.LevelDelivery)})
		r.do(&metadatapb.CreateTopic{
			Name: "dead", Id: make16(20), Nonce: make16(21), Owners: []int32{1},
			Configs: []*metadatapb.Config{{Key: "queue.settings", Value: damaged(string(golden))}},
		})
		r.do(&metadatapb.AlterEntities{Entities: []*metadatapb.Entity{metadata.NewEntity(
			metadatapb.EntityKind_ENTITY_KIND_BINDING, "0123456789abcdef -  mail",
			[]metadata.Config{{Key: "source", Value: "news"}, {Key: "subscription", Value: damaged(subscription)}},
		)}})
		if err := fsck.CheckState(r.state, nil, fsck.Options{}).Err(); want == "" {
			require.NoError(t, err)
		} else {
			require.ErrorContains(t, err, want)
		}
		require.NoError(t, r.w.Close())
	}
}
