package kafka

import (
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/weirmq/weir/broker/internal/access"
	"github.com/weirmq/weir/broker/internal/access/acl"
	"github.com/weirmq/weir/broker/internal/session"
	"github.com/weirmq/weir/broker/internal/supervisor"
	"github.com/weirmq/weir/controller/metadata"
	"github.com/weirmq/weir/internal/host"
	"github.com/weirmq/weir/sim"
)

// TestEveryAPIDeclaresItsAuthorization has a counterpart in package broker, which checks that each API enforces it.
func TestEveryAPIDeclaresItsAuthorization(t *testing.T) {
	for _, a := range apis {
		assert.True(t, a.access.direct != (len(a.access.rules) > 0), "set access for %s", kmsg.NameForKey(a.key))
		assert.True(t, a.begin == nil || a.access.direct, "%s begins before its rules run", kmsg.NameForKey(a.key))
	}
}

// storedACLs is metadata that never changes.
type storedACLs struct {
	metadata.Service
	state *metadata.State
}

func (m storedACLs) Read(fn func(*metadata.State)) { fn(m.state) }

func (storedACLs) Wait(*host.Scope, uint64, host.Time) (uint64, error) { return 0, host.ErrClosed }

// withRestrictedClient runs test with an anonymous client whom ACLs restrict, on resources that have none.
func withRestrictedClient(t *testing.T, test func(*access.Client)) {
	t.Helper()
	w := sim.New(sim.Config{Seed: 1})
	defer func() { require.NoError(t, w.Close()) }()
	require.NoError(t, w.Do(w.Machine("m"), func(h host.Host, sc *host.Scope) error {
		sup := supervisor.New(h)
		sup.Start(sc, nil)
		member := &session.Member{Meta: storedACLs{state: metadata.NewState()}}
		control := access.New(access.Deps{Supervisor: sup, Member: member},
			access.Config{Authorization: access.Authorization{Enabled: true, AllowIfNoACL: true}})
		test(control.Unauthenticated("10.0.0.1:1", ""))
		return nil
	}))
}

func TestAnAPIWithoutADeclarationIsNotServed(t *testing.T) {
	withRestrictedClient(t, func(client *access.Client) {
		finish := guarded([]api{{key: 12, finish: handleHeartbeat}})[0].finish
		_, err := finish(&Server{}, nil, &call{key: 12, identity: client})
		assert.ErrorIs(t, err, errHangUp)
	})
}

func TestAuthorizingATopicDoesNotAllocate(t *testing.T) {
	withRestrictedClient(t, func(client *access.Client) {
		s, c, code := &Server{}, &call{identity: client}, codeUnknownServerError
		assert.Zero(t, testing.AllocsPerRun(10, func() { code = permissionsOf(s, c).check(acl.Write, acl.Topic, "app-1") }))
		assert.Equal(t, codeNone, code)
	})
}
