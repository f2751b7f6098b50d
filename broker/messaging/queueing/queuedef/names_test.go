package queuedef

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	"pgregory.net/rapid"

	"github.com/weirmq/weir/broker/internal/admin"
)

func TestEveryQueueNameHasALegalTopic(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		name := strings.Repeat(rapid.StringN(1, 20, -1).Draw(t, "name"), rapid.IntRange(1, 30).Draw(t, "repeats"))
		require.NoError(t, admin.CheckTopicName(TopicName(name)))
		require.NotEqual(t, TopicName(name), TopicName(name+" "))
		ofTenant := TopicName("ns.team." + name)
		require.NoError(t, admin.CheckTopicName(ofTenant))
		require.True(t, strings.HasPrefix(ofTenant, "ns.team."), ofTenant)
	})
}

func TestEveryTopicOfAVirtualHostHasItsPrefix(t *testing.T) {
	names := rapid.StringOfN(rapid.RuneFrom([]rune("a-_./é")), 2, 100, -1)
	rapid.Check(t, func(t *rapid.T) {
		prefix := HostPrefix(names.Draw(t, "host"))
		require.Equal(t, prefix, HostPrefixOf(TopicName(prefix+names.Draw(t, "queue"))))
	})
}
