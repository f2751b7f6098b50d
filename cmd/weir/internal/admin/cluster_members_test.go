package admin

import (
	"log/slog"
	"sync"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/weirmq/weir/controller/api"
	"github.com/weirmq/weir/internal/host"
	"github.com/weirmq/weir/internal/host/oshost"
	"github.com/weirmq/weir/internal/rpc"
)

// scriptedController gives its statuses one after another, and then repeats the last.
type scriptedController struct {
	self api.Member

	mu       sync.Mutex
	statuses []api.StatusAnswer
	removed  []uint64
}

var scriptedCluster = [16]byte{1}

func startScriptedController(t *testing.T, h *oshost.Host, id uint64, node int32) *scriptedController {
	c := &scriptedController{}
	identity := rpc.Identity{Cluster: scriptedCluster, Node: node, Roles: rpc.RoleController}
	server := rpc.NewServer(h, rpc.ServerConfig{Identity: identity, Listen: "127.0.0.1:0"})
	server.Handle(rpc.Endpoint{Method: api.Status, Name: "status", Stranger: true, Handler: c.serveStatus})
	server.Handle(rpc.Endpoint{Method: api.Leave, Name: "leave", Handler: c.serveLeave})
	require.NoError(t, server.Start(h.Root()))
	c.self = api.Member{ID: id, Node: node, Addr: server.Addr()}
	return c
}

func (c *scriptedController) say(statuses ...api.StatusAnswer) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.statuses = statuses
}

func (c *scriptedController) serveStatus(*host.Scope, *rpc.Peer, []byte) ([]byte, error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	status := c.statuses[0]
	if len(c.statuses) > 1 {
		c.statuses = c.statuses[1:]
	}
	status.Cluster = scriptedCluster
	status.Self = c.self
	return status.Encode(), nil
}

func (c *scriptedController) serveLeave(_ *host.Scope, _ *rpc.Peer, request []byte) ([]byte, error) {
	id, err := api.DecodeID(request)
	c.mu.Lock()
	defer c.mu.Unlock()
	c.removed = append(c.removed, id)
	return nil, err
}

func TestAReplacementThatIsBehindLeadsToTheLeadersMembers(t *testing.T) {
	type statuses = []api.StatusAnswer
	for name, behind := range map[string]func(leader, self api.Member, hint api.Hint) statuses{
		"it has applied nothing": func(_, _ api.Member, hint api.Hint) statuses { return statuses{{Leader: hint}} },
		"it has not heard from the leader yet": func(_, _ api.Member, hint api.Hint) statuses {
			return statuses{{}, {Leader: hint}}
		},
		"it knows only the founder": func(leader, _ api.Member, _ api.Hint) statuses {
			return statuses{{Members: []api.Member{leader}}}
		},
		"it knows an old address of the leader": func(leader, self api.Member, hint api.Hint) statuses {
			leader.Addr = self.Addr
			return statuses{{Members: []api.Member{leader}, Leader: hint}}
		},
	} {
		t.Run(name, func(t *testing.T) {
			h, err := oshost.New(oshost.Config{Data: t.TempDir(), Log: slog.DiscardHandler})
			require.NoError(t, err)
			defer h.Close(nil)
			leader := startScriptedController(t, h, 7, 1)
			replacement := startScriptedController(t, h, 9, 2)
			lost := api.Member{ID: 8, Node: 2, Addr: replacement.self.Addr, Voter: true}
			members := []api.Member{leader.self, lost, replacement.self}
			hint := api.Hint{Term: 3, Member: leader.self.ID, Addr: leader.self.Addr}
			leader.say(api.StatusAnswer{Leads: true, Leader: hint, Members: members})
			replacement.say(behind(leader.self, replacement.self, hint)...)

			removed, err := removeLost(h.Root(), h, replacement.self.Addr, 2)
			require.NoError(t, err)
			require.Equal(t, []api.Member{lost}, removed)
			require.Equal(t, []uint64{lost.ID}, leader.removed)

			_, err = removeLost(h.Root(), h, replacement.self.Addr, 3)
			require.ErrorContains(t, err, "node 3 is not a controller")

			first, answers, err := askAll(h.Root(), h, replacement.self.Addr)
			require.NoError(t, err)
			view := viewOf(first, answers)
			require.Len(t, view.Nodes, len(members), "weir cluster status shows them too")
			require.Equal(t, leader.self.Node, view.Leader)
		})
	}
}
