//go:build integration

package helm_test

import (
	"net/url"
	"testing"

	"github.com/stretchr/testify/require"
)

const (
	externalKafka    = "external.protocols={kafka},external.allowUnauthenticated=true,"
	externalRemoting = "external.protocols={remoting},protocols.remoting=9876,external.remotingAddress=example.com:9876"
	brokerHosts      = `external.brokers.host=\{pod}.example.com`
)

func TestEachBrokerAdvertisesItsOwnExternalAddress(t *testing.T) {
	for set, want := range map[string]map[string]int{
		brokerHosts + ",clientTLS.secret=tls,external.brokers.annotations.dns=to-{pod},external.sourceRanges={10.0.0.0/8}": {
			"EXTERNAL://:9094?protocol=SSL&advertise=$(POD_NAME).example.com:9094\n": 1, `{"dns":"to-weir-broker-102"}`: 1,
			"type: LoadBalancer": 4, `loadBalancerSourceRanges: ["10.0.0.0/8"]`: 4,
		},
		"external.type=NodePort,external.brokers.nodePortBase=31000,external.nodePorts.kafka=31094": {
			"advertise=[$(EXTERNAL_IP)]:31$(POD_INDEX)\n": 1, "status.hostIP": 1, "nodePort: 31102": 1, "nodePort: 31094": 1,
		},
		"external.brokers.type=PodIP,autoscaling.enabled=true,external.brokers.annotations.dns=all": {
			"advertise=[$(EXTERNAL_IP)]:9094\n": 2, "status.podIP": 2, "type: LoadBalancer": 1, `{"dns":"all"}`: 1,
			"hostPort": 0,
		},
		"external.brokers.type=HostPort,autoscaling.enabled=true": {"status.hostIP": 2, "hostPort: 9094": 2},
		externalRemoting: {
			"--remoting-listen=:9876?advertise=weir.": 1, "--remoting-listen=:9095?advertise=example.com:9876\n": 1,
			"port: 9876\n      targetPort: remoting-ext": 1, "{name: remoting-ext, containerPort: 9095}": 1,
		},
		"external.protocols={amqp-management},protocols.amqp-management=15672": {
			"--amqp-management-listen=:15672\n": 1, "targetPort: amqp-management": 2,
			"{name: amqp-management, containerPort: 15672}": 1,
		},
		"external.protocols={mqtt},protocols.mqtt=1883,protocols.amqp=5672": {
			"9094": 0, "targetPort: mqtt": 2, "targetPort: amqp": 1,
		},
	} {
		requireRendered(t, "--set="+externalKafka+set, want)
	}
}

func TestChartRefusesBadExternalAccess(t *testing.T) {
	const nodePort = "external.type=NodePort,"
	for set, want := range map[string]string{
		"external.allowUnauthenticated=false":           "would admit anyone",
		"external.protocols={mqtt}":                     "set protocols.mqtt",
		"external.protocols={remoting}":                 "set external.remotingAddress",
		"external.remotingAddress=example.com:1":        "requires remoting",
		externalRemoting + ",protocols.mqtt=9095":       "use port 9095",
		"external.nodePorts.mqtt=30001":                 "external.protocols lacks",
		"external.brokers.host=":                        "an address for each broker",
		"external.brokers.host=example.com":             "an address for each broker",
		"autoscaling.enabled=true":                      "PodIP or HostPort",
		nodePort + "external.brokers.host=example.com":  "trafficPolicy Cluster",
		nodePort + "external.sourceRanges={10.0.0.0/8}": "protects only load balancers",
		nodePort + "protocols.mqtt=9094":                "use port 9094",
		nodePort + "settings.sasl-mechanisms=PLAIN":     "use clientTLS and sasl",
	} {
		requireRefused(t, externalKafka+set, want)
	}
}

// testExternal checks that the API server accepts the Services, and that each port leads to the pods that serve it.
func testExternal(t *testing.T, n *namespace) {
	n.helm("install", "weir", "weir", required, "--set="+externalKafka+"external.brokers.type=NodePort",
		"--set=external.protocols={kafka,mqtt,amqp,sqs,mns,rocketmq},external.loadBalancerClass=example.com/lb",
		"--set=protocols.mqtt=1883,protocols.amqp=5672,protocols.sqs=9324,protocols.mns=9424,protocols.rocketmq=8081")
	eventually(t, "the brokers", func() bool { return len(n.pods("weir-role=broker")) == 3 })
	for name, want := range map[string]struct{ pods, ports int }{"weir-external": {3, 6}, "weir-broker-101": {1, 1}} {
		service := decode[struct {
			Spec struct {
				Selector map[string]string
				Ports    []struct {
					Port       int
					TargetPort string
				}
			}
		}](t, n.call("GET", "services/"+name, "")).Spec
		selector := "weir-role"
		for key, value := range service.Selector {
			selector += "," + key + "=" + value
		}
		pods := n.pods(url.QueryEscape(selector))
		require.Len(t, pods, want.pods, name)
		require.Len(t, service.Ports, want.ports, name)
		for _, port := range service.Ports {
			require.Contains(t, pods[0].Spec.Containers[0].Ports, containerPort{port.TargetPort, port.Port}, name)
		}
	}
}
