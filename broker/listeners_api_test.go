package broker_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/weirmq/weir/broker"
	"github.com/weirmq/weir/host"
)

// These types are aliases of internal ones that have moved since a release, so apidiff cannot compare them.
func TestReleasedListenerFieldsRemain(t *testing.T) {
	security := broker.Security{TLS: host.Network(nil), Mechanisms: []broker.Mechanism{broker.Plain}}
	listeners := broker.Listeners{Name: "A", Security: security, SASL: broker.SASL{}, More: []broker.Listener{{
		Name: "B", Listen: "127.0.0.1:0", AdvertiseHost: "b", AdvertisePort: int32(1), Security: security,
	}}}
	require.Equal(t, "SASL_PLAINTEXT", listeners.More[0].Security.Protocol())

	authorization := broker.Authorization{Enabled: true, IgnoreStored: true, SuperUsers: "User:a", AllowIfNoACL: true}
	require.Equal(t, []string{"User:a"}, authorization.SuperUserList())
	require.True(t, authorization != broker.Authorization{}, "it is comparable")
}
