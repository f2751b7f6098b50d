//go:build integration

package helm_test

import (
	"log/slog"
	"net/http"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/weirmq/weir/controller/elastic/fleet"
	"github.com/weirmq/weir/controller/elastic/fleet/kubefleet"
	"github.com/weirmq/weir/internal/host"
	"github.com/weirmq/weir/internal/host/oshost"
)

const unschedulable = `{"status": {"conditions": [{"type": "PodScheduled", "status": "False",
	"reason": "Unschedulable", "message": "0/3 nodes are available"}]}}`

// fleetRig is the provider under the chart's own service account and Role.
type fleetRig struct {
	*namespace
	*kubefleet.Provider
	sc          *host.Scope
	credentials string
}

func (r *fleetRig) pool(market fleet.Market) fleet.Pool {
	pools, err := r.Describe(r.sc)
	require.NoError(r.t, err)
	require.Len(r.t, pools, 2)
	if pools[0].Market == market {
		return pools[0]
	}
	return pools[1]
}

func (r *fleetRig) resize(market fleet.Market, desired int) fleet.Pool {
	require.NoError(r.t, r.Resize(r.sc, market, desired))
	return r.pool(market)
}

func newFleetRig(t *testing.T, n *namespace) *fleetRig {
	n.helm("install", "weir", "weir", required,
		"--set=autoscaling.enabled=true,autoscaling.min=2,autoscaling.spot.enabled=true,autoscaling.spot.nodeSelector.spot=a")
	h, err := oshost.New(oshost.Config{Data: t.TempDir(), Node: "test", Log: slog.DiscardHandler})
	require.NoError(t, err)
	t.Cleanup(func() { h.Close(nil) })
	r, scope := &fleetRig{namespace: n, credentials: t.TempDir()}, make(chan *host.Scope)
	h.Go(nil, "test", func(sc *host.Scope) { scope <- sc; <-sc.Done() })
	r.sc = <-scope
	n.mountServiceAccount("weir-controller", r.credentials)
	r.Provider, err = kubefleet.Open(kubefleet.Config{
		Addr: n.addr, Credentials: r.credentials, OnDemandTemplate: "weir-fleet", SpotTemplate: "weir-spot",
	})
	require.NoError(t, err)
	eventually(t, "the StatefulSets' pods to be admitted", func() bool { return len(n.pods("")) == 6 })
	return r
}

func testRemovedPools(t *testing.T, n *namespace) {
	r := newFleetRig(t, n)
	r.resize(fleet.OnDemand, 2)
	r.resize(fleet.Spot, 2)
	n.helm("upgrade", "weir", "weir", "--reuse-values", "--set=autoscaling.zones={a,b},controller.repair=true")
	eventually(t, "the garbage collector to see that the pool is gone", func() bool {
		return !strings.Contains(string(n.call("GET", "pods?labelSelector=weir-fleet", "")), `"name":"weir-spot"`)
	})
	require.Len(t, n.pods("weir-fleet"), 4)
	n.helm("uninstall", "weir")
	eventually(t, "the fleet to be garbage collected", func() bool { return len(n.pods("weir-fleet")) == 0 })
}

func testProvider(t *testing.T, n *namespace) {
	r := newFleetRig(t, n)
	r.testTerminate(t)
	r.testRefusal(t)
	r.testCredentials(t)

	out, err := helm(t, n.kubeconfig, "upgrade", "weir", "weir", "--namespace="+n.name, "--reuse-values",
		"--set=controller.replicas=1")
	require.Error(t, err, out)
	require.Contains(t, out, "lowering controller.replicas from 3 would lose the quorum")

	before := r.pool(fleet.OnDemand)
	n.helm("upgrade", "weir", "weir", "--reuse-values", "--set=image.tag=next,controller.repair=true") // no pod runs
	require.Equal(t, before, r.pool(fleet.OnDemand), "an upgrade leaves the fleet alone")
	require.Len(t, r.resize(fleet.OnDemand, 4).Instances, 4)
	require.Equal(t, "weir:next", n.pods("weir-fleet")[3].Spec.Containers[0].Image)

	n.call("POST", "resourcequotas", `{"metadata": {"name": "full"}, "spec": {"hard": {"pods": "1"}}}`)
	eventually(t, "the quota", func() bool {
		return decode[struct {
			Status struct{ Used map[string]string }
		}](t,
			n.call("GET", "resourcequotas/full", "")).Status.Used != nil
	})
	eventually(t, "the quota to refuse a launch", func() bool {
		err = r.Resize(r.sc, fleet.OnDemand, r.pool(fleet.OnDemand).Desired+1)
		return err != nil
	})
	require.ErrorContains(t, err, "quota")

	n.helm("uninstall", "weir")
	eventually(t, "the fleet to be garbage collected", func() bool { return len(n.pods("weir-fleet")) == 0 })
}

func (r *fleetRig) testTerminate(t *testing.T) {
	results := make(chan error)
	for range 4 {
		go func() { results <- r.Resize(r.sc, fleet.OnDemand, 3) }()
	}
	for range 4 {
		require.NoError(t, <-results)
	}
	pool := r.pool(fleet.OnDemand)
	require.Len(t, pool.Instances, 3, "concurrent leaders launch nothing twice")
	require.Equal(t, pool, r.resize(fleet.OnDemand, 0), "a lower size terminates no instance")

	victim := pool.Instances[1].ID
	r.schedule("weir-fleet-1")
	pool.Desired, pool.Instances[1].Terminating = 2, true
	for range 2 {
		require.NoError(t, r.Terminate(r.sc, victim))
		require.Equal(t, pool, r.pool(fleet.OnDemand))
	}
	require.Equal(t, 90, r.pods("weir-fleet")[1].Metadata.DeletionGracePeriodSeconds)
	r.finishDeletion("weir-fleet-1")
	pool = r.resize(fleet.OnDemand, 3)
	require.NotEqual(t, victim, pool.Instances[1].ID)
	require.NoError(t, r.Terminate(r.sc, victim))
	require.Equal(t, pool, r.pool(fleet.OnDemand), "a late call spares the pod that reuses the name")

	controller := r.pods("weir-role=controller")[0].Metadata
	require.NoError(t, r.Terminate(r.sc, controller.Name+"/"+controller.UID))
	require.Equal(t, controller, r.pods("weir-role=controller")[0].Metadata)
}

func (r *fleetRig) testRefusal(t *testing.T) {
	r.resize(fleet.Spot, 2)
	r.call("PATCH", "pods/weir-spot-1/status", unschedulable)
	pool := r.pool(fleet.Spot)
	require.Equal(t, 2, pool.Desired)
	require.Len(t, pool.Instances, 1)
	require.Contains(t, pool.Refused, "0/3 nodes are available")
	require.Equal(t, fleet.Pool{Market: fleet.Spot, Desired: 1, Instances: pool.Instances}, r.resize(fleet.Spot, 1))

	r.call("PATCH", "pods/weir-spot-0/status", `{"status": {"phase": "Failed"}}`)
	require.Equal(t, fleet.Pool{Market: fleet.Spot}, r.resize(fleet.Spot, 0))
	require.Empty(t, r.pods("weir-fleet=weir-spot"))
}

func (r *fleetRig) testCredentials(t *testing.T) {
	status, _ := request(r.http, readFile(t, filepath.Join(r.credentials, "token")), "GET", r.url("secrets"), "")
	require.Equal(t, http.StatusForbidden, status)
	r.mountServiceAccount("weir-broker", r.credentials)
	_, err := r.Describe(r.sc)
	require.ErrorContains(t, err, "forbidden", "the new token is used, and brokers have no rights")
	r.mountServiceAccount("weir-controller", r.credentials)
}
