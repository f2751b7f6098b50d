package kafka

import (
	"errors"
	"regexp"
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/weirmq/weir/broker/internal/kafka/failoverhint"
	"github.com/weirmq/weir/controller/metadata"
	"github.com/weirmq/weir/internal/brokeralias"
	"github.com/weirmq/weir/internal/host"
)

// ApiVersions (key 18), v0–5.
//
// Behavior: lists exactly the ranges of [apis]. The response header is always v0, whatever the request's version
// (KIP-511). An unsupported request version is answered in v0 encoding with UNSUPPORTED_VERSION and the whole list, so
// that the client can retry with a supported version; see unsupportedAPIVersions.
//
// Version notes: v3 client software name and version, which Kafka validates, and features; v5 the cluster and node that
// the client means to reach (KIP-1242), with the error REBOOTSTRAP_REQUIRED if they are not this broker's. See
// replacesAddressed for the exception. The software name can ask for aliases (package brokeralias).
func handleAPIVersions(s *Server, _ *host.Scope, c *call) (reply, error) {
	req := c.req.(*kmsg.ApiVersionsRequest)
	resp := req.ResponseKind().(*kmsg.ApiVersionsResponse)
	named := softwareName.MatchString(req.ClientSoftwareName) && softwareName.MatchString(req.ClientSoftwareVersion)
	switch {
	// From v3 on, the software name and version must be well formed. The cluster id and the node id must be given together
	// or not at all; they are nil and -1 when absent, as they always are below v5.
	case c.version >= 3 && !named, (req.ClusterID == nil) != (req.NodeID == -1):
		resp.ErrorCode = int16(codeInvalidRequest)
	case s.replacesAddressed(c, req):
		return reply{}, errReplaced
	// The client meant to reach another cluster or node.
	case req.ClusterID != nil && (*req.ClusterID != metadata.KafkaID(s.Member.ClusterID) || !s.isAddressed(c, req)):
		resp.ErrorCode = int16(codeRebootstrapRequired)
	default:
		s.fillAPIVersions(resp)
		addFeatures(s, resp)
		if named && c.conn != nil {
			c.conn.client.SetSoftware(req.ClientSoftwareName + " " + req.ClientSoftwareVersion)
			c.conn.hints.learn(failoverhint.Software(req.ClientSoftwareName, req.ClientSoftwareVersion))
			c.conn.wantsAliases.Store(req.ClientSoftwareName == brokeralias.SoftwareName)
		}
	}
	return encode(c, resp), nil
}

// isAddressed reports whether the request names this broker: by its id, that of its fallback, or an alias.
func (s *Server) isAddressed(c *call, req *kmsg.ApiVersionsRequest) bool {
	id := addressedID(s, c)
	if req.NodeID == id {
		return true
	}
	return req.ClientSoftwareName == brokeralias.SoftwareName && slices.Contains(s.aliases(c).Of(id), req.NodeID)
}

// errReplaced closes a connection without a response or a warning.
var errReplaced = errors.New("broker: the client meant to reach the broker that had this address before")

// replacesAddressed reports whether a Java client means to reach another broker of this cluster, whose address this
// broker has taken. Closing the connection shows the client what is true, which is that its broker is down.
//
// After REBOOTSTRAP_REQUIRED, Java would keep waiting on a coordinator connection that got the error, and its producer
// can stall until its records expire. Other clients do get the error: franz-go handles it, but can take a connection
// that closes this early for a wrong TLS setting, and fail its records.
func (s *Server) replacesAddressed(c *call, req *kmsg.ApiVersionsRequest) bool {
	sameCluster := req.ClusterID != nil && *req.ClusterID == metadata.KafkaID(s.Member.ClusterID)
	isJava := req.ClientSoftwareName == failoverhint.JavaSoftware
	return isJava && sameCluster && !s.isAddressed(c, req) && s.Member.Failover()
}

// softwareName is Kafka's pattern for both the name and the version of a client's software.
var softwareName = regexp.MustCompile(`^[a-zA-Z0-9]([a-zA-Z0-9.-]*[a-zA-Z0-9])?$`)

func (s *Server) fillAPIVersions(resp *kmsg.ApiVersionsResponse) {
	resp.ApiKeys = make([]kmsg.ApiVersionsResponseApiKey, 0, len(s.apis))
	for i := range s.apis {
		k := kmsg.NewApiVersionsResponseApiKey()
		k.ApiKey, k.MinVersion, k.MaxVersion = s.apis[i].key, s.apis[i].advertise, s.apis[i].max
		resp.ApiKeys = append(resp.ApiKeys, k)
	}
}

// unsupportedAPIVersions answers an ApiVersions request of a version this broker does not know.
func (s *Server) unsupportedAPIVersions(correlation int32) reply {
	resp := kmsg.NewPtrApiVersionsResponse()
	resp.SetVersion(0)
	resp.ErrorCode = int16(codeUnsupportedVersion)
	s.fillAPIVersions(resp)
	return encodeAs(correlation, false, resp)
}
