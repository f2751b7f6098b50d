package fsck_test

import (
	"encoding/json"
	"os"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/weirmq/weir/broker/fsck"
	"github.com/weirmq/weir/controller/metadata"
	"github.com/weirmq/weir/controller/metadata/metadatapb"
	"github.com/weirmq/weir/sim"
)

func TestGoldenBindingsAndVirtualHostsPassUntilTheyAreDamaged(t *testing.T) {
	var golden []struct {
		Kind    metadatapb.EntityKind
		Name    string
		Configs []metadata.Config
	}
	text, err := os.ReadFile("../messaging/queueing/exchange/testdata/topology-v7.json")
	require.NoError(t, err)
	require.NoError(t, json.Unmarshal(text, &golden))
	for _, e := range golden {
		r := newObjectRig(t, sim.Config{Seed: 1})
		r.do(&metadatapb.RaiseLevel{Level: uint32(metadata.LevelDelivery)})
		checkWith := func(name string) error {
			r.do(&metadatapb.AlterEntities{Entities: []*metadatapb.Entity{metadata.NewEntity(e.Kind, name, e.Configs)}})
			return fsck.CheckState(r.state, nil, fsck.Options{}).Err()
		}
		require.NoError(t, checkWith(e.Name))
		require.ErrorContains(t, checkWith(e.Name[1:]), "malformed")
		require.NoError(t, r.w.Close())
	}
}
