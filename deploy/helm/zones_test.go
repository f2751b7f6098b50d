//go:build integration

package helm_test

import (
	"fmt"
	"net/http"
	"os"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/weirmq/weir/controller/elastic/fleet/kubefleet"
)

// zones are also the names of the Nodes.
var zones = []string{"a", "b", "c"}

func (c *controlPlane) addNodes(t *testing.T) {
	for _, zone := range zones {
		status, body := request(c.http, adminToken, "POST", "https://"+c.addr+"/api/v1/nodes",
			fmt.Sprintf(`{"metadata": {"name": %q, "labels": {%q: %[1]q}}}`, zone, kubefleet.ZoneLabel))
		require.Equal(t, http.StatusCreated, status, "%s", body)
	}
}

// requireRendered checks how often each text occurs in the manifests.
func requireRendered(t *testing.T, args string, want map[string]int) {
	t.Helper()
	out, err := helm(t, os.DevNull, strings.Fields("template weir weir "+required+" "+args)...)
	require.NoError(t, err, out)
	for text, count := range want {
		require.Equal(t, count, strings.Count(out, text), "%s with %s", text, args)
	}
}

func requireRefused(t *testing.T, set, want string) {
	t.Helper()
	out, err := helm(t, os.DevNull, "template", "weir", "weir", required, "--set="+set)
	require.Error(t, err, set)
	require.Contains(t, out, want, set)
}

func TestEachPodLearnsItsZone(t *testing.T) {
	for args, want := range map[string]struct{ fromPod, fromNode int }{
		"1.28.0": {0, 0},
		"v1.35.0-eks-1 --set=autoscaling.enabled=true":          {3, 0},
		"1.34.0 --set=zones=null,external=null":                 {0, 0}, // the reused values of an older chart
		"1.35.0 --set=zones.source=node":                        {0, 2},
		"1.34.0 --set=zones.source=none":                        {0, 0},
		"1.34.0 --set=zones.source=node,broker.settings.rack=r": {0, 1},
		"1.35.0 --set=env[0].name=WEIR_RACK,env[0].value=r1":    {0, 0},
	} {
		requireRendered(t, "--kube-version="+args, map[string]int{
			"--rack=$(POD_ZONE)": want.fromPod, "metadata.labels['topology.kubernetes.io/zone']": want.fromPod,
			"--kubernetes-node=$(POD_NODE)": want.fromNode, "kind: ClusterRoleBinding": min(want.fromNode, 1),
			"--zone-": 0,
		})
	}
	requireRendered(t, "--kube-version=1.34.0 --set=zones.routing.enabled=true", map[string]int{"--kubernetes-node=": 2})
}

func TestChartRendersPoolsAndRouting(t *testing.T) {
	requireRendered(t, "--values=testdata/secure.yaml --values=testdata/zones.yaml "+
		"--set=autoscaling.zones={a,B_1},autoscaling.spot.enabled=true,autoscaling.spot.nodeSelector.market=spot",
		map[string]int{
			"--kubernetes-template=a=weir-fleet-a,B_1=weir-fleet-b-1\n":    1,
			"--kubernetes-spot-template=a=weir-spot-a,B_1=weir-spot-b-1\n": 1,
			`{"market":"spot","topology.kubernetes.io/zone":"B_1"}`:        1,

			"kind: PodTemplate": 5, "--rack=B_1\n": 2, "--zone-routing\n": 6, "--zone-routing-min-rate=0\n": 6,
			"--zone-subnets=c=fd00::/8": 6,
		})
}

func TestChartRefusesBadZones(t *testing.T) {
	const routing, pools = "zones.routing.enabled=true,", "autoscaling.enabled=true,autoscaling.zones="
	for set, want := range map[string]string{
		"settings.zone-routing=true":                "remove zone-routing from settings",
		"zones.subnets.a={10.0.0.0}":                "subnets",
		routing + "zones.source=none":               "need the brokers' zones",
		routing + "clientTLS.secret=tls":            "requires clusterTLS.secret",
		routing + "zones.routing.ports=9700-9702":   "at least 4 ports",
		routing + "protocols.remoting=9876":         "includes 9876",
		routing + "zones.routing.listener=external": "PodIP",
		pools + "{a,b,c,d}":                         "two brokers in each",
		pools + "{a,A}":                             "has A twice",
		pools + "{a},settings.rack=r":               "remove rack",
		pools + "{" + strings.Repeat("z", 48) + "}": "more than 58",
	} {
		requireRefused(t, set, want)
	}
}

func testZones(t *testing.T, n *namespace) {
	r := installRelease(t, n, "--values=testdata/zones.yaml")
	r.port = "9094"
	r.awaitReady(controllers[0], "weir-broker-100", "weir-broker-101", "weir-broker-102",
		"weir-fleet-a-0", "weir-fleet-b-0", "weir-fleet-c-0")
	client := r.client("weir-broker-100")
	defer client.Close()
	// The client's address is in the subnet of zone b.
	local := map[string]bool{r.running["weir-broker-100"].ip: true, r.running["weir-fleet-b-0"].ip: true}
	r.await("two brokers of each zone at addresses in the client's", func() bool {
		brokers, _ := kadm.NewClient(client).ListBrokers(t.Context()) // a route change closes connections
		racks := map[string]int{}
		for _, b := range brokers {
			if local[b.Host] && b.Rack != nil {
				racks[*b.Rack]++
			}
		}
		return racks["a"] == 2 && racks["b"] == 2 && racks["c"] == 2
	})
	r.produceAndConsume("weir-broker-100")
}
