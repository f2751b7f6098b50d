package kafka

import (
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/weirmq/weir/host"
)

// ApiVersions (key 18), v0–4.
//
// Behavior: lists exactly the ranges of [apis]. The response header is always v0, whatever the request's
// version (KIP-511). An unsupported request version is answered in v0 encoding with UNSUPPORTED_VERSION
// and the whole list, so that the client can come again; see unsupportedAPIVersions.
//
// Version notes: v3 client software name and version, tagged features (none are advertised: a client
// reads transaction.version or group.version there and would use what is not served).
func handleAPIVersions(s *Server, _ *host.Scope, c *call) (reply, error) {
	resp := c.req.ResponseKind().(*kmsg.ApiVersionsResponse)
	s.fillAPIVersions(resp)
	return encode(c, resp), nil
}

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
