package fsck_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/weirmq/weir/broker/fsck"
	"github.com/weirmq/weir/controller/metadata"
	"github.com/weirmq/weir/controller/metadata/metadatapb"
	"github.com/weirmq/weir/sim"
)

func TestAccessKeysThatNoBrokerStoresAreReported(t *testing.T) {
	password := metadata.Config{Key: "SCRAM-SHA-256", Value: "x"}
	key := metadata.Config{Key: "access-key:WEIRAAAAAAAAAAAAAAAA2345", Value: "1700000000000"}
	for want, test := range map[string]struct {
		level metadata.Level
		users [][]metadata.Config
	}{
		"":                      {metadata.LevelRecovery, [][]metadata.Config{{password, key}}},
		"below feature level 6": {metadata.LevelTransactions, [][]metadata.Config{{password, key}}},
		"outlived its user":     {metadata.LevelRecovery, [][]metadata.Config{{key}}},
		"another user":          {metadata.LevelRecovery, [][]metadata.Config{{password, key}, {password, key}}},
		"malformed":             {metadata.LevelRecovery, [][]metadata.Config{{password, {Key: key.Key, Value: "x"}}}},
	} {
		r := newObjectRig(t, sim.Config{Seed: 1})
		r.do(&metadatapb.RaiseLevel{Level: uint32(test.level)})
		for i, settings := range test.users {
			user := metadata.NewEntity(metadatapb.EntityKind_ENTITY_KIND_USER, string(rune('a'+i)), settings)
			r.do(&metadatapb.AlterEntities{Entities: []*metadatapb.Entity{user}})
		}
		if err := fsck.CheckState(r.state, nil, fsck.Options{}).Err(); want == "" {
			require.NoError(t, err)
		} else {
			require.ErrorContains(t, err, want)
		}
		require.NoError(t, r.w.Close())
	}
}
