package admin

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/weirmq/weir/broker/internal/session"
	"github.com/weirmq/weir/broker/internal/supervisor"
	"github.com/weirmq/weir/controller/metadata"
	"github.com/weirmq/weir/controller/metadata/metadatapb"
	"github.com/weirmq/weir/internal/host"
	"github.com/weirmq/weir/internal/host/oshost"
)

// vanishing is metadata in which a topic of every name is there when one is created, as often as refusals says, and
// gone when it is looked up.
type vanishing struct {
	metadata.Service
	refusals, asked int
}

func (v *vanishing) Propose(*host.Scope, *metadatapb.Command) (*metadatapb.Result, error) {
	if v.asked++; v.asked <= v.refusals {
		return &metadatapb.Result{Refusal: metadatapb.Refusal_REFUSAL_TOPIC_EXISTS}, nil
	}
	return &metadatapb.Result{}, nil
}

func (v *vanishing) Read(fn func(*metadata.State)) { fn(metadata.NewState()) }

// TestATopicThatVanishesBetweenTheRefusalAndTheLookDoesNotExist: its name is asked for again, as often as that happens.
func TestATopicThatVanishesBetweenTheRefusalAndTheLookDoesNotExist(t *testing.T) {
	h, err := oshost.New(oshost.Config{Data: t.TempDir(), Node: "n"})
	require.NoError(t, err)
	for refusals := range 4 {
		member := session.New(supervisor.New(h), 1, session.Config{}, &vanishing{refusals: refusals}, session.Standalone())
		a := New(h, member, nil, nil, nil)
		res, err := a.proposeTopic(nil, &metadatapb.CreateTopic{Name: "orders"}, true)
		require.NoError(t, err)
		require.Zero(t, res.GetRefusal(), "%d refusals", refusals)
	}
}
