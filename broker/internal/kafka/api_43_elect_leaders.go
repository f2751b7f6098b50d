package kafka

import (
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/weirmq/weir/broker/internal/replica"
	"github.com/weirmq/weir/broker/internal/session"
	"github.com/weirmq/weir/internal/host"
)

// Kinds of election that ElectLeaders asks for.
const (
	electPreferred = 0
	electUnclean   = 1
)

// ElectLeaders (key 43), v0–2.
//
// Behavior: the leader is always the first replica, and so the preferred one: ELECTION_NOT_NEEDED. While nobody
// does, the controllers look for an owner by themselves: PREFERRED_LEADER_NOT_AVAILABLE, or, asked for an unclean
// election, ELIGIBLE_LEADERS_NOT_AVAILABLE; nothing is elected past what is recorded. With null for all partitions
// those that need no election are left out, but not their topics.
//
// Version notes: v1 election type (KIP-460), top-level error; v2 flexible.
func handleElectLeaders(s *Server, _ *host.Scope, c *call) (reply, error) {
	req := c.req.(*kmsg.ElectLeadersRequest)
	resp := req.ResponseKind().(*kmsg.ElectLeadersResponse)
	missing := codePreferredLeaderNotAvailable
	if c.version >= 1 && req.ElectionType == electUnclean {
		missing = codeEligibleLeadersNotAvail
	} else if c.version >= 1 && req.ElectionType != electPreferred {
		resp.ErrorCode = int16(codeInvalidRequest)
		return encode(c, resp), nil
	}
	live := s.brokersFor(c)
	if req.Topics == nil {
		topics := s.Topics.All()
		if err := c.reserve(topicsBytes(topics...)); err != nil {
			return reply{}, err
		}
		for _, t := range topics {
			out := kmsg.NewElectLeadersResponseTopic()
			out.Topic = t.Name
			for n := range t.Partitions {
				if code := election(t, live, int32(n), missing); code != codeElectionNotNeeded {
					out.Partitions = append(out.Partitions, elected(int32(n), code))
				}
			}
			if !t.Deleting {
				resp.Topics = append(resp.Topics, out)
			}
		}
		return encode(c, resp), nil
	}
	for i := range req.Topics {
		rt := &req.Topics[i]
		out := kmsg.NewElectLeadersResponseTopic()
		out.Topic = rt.Topic
		t, code := s.find(rt.Topic, [16]byte{}, false)
		for _, n := range rt.Partitions {
			pc := code
			if pc == codeNone {
				pc = election(t, live, n, missing)
			}
			out.Partitions = append(out.Partitions, elected(n, pc))
		}
		resp.Topics = append(resp.Topics, out)
	}
	return encode(c, resp), nil
}

func elected(n int32, code Code) kmsg.ElectLeadersResponseTopicPartition {
	p := kmsg.NewElectLeadersResponseTopicPartition()
	p.Partition, p.ErrorCode = n, int16(code)
	return p
}

// election is what comes of an election in partition n, missing if nobody leads it.
func election(t *replica.Topic, live []session.Endpoint, n int32, missing Code) Code {
	if n < 0 || int(n) >= len(t.Partitions) {
		return codeUnknownTopicOrPartition
	}
	ref := &t.Partitions[n]
	if _, there := session.FindEndpoint(live, ref.Leader); !there || ref.Offline != "" {
		return missing
	}
	return codeElectionNotNeeded
}
