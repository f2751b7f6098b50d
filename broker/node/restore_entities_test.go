package node_test

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/weirmq/weir/broker/node"
	"github.com/weirmq/weir/controller/metadata"
	"github.com/weirmq/weir/controller/metadata/metadatapb"
	"github.com/weirmq/weir/internal/host"
)

func TestRestoreKeepsGroupSettingsChangedJustBeforeACrash(t *testing.T) {
	const kind = metadatapb.EntityKind_ENTITY_KIND_GROUP
	want := []metadata.Config{{Key: "share.auto.offset.reset", Value: "earliest"}}
	r := startWithTopic(t, func(*node.Config) {})
	r.elapse(3 * time.Second)
	require.NoError(t, r.w.Do(r.m, func(_ host.Host, sc *host.Scope) error {
		_, err := r.node.Metadata().Propose(sc, metadata.NewCommand(&metadatapb.AlterEntities{
			Entities: []*metadatapb.Entity{metadata.NewEntity(kind, "workers", want)},
		}))
		return err
	}))
	r.elapse(3 * time.Second)
	r.loseDisksAndRestore()
	var got []metadata.Config
	r.node.Metadata().Read(func(s *metadata.State) { got = s.Entities().Get(kind, "workers") })
	require.Equal(t, want, got)
}
