package kafka

import (
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/weirmq/weir/internal/host"
)

// AddRaftVoter (key 80), v0–1.
//
// Behavior: UNSUPPORTED_VERSION, as from Kafka with a static quorum.
func handleAddRaftVoter(_ *Server, _ *host.Scope, c *call) (reply, error) {
	resp := c.req.ResponseKind().(*kmsg.AddRaftVoterResponse)
	resp.ErrorCode = int16(codeUnsupportedVersion)
	resp.ErrorMessage = new("controllers cannot be added through the Kafka protocol; start one with weir server --join")
	return encode(c, resp), nil
}
