package fsck_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/weirmq/weir/broker/fsck"
	"github.com/weirmq/weir/broker/tenant"
	"github.com/weirmq/weir/controller/metadata"
	"github.com/weirmq/weir/controller/metadata/metadatapb"
	"github.com/weirmq/weir/sim"
)

func TestTenantsAreChecked(t *testing.T) {
	settings := []metadata.Config{{Key: tenant.ActionKey, Value: "create"}, {Key: "user.alice", Value: "full"}}
	for l := range (tenant.Limits{}) {
		settings = append(settings, metadata.Config{Key: tenant.Limit(l).Key(), Value: "10"})
	}
	change, err := tenant.ParseChange("a", settings)
	require.NoError(t, err)
	created, err := change.Apply(&metadata.Entities{})
	require.NoError(t, err)
	for want, entities := range map[string][]*metadatapb.Entity{
		"":                 created,
		"unknown tenant a": created[1:],
		"malformed":        {metadata.NewEntity(tenant.EntityKind, "a", []metadata.Config{{Key: "state", Value: "x"}})},
	} {
		r := newObjectRig(t, sim.Config{Seed: 1})
		r.do(&metadatapb.RaiseLevel{Level: uint32(metadata.LevelRecovery)})
		r.do(&metadatapb.AlterEntities{Entities: entities})
		if err := fsck.CheckState(r.state, nil, fsck.Options{}).Err(); want == "" {
			require.NoError(t, err)
		} else {
			require.ErrorContains(t, err, want)
		}
		require.NoError(t, r.w.Close())
	}
}
