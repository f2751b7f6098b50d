package localcluster

import (
	"fmt"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/weirmq/weir/controller/elastic/fleet"
)

// fleetRig is a running cluster of one controller and a fleet, with the autoscaler's view of it.
type fleetRig struct {
	*Cluster
	t   *testing.T
	dir string
}

func newFleetRig(t *testing.T) *fleetRig {
	dir := t.TempDir()
	c, _ := newCluster(t, Spec{Controllers: 1, FleetMin: 1, FleetMax: 4, Dir: dir})
	control, err := Serve(c, dir)
	require.NoError(t, err)
	t.Cleanup(func() {
		c.Down()
		require.NoError(t, control.Close())
	})
	require.NoError(t, c.StartAll(t.Context()))
	return &fleetRig{c, t, dir}
}

func (r *fleetRig) call(action string, request fleetRequest) []fleet.Pool {
	pools, err := Provider{r.dir}.call(r.t.Context(), action, request)
	require.NoError(r.t, err)
	return pools
}

// brokers waits until the fleet consists of n ready brokers other than the given one.
func (r *fleetRig) brokers(n int, but Status) (list []Status) {
	require.Eventually(r.t, func() bool {
		list = r.Status()[1:]
		return len(list) == n && !slices.ContainsFunc(list, func(s Status) bool {
			return s.Phase != Ready || s.Instance == but.Instance
		})
	}, soon, time.Millisecond)
	return list
}

// requireBootstrapLeadsTo checks which instance a new client connection reaches.
func (r *fleetRig) requireBootstrapLeadsTo(s Status) {
	client := http.Client{Transport: &http.Transport{DisableKeepAlives: true}}
	require.EventuallyWithT(r.t, func(t *assert.CollectT) {
		response, err := client.Get("http://" + r.Bootstrap()[0])
		require.NoError(t, err)
		body, err := io.ReadAll(response.Body)
		require.NoError(t, err)
		require.NoError(t, response.Body.Close())
		require.Equal(t, s.Instance, string(body))
	}, soon, time.Millisecond)
}

func TestTheFleetFollowsTheProvider(t *testing.T) {
	r := newFleetRig(t)
	first := r.brokers(1, Status{})[0]
	require.True(t, first.Spot)
	r.requireBootstrapLeadsTo(first)
	volume := filepath.Join(r.dir, "volumes", "wal")
	require.NoError(t, os.WriteFile(volume, nil, 0o600))

	for range 2 { // every call may be repeated
		r.call("resize", fleetRequest{Market: fleet.OnDemand, Desired: 2})
	}
	list := r.brokers(3, Status{})
	require.False(t, list[1].Spot || list[2].Spot)
	pools := r.call("resize", fleetRequest{Market: fleet.OnDemand, Desired: 1})
	require.Equal(t, []fleet.Instance{{ID: list[1].Instance}, {ID: list[2].Instance}}, pools[fleet.OnDemand].Instances,
		"a lower size terminates nothing")

	require.NoError(t, r.Pause(first.ID))
	for _, id := range []string{first.Instance, first.Instance, "unknown"} {
		pools = r.call("terminate", fleetRequest{Instance: id})
	}
	require.Equal(t, []int{0, 1}, []int{pools[fleet.Spot].Desired, pools[fleet.OnDemand].Desired})
	r.requireBootstrapLeadsTo(r.brokers(2, first)[0])
	require.NoDirExists(t, first.Data)
	require.FileExists(t, first.Log)

	require.Len(t, r.Down(), 1)
	require.NoDirExists(t, list[1].Data)
	require.FileExists(t, volume)
	r.call("resize", fleetRequest{Market: fleet.Spot, Desired: 1})
	require.Len(t, r.Status(), 1, "nothing is launched after Down")
}

func TestALostFleetBrokerIsReplaced(t *testing.T) {
	r := newFleetRig(t)
	broker := r.brokers(1, Status{})[0]
	order := func(words ...string) error {
		_, err := Order(t.Context(), r.dir, append(words, strconv.Itoa(broker.ID))...)
		return err
	}
	require.ErrorContains(t, order("start"), "only the autoscaler starts those")
	require.ErrorContains(t, order("cut", "1"), "cannot be cut")
	for _, verb := range []string{"kill", "notice", "stop"} {
		require.DirExists(t, broker.Data)
		require.NoError(t, order(verb))
		next := r.brokers(1, broker)[0]
		require.NoDirExists(t, broker.Data)
		require.ErrorContains(t, order(verb), fmt.Sprintf("valid ids are 1 to 1, %d", next.ID))
		r.requireBootstrapLeadsTo(next)
		broker = next
	}
}

func TestABrokerThatCannotStartIsReportedAndRetried(t *testing.T) {
	r := newFleetRig(t)
	broken := filepath.Join(r.dir, "broken")
	require.NoError(t, os.WriteFile(broken, nil, 0o600))
	r.call("resize", fleetRequest{Market: fleet.Spot, Desired: 2})
	require.Eventually(t, func() bool {
		return strings.HasSuffix(r.fleet.describe()[fleet.Spot].Refused, "before it was ready: the disk is full")
	}, soon, time.Millisecond)
	require.NoError(t, os.Remove(broken))
	r.brokers(2, Status{})
	require.Empty(t, r.call("describe", fleetRequest{})[fleet.Spot].Refused)
}

func TestBadFleetRequestsAreRefused(t *testing.T) {
	r := newFleetRig(t)
	for request, want := range map[fleetRequest]string{
		{Market: 2}: "no such pool", {Desired: -1}: "pool has 0 to 50", {Desired: nodesMax + 1}: "pool has 0 to 50",
	} {
		_, err := Provider{r.dir}.call(t.Context(), "resize", request)
		require.ErrorContains(t, err, want)
	}
	_, err := Provider{t.TempDir()}.call(t.Context(), "describe", fleetRequest{})
	require.ErrorIs(t, err, ErrNotUp)
	for want, s := range map[string]Spec{
		"scale 3..2":                {FleetMin: 3, FleetMax: 2},
		"the maximum at most 49":    {FleetMin: 1, FleetMax: 50},
		"no load can start one":     {FleetMax: 6},
		"the setting scale follows": {FleetMin: 1, FleetMax: 6, Set: map[string]string{"scale": "1..2"}},
	} {
		s.Controllers, s.Dir = 1, "x"
		require.ErrorContains(t, s.check(), want)
	}
}

func TestFleetSettingsByRole(t *testing.T) {
	s := Spec{Controllers: 1, FleetMin: 1, FleetMax: 6, Dir: t.TempDir(), Set: map[string]string{"capacity": "9MiB"}}
	nodes, err := s.plan()
	require.NoError(t, err)
	require.Subset(t, s.settings(nodes[0], nodes),
		map[string]string{"roles": "[controller]", "fleet": "local", "fleet-dir": s.Dir, "scale": "1..6"})
	n, err := s.newInstance(nodes, fleet.Key{Market: fleet.Spot})
	require.NoError(t, err)
	set := s.settings(n, nodes)
	require.Subset(t, set, map[string]string{"roles": "[broker]", "instance-id": n.instance, "spot": "true",
		"join": "[" + nodes[0].Cluster + "]", "capacity": "9MiB", "load-interval": "1s"})
	require.NotContains(t, set, "node-id")
	require.NotContains(t, set, "fleet")
}

func TestFilesOfEarlierInstancesAreRemoved(t *testing.T) {
	dir := t.TempDir()
	state := `{"nodes": [{"instance": "fleet-00000000", "cluster": "no address"}, {"instance": "volumes"}]}`
	require.NoError(t, os.WriteFile(filepath.Join(dir, StateFile), []byte(state), 0o600))
	require.NoError(t, os.Mkdir(filepath.Join(dir, "fleet-00000000"), 0o755))
	for i := range instanceLogsMax + 1 {
		log := filepath.Join(dir, fmt.Sprintf("fleet-%08x.log", i))
		require.NoError(t, os.WriteFile(log, nil, 0o600))
		require.NoError(t, os.Chtimes(log, time.Time{}, time.Unix(int64(1+i), 0)))
	}
	c, _ := newCluster(t, Spec{Controllers: 1, FleetMin: 1, FleetMax: 1, Dir: dir})
	require.NoError(t, c.StartAll(t.Context()))
	require.NoDirExists(t, filepath.Join(dir, "fleet-00000000"))
	require.DirExists(t, filepath.Join(dir, "volumes"))
	require.NoFileExists(t, filepath.Join(dir, "fleet-00000000.log"))
	require.FileExists(t, filepath.Join(dir, "fleet-00000001.log"))
}
