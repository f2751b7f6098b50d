package kafka

import (
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/weirmq/weir/broker/internal/acl"
	"github.com/weirmq/weir/host"
)

// TestEveryAPIDeclaresItsAuthorization has a counterpart in package broker, which checks that each API enforces it.
func TestEveryAPIDeclaresItsAuthorization(t *testing.T) {
	for _, a := range apis {
		assert.True(t, a.access.direct != (len(a.access.rules) > 0), "set access for %s", kmsg.NameForKey(a.key))
		assert.True(t, a.begin == nil || a.access.direct, "%s begins before its rules run", kmsg.NameForKey(a.key))
	}
}

func serverEnforcing(list ...acl.Binding) *Server {
	s := &Server{}
	s.authorizer.superUsers = []string{"User:admin"}
	s.authorizer.current.Store(&aclSnapshot{Authorizer: acl.New(list, false), enforced: true})
	return s
}

func TestAnAPIWithoutADeclarationIsNotServed(t *testing.T) {
	_, err := guarded([]api{{key: 12, finish: handleHeartbeat}})[0].finish(serverEnforcing(), nil, &call{key: 12})
	require.ErrorIs(t, err, errHangUp)
}

func TestAuthorizingATopicDoesNotAllocate(t *testing.T) {
	s := serverEnforcing(acl.Binding{
		Pattern:   acl.Pattern{Type: acl.Topic, Kind: acl.Prefixed, Name: "app-"},
		Principal: anonymousPrincipal, Host: acl.Wildcard, Operation: acl.Write, Permission: acl.Allow,
	})
	c, code := &call{}, codeUnknownServerError
	require.Zero(t, testing.AllocsPerRun(10, func() { code = permissionsOf(s, c).check(acl.Write, acl.Topic, "app-1") }))
	require.Equal(t, codeNone, code)
}

func TestTheDenialLogIsRateLimited(t *testing.T) {
	var l denialLog
	for i := range denialsPerInterval + 5 {
		_, ok := l.admit(1)
		require.Equal(t, i < denialsPerInterval, ok)
	}
	omitted, ok := l.admit(host.Time(1).Add(denialInterval))
	require.True(t, ok)
	require.EqualValues(t, 5, omitted)
}
