package kafka

import (
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/weirmq/weir/broker/internal/session"
	"github.com/weirmq/weir/host"
)

// DescribeCluster (key 60), v0–2.
//
// Behavior: the cluster id and its live brokers. EndpointType (v1+) 1 asks for brokers, 2 for controllers,
// which have no listener of their own here: UNSUPPORTED_ENDPOINT_TYPE is answered for it.
func handleDescribeCluster(s *Server, _ *host.Scope, c *call) (reply, error) {
	req := c.req.(*kmsg.DescribeClusterRequest)
	resp := req.ResponseKind().(*kmsg.DescribeClusterResponse)
	resp.ClusterID = s.Member.ClusterID.Base64()
	live := s.Member.Brokers()
	resp.ControllerID = session.ControllerID(live)
	resp.EndpointType = req.EndpointType
	if c.version >= 1 && req.EndpointType != 1 {
		resp.ErrorCode = int16(codeUnsupportedEndpointType)
		return encode(c, resp), nil
	}
	for _, n := range live {
		broker := kmsg.NewDescribeClusterResponseBroker()
		broker.NodeID, broker.Host, broker.Port, broker.Rack = n.ID, n.Host, n.Port, n.Rack
		resp.Brokers = append(resp.Brokers, broker)
	}
	return encode(c, resp), nil
}
