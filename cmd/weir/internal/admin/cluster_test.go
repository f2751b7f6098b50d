package admin

import (
	"bytes"
	"encoding/json"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/weirmq/weir/cmd/weir/internal/cli"
	"github.com/weirmq/weir/controller/api"
)

func TestAClusterIsShownAsItsLeaderKnowsIt(t *testing.T) {
	members := []api.Member{{ID: 7, Node: 1, Addr: "a:1", Voter: true}, {ID: 8, Node: 2, Addr: "b:1", Voter: true},
		{ID: 9, Node: 3, Addr: "c:1"}}
	hint := api.Hint{Term: 5, Member: 8, Node: 2, Addr: "b:1"}
	first := &api.StatusAnswer{Self: members[0], Applied: 10, Leader: hint, Members: members,
		Brokers: []api.Broker{{Node: 1, Epoch: 3, Live: true, Addr: "a:1"}}}
	leads := &api.StatusAnswer{Self: members[1], Applied: 12, Leads: true, Leader: hint, Members: members,
		Brokers: []api.Broker{
			{Node: 1, Epoch: 3, Live: true, Draining: true, Addr: "a:1", Kafka: "a:9092", WALs: 2, Recovering: 1, Open: 4,
				Heard: true, Load: 1379311, LeaseLeft: 1234 * time.Millisecond},
			{Node: 4, Epoch: 6, Addr: "d:1"},
		},
		Sightings: []api.Sighting{{Node: 4, State: 3, Addr: "d:1"}}}
	v := viewOf(first, []*api.StatusAnswer{first, leads, nil})
	var out bytes.Buffer
	require.NoError(t, v.print(&out))
	lines := strings.Split(strings.TrimSpace(out.String()), "\n")
	require.Len(t, lines, 6)
	require.Contains(t, lines[0], "term 5  node 2 leads")
	for i, want := range []string{
		"1 controller+broker a:1 a:9092 - voter 5 10 3 draining 2 (1 to recover) 4 1.3 MiB/s 1234 ms -",
		"2 controller b:1 - - leader 5 12 - - - - - - -",
		"3 controller c:1 - - learner (no answer) - - - - - - - - -",
		"4 broker d:1 - - - - - 6 fenced 0 0 - - gone",
	} {
		require.Equal(t, want, strings.Join(strings.Fields(lines[i+2]), " "))
	}
	raw, err := json.Marshal(v)
	require.NoError(t, err)
	require.Contains(t, string(raw), `"leaseLeftMs":1234`)
}

func TestStatusListsAWipedControllerOnceAndSaysWhatToDo(t *testing.T) {
	for _, address := range []string{"b:1", "new:1"} {
		members := []api.Member{{ID: 7, Node: 1, Addr: "a:1", Voter: true}, {ID: 8, Node: 2, Addr: "b:1", Voter: true},
			{ID: 9, Node: 3, Addr: "c:1", Voter: true}, {ID: 10, Node: 2, Addr: address}}
		leader := &api.StatusAnswer{Self: members[0], Leads: true, Members: members,
			Brokers: []api.Broker{{Node: 2, Epoch: 3, Live: true, Addr: "b:1"}}}
		view := viewOf(leader, []*api.StatusAnswer{leader, nil, {}, {}})
		status := diagnose(view, []nodeReport{{}, {err: cli.ErrNoResponse}, {}, {}})
		require.ErrorContains(t, status.mergeReplacedControllers(), "controller 2")
		require.Len(t, status.Nodes, 3)
		require.Equal(t, []string{"2", "controller+broker", address, "-", "-", "learner"}, status.Nodes[1].row()[:6])
		require.Len(t, status.Problems, 1)
		require.Regexp(t, "^warning: node 2: replaced_controller: .*weir cluster remove 2", status.problemLines())
		require.NoError(t, status.mergeReplacedControllers())
	}
}

func TestStatusWarnsOfTheControllerWithTheLeastRoomForMetadata(t *testing.T) {
	a := &api.StatusAnswer{Members: []api.Member{{ID: 7}, {ID: 8}, {ID: 9}}, Metadata: 11 << 20, MetadataMax: 48 << 20}
	b := &api.StatusAnswer{Metadata: 11 << 20, MetadataMax: 24 << 20}
	for want, b := range map[bool]*api.StatusAnswer{false: b, true: {Metadata: 12 << 20, MetadataMax: 24 << 20}} {
		var out bytes.Buffer
		require.NoError(t, viewOf(a, []*api.StatusAnswer{a, b, nil}).print(&out))
		require.Equal(t, want, strings.Contains(out.String(), "metadata uses 12 of 24 MiB"), out.String())
	}
}

func TestOnlyAControllerThatDoesNotAnswerIsRemoved(t *testing.T) {
	members := []api.Member{{ID: 7, Node: 1}, {ID: 8, Node: 2}, {ID: 9, Node: 2}}
	there := &api.StatusAnswer{}
	answers := []*api.StatusAnswer{there, there, nil} // node 2 came back with an empty disk
	lost, err := lostOf(members, answers, 2)
	require.NoError(t, err)
	require.Equal(t, members[2:], lost)
	_, err = lostOf(members, answers, 1)
	require.ErrorContains(t, err, "is still running; stop that node first")
	_, err = lostOf(members, answers, 3)
	require.ErrorContains(t, err, "not a controller")
}
